import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { fillDatabase, LARGE_DATABASE_FLAGS } from './fill-database.ts';
import { measurePairs, timed } from './paired-rounds.ts';
import { withCpuTimes } from './process-cpu.ts';
import { settleDisk } from './save-benchmark.ts';

const IDLE_MS = 60_000;
/** Of one core. */
const VIEWER_CPU_LIMIT = 0.002;
const MANY_VIEWERS = 100;
/** Differences below are noise. */
const SNAPSHOT_LIMIT = 1.1;

/** Measures what open web pages cost the agent of an idle cluster, and whether they delay a snapshot. */
export async function benchmarkPage(benchmark: BenchmarkRun): Promise<readonly BenchmarkResult[]> {
  const { directory, sizeMib } = benchmark;
  await using lab = await startLab({
    hosts: 3,
    directory: join(directory, 'lab'),
    etcdFlags: LARGE_DATABASE_FLAGS,
  });
  await lab.untilHealthy();
  const viewer = await compareIdle(lab, benchmark);
  await fillDatabase(lab.host(0).clientUrl, sizeMib);
  return [viewer, await compareSnapshots(lab, benchmark)];
}

/** The CPU time that one viewer adds in a minute, against the limit. */
async function compareIdle(lab: LabCluster, { say }: BenchmarkRun): Promise<BenchmarkResult> {
  const pids = { etcdPid: await lab.etcdPid(lab.host(0)), agentPid: lab.agentPid(lab.host(0)) };
  const agentMs = async (): Promise<number> => {
    // The first complete read does not repeat.
    await sleep(10_000);
    return (await withCpuTimes(pids, () => sleep(IDLE_MS))).agentMs;
  };
  const idleMs = await agentMs();
  using _viewer = await openViewers(lab, 1);
  const viewedMs = await agentMs();
  say(`page-viewer: the agent used ${idleMs} ms of CPU time without a viewer, and ${viewedMs} ms with one`);
  const pair = { oursMs: Math.max(0, viewedMs - idleMs), theirsMs: IDLE_MS * VIEWER_CPU_LIMIT };
  return { name: 'page-viewer', limit: 1, pairs: [pair] };
}

async function compareSnapshots(lab: LabCluster, { rounds, say }: BenchmarkRun): Promise<BenchmarkResult> {
  const saveWith = async (count: number): Promise<number> => {
    using _viewers = await openViewers(lab, count);
    await settleDisk();
    return await timed(() => lab.json(lab.host(0), 'snapshot', 'save'));
  };
  const results = await measurePairs(
    rounds,
    { ours: () => saveWith(MANY_VIEWERS), theirs: () => saveWith(0) },
    (round, ours, theirs) => {
      say(`page-100-viewers: round ${round}: ${Math.round(ours)} ms against ${Math.round(theirs)} ms`);
    },
  );
  const pairs = results.map(({ ours, theirs }) => ({ oursMs: ours, theirsMs: theirs }));
  return { name: 'page-100-viewers', limit: SNAPSHOT_LIMIT, pairs };
}

/** Each viewer has received its first event. */
async function openViewers(lab: LabCluster, count: number): Promise<Disposable> {
  const leaving = new AbortController();
  const url = `${lab.host(0).monitoringUrl}/events`;
  await Promise.all(
    Array.from({ length: count }, async () => {
      const response = await fetch(url, { signal: leaving.signal });
      await new Promise<void>((resolve, reject) => {
        const viewer = new WritableStream({
          write: () => {
            resolve();
          },
        });
        // Ends as an error when the viewer leaves. Then nobody waits any more.
        response.body?.pipeTo(viewer, { signal: leaving.signal }).catch(reject);
      });
    }),
  );
  return {
    [Symbol.dispose]: () => {
      leaving.abort();
    },
  };
}
