import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatCount } from '../../src/base/text/units.ts';
import type { SnapshotManifest } from '../../src/formats/snapshot/snapshot-manifest.ts';
import type { LabCluster } from '../../test/support/lab-cluster.ts';
import { until } from '../../test/support/until.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { startInstalled } from './installed-lab.ts';
import { putKubernetesObjects } from './kubernetes-objects.ts';
import { packagedNode } from './packaged-node.ts';
import { timed, type Pair } from './paired-rounds.ts';
import { withCpuTimes, type CpuTimes } from './process-cpu.ts';
import { peakAnonymousOfChildren, peakRssMib, resetPeakRss } from './process-memory.ts';
import { ORDINARY_PUTS_PER_SECOND, ordinaryPut, SameKeysLoad } from './same-keys-load.ts';

const WRITES_PER_SECOND = 1000;
/** Of the CPU time of the agent's own etcd. */
const FOLLOW_LIMIT = 0.25;
/** Of one core. */
const IDLE_LIMIT = 0.005;
/** Of the time that the writes took. */
const REPLAY_LIMIT = 1 / 20;
/** The target for puts of 3 kB. */
const REPLAYED_PER_SECOND = 10_000;
/** For a log that is ten times as long. Go's garbage collector alone makes such differences. */
const GROWTH_LIMIT = 1.25;

type LogRun = Pick<BenchmarkRun, 'directory' | 'say'>;

/** Measures what following the log costs three agents, and how fast one of them replays it. */
export async function benchmarkLog(
  run: LogRun & { readonly rounds: number; readonly seconds: number },
): Promise<readonly BenchmarkResult[]> {
  const { rounds, seconds, say } = run;
  await using lab = await startFollowing(run, 3);
  using load = new SameKeysLoad(lab.hosts.map(({ clientUrl }) => clientUrl));
  await saveBase(lab, load);
  const write = (): Promise<void> => load.write(seconds * WRITES_PER_SECOND, WRITES_PER_SECOND);
  for (const host of lab.hosts) await resetPeakRss(lab.agentPid(host));
  const following: Pair[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    const startedMs = performance.now();
    const times = await cpuOfHosts(lab, write);
    const perSecond = (seconds * WRITES_PER_SECOND * 1000) / (performance.now() - startedMs);
    const pairs = times.map(({ agentMs, etcdMs }) => ({ oursMs: agentMs, theirsMs: etcdMs }));
    const each = pairs.map(({ oursMs, theirsMs }) => `${oursMs} ms against ${theirsMs} ms`).join(', ');
    say(`log-follow: round ${round}: ${Math.round(perSecond)} writes a second; ${each}`);
    // The host with the worst ratio counts.
    following.push(...pairs.sort((a, b) => a.oursMs / a.theirsMs - b.oursMs / b.theirsMs).slice(-1));
  }
  const peaks = await Promise.all(lab.hosts.map((host) => peakRssMib(lab.agentPid(host))));
  await sleep(Math.min(seconds, 10) * 1000);
  const idle = await cpuOfHosts(lab, () => sleep(seconds * 1000));
  const idleMs = Math.max(...idle.map(({ agentMs }) => agentMs));
  return [
    { name: 'log-follow', limit: FOLLOW_LIMIT, pairs: following, peakRssMib: Math.max(...peaks) },
    { name: 'log-idle', limit: 1, pairs: [{ oursMs: idleMs, theirsMs: seconds * 1000 * IDLE_LIMIT }] },
    await compareReplay(lab, load.revision, { ...run, writtenMs: rounds * seconds * 1000 }),
  ];
}

/** @param run - `writtenMs`: how long the writes take at their planned speed. A slow machine gains nothing. */
async function compareReplay(
  lab: LabCluster,
  revision: number,
  { rounds, writtenMs, say }: LogRun & { readonly rounds: number; readonly writtenMs: number },
): Promise<BenchmarkResult> {
  const agentPid = lab.agentPid(lab.host(0));
  await resetPeakRss(agentPid);
  const pairs: Pair[] = [];
  for (let round = 1; round <= rounds; round += 1) {
    const oursMs = await replay(lab, revision);
    say(`log-replay: round ${round}: ${Math.round(oursMs)} ms for ${revision} revisions`);
    pairs.push({ oursMs, theirsMs: writtenMs });
  }
  return { name: 'log-replay', limit: REPLAY_LIMIT, pairs, peakRssMib: await peakRssMib(agentPid) };
}

/** Replays ten minutes of ordinary puts onto the objects of a cluster. */
export async function benchmarkReplay(
  run: LogRun & { readonly rounds: number; readonly objects: number },
): Promise<readonly BenchmarkResult[]> {
  const writes = 600 * ORDINARY_PUTS_PER_SECOND;
  await using lab = await startFollowing(run, 1);
  await putKubernetesObjects(lab.host(0).clientUrl, run.objects);
  using load = new SameKeysLoad([lab.host(0).clientUrl], ordinaryPut);
  await saveBase(lab, load);
  await load.write(writes);
  const result = await compareReplay(lab, load.revision, {
    ...run,
    writtenMs: (1000 * writes) / REPLAYED_PER_SECOND,
  });
  return [{ ...result, name: 'replay', limit: 1 }];
}

