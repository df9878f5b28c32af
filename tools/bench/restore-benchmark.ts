import { copyFile, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { findEtcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { startEtcd } from '../../test/support/etcd/etcd-process.ts';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import { AvailabilityProbe } from './availability-probe.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { fillDatabase, LARGE_DATABASE_FLAGS } from './fill-database.ts';
import { planHandCluster, type HandCluster } from './hand-cluster.ts';
import { enterPageCache } from './page-cache.ts';
import { packagedNode } from './packaged-node.ts';
import { measurePairs, timed } from './paired-rounds.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { settleDisk } from './save-benchmark.ts';

const HOSTS = 3;
/** Ours also hashes, decides by majority and compares HashKV. The restore tool of etcd 3.4 is slower than later ones. */
const WALL_LIMIT = findEtcdBinary('etcdutl') === undefined ? 0.7 : 1;
/** Ours prepares while the old cluster serves. */
const DOWNTIME_LIMIT = 0.3;

interface Restored {
  readonly wallMs: number;
  readonly downtimeMs: number;
  /** Until the end of the command, which reports the lost writes after the acceptance. */
  readonly commandMs?: number;
}

/**
 * Three members restored from one snapshot that only the first host holds: by the agents, and by the runbook of etcd's
 * documentation (stop, copy, restore, start). Both begin with a cluster that serves, because without one there is no
 * first stop from which a downtime could be counted; for ours that takes `--discard-current`, which adds its guards.
 *
 * This leaves out the plan and the test restore. recovery-benchmark.ts measures all of it.
 *
 * Each side has a cluster of its own, and only the one that is measured runs. The agents run on the Node of the packages.
 */
export async function benchmarkRestore(benchmark: BenchmarkRun): Promise<readonly BenchmarkResult[]> {
  const { rounds, directory, say } = benchmark;
  const snapshot = join(directory, 'filled.db');
  await saveFilled(benchmark, snapshot);
  await using lab = await startLab({
    hosts: HOSTS,
    directory: join(directory, 'lab'),
    etcdFlags: LARGE_DATABASE_FLAGS,
    node: await packagedNode(directory),
  });
  await lab.untilHealthy();
  const { manifest } = await lab.json<{ manifest: { id: string } }>(
    lab.host(0),
    'snapshot',
    'import',
    snapshot,
  );
  await stopAgents(lab);
  await using byHand = await planHandCluster(join(directory, 'by-hand'), HOSTS, LARGE_DATABASE_FLAGS);
  await copyFile(snapshot, byHand.snapshot);
  await byHand.restore();
  await byHand.tidy();
  const peaks: number[] = [];
  const results = await measurePairs(
    rounds,
    {
      ours: () => restoreWithLifeboat(lab, manifest.id, peaks),
      theirs: () => restoreByHand(byHand),
    },
    (round, ours, theirs) => {
      const which = round === 0 ? 'not counted' : `round ${round}`;
      say(`restore: ${which}: ${describe(ours)} against ${describe(theirs)}`);
    },
  );
  const peak = Math.max(...peaks);
  const pairsOf = (key: 'wallMs' | 'downtimeMs') =>
    results.map(({ ours, theirs }) => ({ oursMs: ours[key], theirsMs: theirs[key] }));
  return [
    { name: 'restore-without-plan-and-test', limit: WALL_LIMIT, pairs: pairsOf('wallMs'), peakRssMib: peak },
    { name: 'restore-downtime', limit: DOWNTIME_LIMIT, pairs: pairsOf('downtimeMs') },
  ];
}

async function saveFilled({ sizeMib, say }: BenchmarkRun, path: string): Promise<void> {
  say(`restore: filling a database of ${sizeMib} MiB`);
  // Its helper leaves out the syncs: only the file that comes out counts here.
  await using etcd = await startEtcd({ flags: LARGE_DATABASE_FLAGS });
  await fillDatabase(etcd.endpoint, sizeMib);
  await etcd.ctl('snapshot', 'save', path);
}

async function restoreWithLifeboat(lab: LabCluster, snapshotId: string, peaks: number[]): Promise<Restored> {
  await Promise.all(lab.hosts.map((host) => lab.startAgent(host)));
  await lab.untilHealthy();
  const host = lab.host(0);
  // As the test restore of the first round did. The agent has restarted since then, and has forgotten it.
  await lab.json(host, 'snapshot', 'verify', snapshotId);
  const planning = ['restore', 'plan', '--snapshot', snapshotId, '--discard-current'];
  const { hash } = await lab.json<{ hash: string }>(host, ...planning);
  using probe = new AvailabilityProbe(lab.hosts.map(({ clientUrl }) => clientUrl));
  await probe.untilServing();
  await settleDisk();
  for (const each of lab.hosts) await resetPeakRss(lab.agentPid(each));
  const startedMs = Date.now();
  const commandMs = await timed(async () => {
    const { exitCode, stdout, stderr } = await lab.cli(host, 'restore', 'run', '--confirm', hash);
    if (exitCode !== 0) throw new Error(`restore run: ${stdout}${stderr}\n${await lab.agentLog(host)}`);
  });
  const downtimeMs = await probe.untilNewClusterServes();
  const wallMs = acceptedAtMs(await lab.agentLog(host), startedMs) - startedMs;
  for (const each of lab.hosts) peaks.push(await peakRssMib(lab.agentPid(each)));
  await tidyLab(lab);
  return { wallMs, downtimeMs, commandMs };
}

/** Returns when the coordinator accepted the restore that began at `startedMs`, in milliseconds since the epoch. */
function acceptedAtMs(log: string, startedMs: number): number {
  const line = log.split('\n').findLast((entry) => entry.includes('"phase":"accepted"'));
  const atMs = Date.parse((JSON.parse(line ?? '{}') as { time?: string }).time ?? '');
  if (atMs > startedMs) return atMs;
  throw new Error(`the log does not show that the restore was accepted:\n${log}`);
}

/** As it was before: no data set aside, nothing running. The other hosts do not store the snapshot. */
async function tidyLab(lab: LabCluster): Promise<void> {
  await stopAgents(lab);
  for (const { dataDir } of lab.hosts) {
    for (const name of await readdir(dataDir)) {
      if (name !== 'member') await rm(join(dataDir, name), { recursive: true });
    }
  }
}

async function stopAgents(lab: LabCluster): Promise<void> {
  await Promise.all(lab.hosts.map((host) => lab.stopAgent(host, 'SIGTERM')));
}

async function restoreByHand(cluster: HandCluster): Promise<Restored> {
  await enterPageCache(cluster.snapshot);
  cluster.start();
  using probe = new AvailabilityProbe(cluster.clientUrls);
  await probe.untilServing();
  await settleDisk();
  const wallMs = await timed(async () => {
    await cluster.stop();
    await cluster.restore();
    cluster.start();
    await probe.untilNewClusterServes();
  });
  const downtimeMs = await probe.untilNewClusterServes();
  await cluster.stop();
  await cluster.tidy();
  return { wallMs, downtimeMs };
}

function describe({ wallMs, downtimeMs, commandMs }: Restored): string {
  const command = commandMs === undefined ? '' : `, whole command ${Math.round(commandMs)} ms`;
  return `${Math.round(wallMs)} ms (down ${Math.round(downtimeMs)} ms${command})`;
}
