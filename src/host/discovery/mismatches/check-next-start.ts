import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { identifyProcess, startTimeOf } from '../../procfs/process-identity.ts';
import type { FoundEtcd } from '../member/find-etcd.ts';
import { findVersion, parseRelease } from '../programs/etcd-release.ts';
import { passesArguments } from '../programs/passes-arguments.ts';
import { runProgram } from '../programs/run-program.ts';
import { compareSettings, type ConfiguredEtcd, type RunningFacts } from './compare-settings.ts';
import { withConfiguredPaths } from './same-paths.ts';

/** How the next start runs etcd. A changed unit or command has no effect on a running etcd. */
export interface NextStart {
  /** For messages: `etcd.service` or `the agent`. */
  readonly source: string;
  readonly etcd: Pick<FoundEtcd, 'settings' | 'unknown' | 'contained' | 'launch' | 'staticPod'>;
}

/** The etcd that runs now, or whose data is on this host. */
export interface PresentEtcd extends Pick<RunningFacts, 'listedPeerUrls' | 'quorum'> {
  /** `undefined` if etcd is stopped or its process is unknown. */
  readonly pid?: number | undefined;
  readonly version?: string | undefined;
}

const VERSION_TIMEOUT_MS = 30_000;
/** The errors of Go's flag package. */
const FLAG_ERROR = /^(flag provided but not defined|flag needs an argument|invalid (boolean )?value).*$/m;
/** The boot time, from which the start time of a process is computed, has a precision of a second. */
const PRECISION_MS = 2000;

/**
 * Finds out why etcd would not start with the configured settings on the present data. Returns
 * `undefined` if no reason is known. Read-only.
 */
export async function findStartProblem(
  configured: ConfiguredEtcd,
  { source, etcd }: NextStart,
  { pid, version, listedPeerUrls, quorum }: PresentEtcd,
  signal: AbortSignal,
): Promise<string | undefined> {
  const [program = ''] = etcd.launch.argv;
  // A script that ignores `--version` would start etcd.
  if (basename(program) !== 'etcd' || !(await passesArguments(program))) {
    const isChanged = pid !== undefined && (await isChangedSince(program, pid));
    return isChanged
      ? `${program} was changed after etcd was started. Restart etcd to check that it still starts`
      : undefined;
  }
  const process = { ...etcd, settings: await withConfiguredPaths(configured, etcd.settings) };
  const found = compareSettings(configured, { listedPeerUrls, quorum, process });
  if (found.length > 0)
    return `the configuration does not match the command of ${source}, which starts etcd: ${found.join('; ')}`;
  // Without a copy of the program, the etcd on PATH says nothing about that in the image.
  if (etcd.staticPod !== undefined && !program.startsWith('/')) return undefined;
  const problem = await programProblem(etcd.launch.argv, version, signal);
  return problem === undefined ? undefined : `${source} cannot start etcd again: ${problem}`;
}

/** Reports whether a script is newer than the process that it started. */
async function isChangedSince(program: string, pid: number): Promise<boolean> {
  const process = await identifyProcess(pid);
  if (process === undefined || !program.startsWith('/')) return false;
  try {
    return (await stat(program)).ctimeMs > Date.parse(await startTimeOf(process)) + PRECISION_MS;
  } catch {
    // The check of the supervisor reports a missing program.
    return false;
  }
}

/**
 * Runs etcd with all its flags and `--version`. etcd then checks the names of the flags, prints its
 * version and exits (etcd: server/etcdmain/config.go, parse; tested with 3.4 to 3.7).
 */
async function programProblem(
  [program = '', ...flags]: readonly string[],
  running: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const options = { signal, timeoutMs: VERSION_TIMEOUT_MS };
    const result = await runProgram(program, [...flags, '--version'], options);
    const refusal = FLAG_ERROR.exec(result.stderr)?.[0];
    if (refusal !== undefined) return `${program} refuses its flags: ${refusal}`;
    // A wrapper can fail for other reasons.
    return result.exitStatus === 0 ? releaseProblem(program, result.stdout, running) : undefined;
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof AgentError)) throw error;
    // A program that hangs or is killed can have been disturbed by something else.
    return error.code === 'COMMAND_NOT_FOUND' ? error.message : undefined;
  }
}

function releaseProblem(program: string, output: string, running = ''): string | undefined {
  const next = findVersion(output) ?? '';
  if (canReadData(next, running)) return undefined;
  return `${program} is etcd ${next}, which does not support the data of etcd ${running}`;
}

/** etcd supports upgrades by one minor release, and no downgrades of its data. */
function canReadData(next: string, running = ''): boolean {
  const [to, from] = [parseRelease(next), parseRelease(running)];
  if (to === undefined || from === undefined) return true;
  return to.major === from.major && [0, 1].includes(to.minor - from.minor);
}
