import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { INCOMING } from '../../src/backup/catalog/storage/remove-leftovers.ts';
import { namesIn } from '../../src/base/files/directories.ts';
import type { LabCluster, LabHost } from '../../test/support/lab-cluster.ts';
import { startS3Server } from '../../test/support/stores/s3-server.ts';
import type { BenchmarkRun, BenchmarkResult } from './benchmark-result.ts';
import { scheduleFrom, startInstalled } from './installed-lab.ts';
import { packagedNode } from './packaged-node.ts';
import { median, timed } from './paired-rounds.ts';
import { withCpuTimes, type MeasuredProcesses } from './process-cpu.ts';
import { peakRssMib, resetPeakRss, rssMib } from './process-memory.ts';
import { ORDINARY_PUTS_PER_SECOND, ordinaryPut, SameKeysLoad } from './same-keys-load.ts';

const GROWTH_LIMIT_MIB = 10;
const UPLOAD_LIMIT_MIB = 280;
/** Of the CPU time of the agent's own etcd. */
const CPU_LIMIT = 0.3;
const SAMPLE_MS = 500;
/** An hour has parts of ten minutes. */
const PARTS = 6;

interface SoakRun extends Pick<BenchmarkRun, 'directory' | 'say'> {
  readonly minutes: number;
  readonly snapshotMinutes: number;
}

interface Part {
  readonly medianMib: number;
  /** Apart from the uploads of snapshots. */
  readonly peakMib: number;
  readonly uploadPeakMib: number;
  readonly agentMs: number;
  readonly etcdMs: number;
}

/** Watches three agents with the log, a bucket, snapshots and test restores, under steady writes. */
export async function benchmarkSoak(run: SoakRun): Promise<readonly BenchmarkResult[]> {
  const { directory, minutes, snapshotMinutes } = run;
  await using server = await startS3Server();
  const offsite = {
    s3: server.settings,
    encryptTo: [await identityToRecipient(await generateX25519Identity())],
    everyMinutes: snapshotMinutes,
  };
  await using lab = await startInstalled({
    hosts: 3,
    directory: join(directory, 'lab'),
    node: await packagedNode(directory),
    snapshots: { schedule: scheduleFrom(3, snapshotMinutes), offsite },
    testRestore: { schedule: scheduleFrom(6, 30) },
  });
  using load = new SameKeysLoad([lab.host(0).clientUrl], ordinaryPut);
  const puts = minutes * 60 * ORDINARY_PUTS_PER_SECOND;
  const [hosts, writtenMs] = await Promise.all([
    Promise.all(lab.hosts.map((host) => watchHost(lab, host, run))),
    timed(() => load.write(puts, ORDINARY_PUTS_PER_SECOND)),
  ]);
  run.say(`soak: ${Math.round((puts * 1000) / writtenMs)} puts a second`);
  run.say((await lab.cli(lab.host(0), 'status', '--all')).stdout);
  return hosts.flat();
}

async function watchHost(
  lab: LabCluster,
  host: LabHost,
  { minutes, say }: SoakRun,
): Promise<BenchmarkResult[]> {
  const pids = { agentPid: lab.agentPid(host), etcdPid: await lab.etcdPid(host) };
  const stateDir = join(host.directory, 'state');
  const parts: Part[] = [];
  while (parts.length < PARTS) {
    const part = await watchPart(pids, stateDir, (minutes * 60_000) / PARTS);
    parts.push(part);
    const figures = Object.entries({ ...part, ...(await resourcesOf(pids.agentPid, stateDir)) });
    say(
      `soak: ${host.name}, part ${parts.length}: ${figures.map(([name, value]) => `${name} ${Math.round(value)}`).join(', ')}`,
    );
  }
  return rowsOf(`soak-${host.name}`, parts);
}

async function watchPart(
  pids: Required<MeasuredProcesses>,
  stateDir: string,
  durationMs: number,
): Promise<Part> {
  const { agentPid } = pids;
  const samples: { mib: number; peakMib: number; isUploading: boolean }[] = [];
  const { agentMs, etcdMs } = await withCpuTimes(pids, async () => {
    for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
      const wasUploading = await hasUpload(stateDir);
      await resetPeakRss(agentPid);
      await sleep(SAMPLE_MS);
      const isUploading = wasUploading || (await hasUpload(stateDir));
      samples.push({ mib: await rssMib(agentPid), peakMib: await peakRssMib(agentPid), isUploading });
    }
  });
  const peakOf = (isUploading: boolean): number =>
    Math.max(0, ...samples.filter((each) => each.isUploading === isUploading).map(({ peakMib }) => peakMib));
  return {
    medianMib: median(samples.map(({ mib }) => mib)),
    peakMib: peakOf(false),
    uploadPeakMib: peakOf(true),
    agentMs,
    etcdMs,
  };
}

/** Looks for the encrypted file, because a question to the agent would add to its figures. */
async function hasUpload(stateDir: string): Promise<boolean> {
  return (await namesIn(join(stateDir, 'snapshots', INCOMING))).some((name) => name.includes('.upload'));
}

async function resourcesOf(pid: number, stateDir: string): Promise<Record<string, number>> {
  // `du` fails if a file disappears, but still prints the sum.
  const { stdout } = await execa('du', ['-sm', stateDir], { reject: false });
  return {
    descriptors: (await readdir(`/proc/${pid}/fd`)).length,
    threads: (await readdir(`/proc/${pid}/task`)).length,
    stateMib: Number.parseInt(stdout),
  };
}

function rowsOf(name: string, parts: readonly Part[]): BenchmarkResult[] {
  const all = (figure: keyof Part): number[] => parts.map((part) => part[figure]);
  const sum = (figure: keyof Part): number => all(figure).reduce((a, b) => a + b);
  const [secondMib, lastMib] = [all('medianMib')[1] ?? NaN, all('medianMib').at(-1) ?? NaN];
  const uploadMib = Math.max(...all('uploadPeakMib'));
  const upload = {
    name: `${name}-upload`,
    unit: 'MiB',
    limit: 1,
    pairs: [{ oursMs: uploadMib, theirsMs: UPLOAD_LIMIT_MIB }],
  } as const;
  return [
    {
      name: `${name}-memory`,
      unit: 'MiB',
      limit: 1 + GROWTH_LIMIT_MIB / secondMib,
      pairs: [{ oursMs: lastMib, theirsMs: secondMib }],
      peakRssMib: Math.max(...all('peakMib')),
    },
    ...(uploadMib > 0 ? [upload] : []),
    { name: `${name}-cpu`, limit: CPU_LIMIT, pairs: [{ oursMs: sum('agentMs'), theirsMs: sum('etcdMs') }] },
  ];
}
