import { execa } from 'execa';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { fillDatabase, LARGE_DATABASE_FLAGS } from './fill-database.ts';
import { measurePairs, timed } from './paired-rounds.ts';
import { withCpuTimes, type CpuTimes } from './process-cpu.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { slowestPutsDuring } from './put-latency.ts';
import { mountReflinkDisk } from './reflink-disk.ts';

interface SaveBenchmark extends BenchmarkRun {
  readonly name: string;
}

/** No slower than the tool that verifies nothing and leaves its name unsynced. */
const WALL_LIMIT = 1;
/** On a file system that clones files, without the verification. */
const NO_WAIT_LIMIT = 0.1;
/** The slowest puts of other clients during the save. */
const PUTS_LIMIT = 1;
const CPU_LIMITS = { etcd: 0.05, total: 0.35 } as const;
const RSS_LIMIT_MIB = 150;
/** For the log of etcd, and the space that the agent leaves free for it. */
const SPARE_MIB = 2048;

/** `lifeboat snapshot save` by a running agent against `etcdctl snapshot save` of the same member, as a user waits for them. */
export async function benchmarkSave(benchmark: SaveBenchmark): Promise<readonly BenchmarkResult[]> {
  await using lab = await filledLab(benchmark);
  const { name } = benchmark;
  const saved = await compare(benchmark, lab, []);
  const puts = await comparePuts(benchmark, lab);
  return [{ ...saved, name, limit: WALL_LIMIT }, puts];
}

/** `lifeboat snapshot save --no-wait` where files can be cloned. */
export async function benchmarkNoWait(benchmark: SaveBenchmark): Promise<readonly BenchmarkResult[]> {
  const { name, directory, sizeMib, say } = benchmark;
  const disk = await mountReflinkDisk(directory, sizeMib * 8 + SPARE_MIB);
  if (typeof disk === 'string') {
    say(`${name}: skipped: ${disk}`);
    return [];
  }
  await using mounted = disk;
  const there = { ...benchmark, directory: mounted.path };
  await using lab = await filledLab(there);
  return [{ ...(await compare(there, lab, ['--no-wait'])), name, limit: NO_WAIT_LIMIT }];
}

async function filledLab({ name, sizeMib, directory, say }: SaveBenchmark): Promise<LabCluster> {
  const lab = await startLab({ hosts: 1, directory, etcdFlags: LARGE_DATABASE_FLAGS });
  await lab.untilHealthy();
  say(`${name}: filling a database of ${sizeMib} MiB`);
  await fillDatabase(lab.host(0).clientUrl, sizeMib);
  return lab;
}

interface Saved {
  readonly tookMs: number;
  readonly cpu: CpuTimes;
}

async function compare(
  { name, rounds, directory, say }: SaveBenchmark,
  lab: LabCluster,
  flags: readonly string[],
): Promise<Omit<BenchmarkResult, 'name' | 'limit'>> {
  const host = lab.host(0);
  const processes = { etcdPid: await lab.etcdPid(host), agentPid: lab.agentPid(host) };
  const peaks: number[] = [];
  const results = await measurePairs<Saved>(
    rounds,
    {
      ours: async () => {
        await settleDisk();
        await resetPeakRss(processes.agentPid);
        let tookMs = 0;
        const cpu = await withCpuTimes(processes, async () => {
          tookMs = await timed(() => saveWithLifeboat(lab, flags));
          await untilVerified(lab);
        });
        peaks.push(await peakRssMib(processes.agentPid));
        await deleteSnapshots(lab);
        return { tookMs, cpu };
      },
      theirs: async () => {
        await settleDisk();
        const path = join(directory, 'etcdctl.db');
        let tookMs = 0;
        const cpu = await withCpuTimes({ etcdPid: processes.etcdPid }, async () => {
          tookMs = await timed(() => saveWithEtcdctl(lab, path));
        });
        await rm(path);
        return { tookMs, cpu };
      },
    },
    (round, ours, theirs) => {
      const which = round === 0 ? 'not counted' : `round ${round}`;
      say(`${name}: ${which}: ${describe(ours)} against ${describe(theirs)}`);
    },
  );
  return {
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours.tookMs, theirsMs: theirs.tookMs })),
    cpu: {
      pairs: results.map(({ ours, theirs }) => ({ ours: ours.cpu, theirs: theirs.cpu })),
      limits: CPU_LIMITS,
    },
    peakRssMib: Math.max(...peaks),
    rssLimitMib: RSS_LIMIT_MIB,
  };
}

/** The 99th percentile of the latency of other clients during both. */
async function comparePuts(
  { name, rounds, directory, say }: SaveBenchmark,
  lab: LabCluster,
): Promise<BenchmarkResult> {
  const { clientUrl } = lab.host(0);
  const path = join(directory, 'etcdctl.db');
  const results = await measurePairs(
    rounds,
    {
      ours: async () => {
        await settleDisk();
        const slowestMs = await slowestPutsDuring(clientUrl, () => saveWithLifeboat(lab, []));
        await deleteSnapshots(lab);
        return slowestMs;
      },
      theirs: async () => {
        await settleDisk();
        const slowestMs = await slowestPutsDuring(clientUrl, () => saveWithEtcdctl(lab, path));
        await rm(path);
        return slowestMs;
      },
    },
    (round, ours, theirs) => {
      say(`${name}: puts: round ${round}: ${ours.toFixed(1)} ms against ${theirs.toFixed(1)} ms`);
    },
  );
  const pairs = results.map(({ ours, theirs }) => ({ oursMs: ours, theirsMs: theirs }));
  return { name: `${name}-puts`, limit: PUTS_LIMIT, pairs };
}

function describe({ tookMs, cpu: { etcdMs, agentMs, clientMs } }: Saved): string {
  return `${Math.round(tookMs)} ms (CPU: etcd ${etcdMs}, agent ${agentMs}, client ${clientMs} ms)`;
}

async function saveWithLifeboat(lab: LabCluster, flags: readonly string[]): Promise<void> {
  const host = lab.host(0);
  const { exitCode, stderr } = await lab.cli(host, 'snapshot', 'save', ...flags);
  if (exitCode !== 0) throw new Error(`snapshot save: ${stderr}\n${await lab.agentLog(host)}`);
}

/** Returns at once unless the command did not wait. */
async function untilVerified(lab: LabCluster): Promise<void> {
  while ((await lab.ask(lab.host(0), 'snapshot.list', {})).snapshots.length === 0) await sleep(50);
}

async function deleteSnapshots(lab: LabCluster): Promise<void> {
  const host = lab.host(0);
  const { snapshots } = await lab.ask(host, 'snapshot.list', {});
  for (const { id } of snapshots) await lab.ask(host, 'snapshot.delete', { id, force: true });
}

async function saveWithEtcdctl(lab: LabCluster, path: string): Promise<void> {
  const args = ['--endpoints', lab.host(0).clientUrl, 'snapshot', 'save', path];
  await execa(etcdBinary('etcdctl'), args, { env: { ETCDCTL_API: '3' } });
}

/** What was written before must not be charged to whoever syncs next. */
export async function settleDisk(): Promise<void> {
  await execa('sync');
}
