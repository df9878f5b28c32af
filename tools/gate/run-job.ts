import { execa } from 'execa';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { builtEtcd } from '../programs/provide-etcd.ts';
import { cpuSecondsOf, createCpuGroup, inCpuGroup, removeCpuGroup } from '../test-run/cpu-group.ts';
import { REPEAT_LAB_FAILURES } from '../test-run/lab-failure.ts';
import { readReport, ROOT, VITEST, type TestOutcome } from '../test-run/run-tests.ts';
import { excerptOf, killOf } from './causes.ts';
import type { Job } from './jobs.ts';

/**
 * An agent looks at the open files of each process that it sees. The shell stays process 1, because
 * Node would leave an etcd that outlived its agent as a zombie.
 */
const IN_PID_NAMESPACE = [
  ...['unshare', '--pid', '--fork', '--kill-child', '--mount-proc'],
  ...['sh', '-c', '"$@"; exit $?', 'sh'],
];

/**
 * Linux shares the CPU among sessions first. In one session, all jobs together would get no more
 * than one service of a lab. Ctrl-C does not reach another session, so the job dies with the gate.
 */
const IN_OWN_SESSION = ['setsid', 'setpriv', '--pdeathsig', 'KILL', '--'];

/**
 * The gate decides what runs at once. With the cache, only the first job transforms a source file.
 */
const VITEST_OPTIONS = ['run', '--no-file-parallelism', '--experimental.fsModuleCache'];

/** Runs a job, and appends its output to `logFile`. */
export async function runJob(job: Job, logFile: string): Promise<TestOutcome> {
  const scratch = await mkdtemp(join(tmpdir(), 'lifeboat-gate-'));
  const [report, labFile] = [join(scratch, 'report.json'), join(scratch, 'lab-cpu')];
  const group = createCpuGroup();
  const startedMs = performance.now();
  try {
    const command = [...(group === undefined ? [] : inCpuGroup(group)), ...commandOf(job)];
    const end = await execa('sh', ['-c', 'exec "$@" >>"$0" 2>&1', logFile, ...command], {
      cwd: ROOT,
      env: {
        ...(await etcdVariableOf(job)),
        GATE_CPU_GROUP: group,
        GATE_LAB_CPU_FILE: labFile,
        GATE_PACKAGES_BUILT: 'yes',
        VITEST_JSON_REPORT: report,
      },
      stdio: 'ignore',
      reject: false,
    });
    const { exitCode = 1 } = end;
    const ofCommand = { files: [], ...(exitCode === 0 ? {} : { error: `exit status ${exitCode}` }) };
    const { files, error } = job.runner === 'command' ? ofCommand : await readReport(report, exitCode);
    const cause = killOf(end) ?? error;
    return {
      files,
      ...(cause === undefined ? {} : { error: cause, details: excerptOfLog(logFile) }),
      seconds: (performance.now() - startedMs) / 1000,
      cpuSeconds: group === undefined ? undefined : cpuSecondsOf(group, labFile),
    };
  } finally {
    if (group !== undefined) removeCpuGroup(group);
    await rm(scratch, { recursive: true, force: true });
  }
}

/** A job that could not start has no log. */
export function excerptOfLog(logFile: string): string[] {
  return existsSync(logFile) ? excerptOf(readFileSync(logFile, 'utf8')) : [];
}

function commandOf({ runner, words }: Job): string[] {
  if (runner === 'command') return [...words];
  return [
    ...(process.getuid?.() === 0 ? [...IN_OWN_SESSION, ...IN_PID_NAMESPACE] : []),
    ...(runner === 'vitest' ? [process.execPath, VITEST, ...VITEST_OPTIONS] : []),
    ...words,
    ...REPEAT_LAB_FAILURES,
  ];
}

async function etcdVariableOf({ etcd: minor }: Job): Promise<Record<string, string | undefined>> {
  if (minor === undefined) return {};
  const etcd = await builtEtcd(minor);
  if ('missing' in etcd) throw new Error(`etcd ${etcd.version} is missing: ${etcd.missing}`);
  return { LIFEBOAT_ETCD_BIN: etcd.directory };
}