/** Compares the anonymous memory of the temporary etcd for a long log with that for its first tenth. */
export async function benchmarkLogMemory(
  run: LogRun & { readonly writes: number },
): Promise<readonly BenchmarkResult[]> {
  const { writes, say } = run;
  await using lab = await startFollowing(run, 1);
  const host = lab.host(0);
  using load = new SameKeysLoad([host.clientUrl]);
  await saveBase(lab, load);
  const first = load.revision;
  await load.write(writes);
  const pids = { parentPid: lab.agentPid(host), exceptPid: await lab.etcdPid(host) };
  const peakAfter = async (count: number): Promise<number> => {
    const replayed = replay(lab, first + count);
    const mib = await peakAnonymousOfChildren(pids, replayed);
    if (mib === 0) throw new Error('the agent started no temporary etcd');
    say(`log-memory: ${count} writes: ${Math.ceil(mib)} MiB, ${Math.round(await replayed)} ms`);
    return mib;
  };
  await resetPeakRss(pids.parentPid);
  const short = Math.ceil(writes / 10);
  const pair = { theirsMs: await peakAfter(short), oursMs: await peakAfter(writes) };
  return [
    {
      name: 'log-memory',
      unit: 'MiB',
      limit: GROWTH_LIMIT,
      pairs: [pair],
      peakRssMib: await peakRssMib(pids.parentPid),
      remark: `anonymous memory of the temporary etcd for ${writes} writes, against ${short} writes`,
    },
  ];
}

/** Times `changes` for ten minutes of 200 writes a second, without and with an older log. */
export async function benchmarkChanges(
  run: LogRun & { readonly rounds: number; readonly seconds: number },
): Promise<readonly BenchmarkResult[]> {
  const writes = 10 * run.seconds * ORDINARY_PUTS_PER_SECOND;
  await using lab = await startFollowing(run, 1);
  using load = new SameKeysLoad([lab.host(0).clientUrl]);
  const measure = async (): Promise<number[]> => {
    await saveBase(lab, load);
    await sleep(2000);
    const since = new Date().toISOString();
    await load.write(writes);
    const times: number[] = [];
    while (times.length < run.rounds)
      times.push(
        await timed(async () => {
          const { stdout } = await lab.cli(lab.host(0), 'changes', '--since', since, '--limit', '5');
          if (!stdout.includes(`\n${formatCount(writes)} writes`))
            throw new Error(`the list is wrong: ${stdout}`);
        }),
      );
    run.say(`changes: ${times.map(Math.round).join(', ')} ms for ${writes} writes`);
    return times;
  };
  const [first, later] = [await measure(), await measure()];
  const pairs = later.map((oursMs, round) => ({ oursMs, theirsMs: first[round] ?? NaN }));
  return [
    {
      name: 'changes',
      limit: GROWTH_LIMIT,
      pairs,
      remark: 'after an older log of the same length, against none',
    },
  ];
}

async function startFollowing({ directory }: LogRun, hosts: number): Promise<LabCluster> {
  return await startInstalled({
    hosts,
    directory: join(directory, 'lab'),
    node: await packagedNode(directory),
  });
}

async function saveBase(lab: LabCluster, load: SameKeysLoad): Promise<void> {
  await load.write(WRITES_PER_SECOND);
  // An agent without a base would take one during the measurement.
  for (const host of lab.hosts)
    await until('a snapshot', async () => (await lab.cli(host, 'snapshot', 'save')).exitCode === 0);
}

async function cpuOfHosts(lab: LabCluster, work: () => Promise<void>): Promise<CpuTimes[]> {
  const pids = await Promise.all(
    lab.hosts.map(async (host) => ({ etcdPid: await lab.etcdPid(host), agentPid: lab.agentPid(host) })),
  );
  let working: Promise<void> | undefined;
  return await Promise.all(pids.map((ofHost) => withCpuTimes(ofHost, () => (working ??= work()))));
}

/** Returns how long the command takes that makes the snapshot of a revision. Removes that snapshot. */
async function replay(lab: LabCluster, revision: number): Promise<number> {
  const host = lab.host(0);
  let id = '';
  const tookMs = await timed(async () => {
    const words = ['snapshot', 'fetch', '--revision', String(revision)];
    const { manifest } = await lab.json<{ manifest: SnapshotManifest }>(host, ...words);
    if (manifest.revision !== revision) throw new Error(`${manifest.id} is not at revision ${revision}`);
    ({ id } = manifest);
  });
  await lab.ask(host, 'snapshot.delete', { id, force: true });
  return tookMs;
}
