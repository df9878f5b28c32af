import { execa } from 'execa';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { databaseOf } from '../../src/etcd/data-directory/paths.ts';
import type { LabCluster } from '../../test/support/lab-cluster.ts';
import { AvailabilityProbe } from './availability-probe.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { planHandCluster, type HandCluster } from './hand-cluster.ts';
import { ETCD_FLAGS, startInstalled } from './installed-lab.ts';
import { putKubernetesObjects } from './kubernetes-objects.ts';
import { packagedNode } from './packaged-node.ts';
import { enterPageCache } from './page-cache.ts';
import { measurePairs, median, timed, type Pair, type Sides } from './paired-rounds.ts';
import { ownCpuMs } from './process-cpu.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { ORDINARY_PUTS_PER_SECOND, ordinaryPut, SameKeysLoad } from './same-keys-load.ts';
import { settleDisk } from './save-benchmark.ts';

const HOSTS = 3;
/** From the loss to the first command. The survivor has noticed by then that it has no leader. */
const OPERATOR_ARRIVES_MS = 6000;
/** What `status --all` may take longer than a Node that does nothing. */
const STATUS_LIMIT_MS = 700;
const STATUS_RUNS_PER_ROUND = 2;
/** Longer than an agent keeps the thread of an earlier command. */
const STATUS_PAUSE_MS = 3500;

/** What the log may add if no client wrote after the snapshot. */
const LOG_LIMIT = 1.15;
const QUIET = { seconds: 4, cpuMsPerSecond: 150 };
/** 15 minutes at 200 a second: the average time since a snapshot, with the schedule of `init`. */
const WRITES = 15 * 60 * ORDINARY_PUTS_PER_SECOND;
/** Enough for the database to reach the size that it has between two compactions. */
const WRITES_FOR_SIZE = 30_000;
const FLAT_LIMIT = 1.2;

export interface RecoveryRun extends Omit<BenchmarkRun, 'sizeMib'> {
  readonly name: string;
  readonly objects: number;
  /** As a multiple of the time of the other side. */
  readonly limit: number;
}

interface Recovered {
  readonly wallMs: number;
  readonly planMs: number;
  /** From the end of the restore. */
  readonly proofMs: number;
  readonly sizeBytes: number;
  /** Of the largest agent. */
  readonly peakRssMib: number;
}

/**
 * Measures all that an operator waits for after two of three members are lost: from the start of
 * `restore plan` to the end of `restore run`, with the settings of `init`. No client has written
 * since the snapshot. etcd's procedure as a script starts from a snapshot, too.
 */
export async function benchmarkRecovery(run: RecoveryRun): Promise<readonly BenchmarkResult[]> {
  const { name, directory } = run;
  const node = await packagedNode(directory);
  await using lab = await startFilled(run, node);
  await using byHand = await planHandCluster(join(directory, 'by-hand'), HOSTS, ETCD_FLAGS);
  await lab.ctl(lab.host(0), 'snapshot', 'save', byHand.snapshot);
  const sides = {
    ours: () => save(lab).then(() => loseAndRecover(lab)),
    theirs: () => enterPageCache(byHand.snapshot).then(() => recoverByHand(byHand, () => byHand.recover())),
  };
  return [await compare({ ...run, name: `${name}-unchanged` }, sides), await compareStatus(lab, node, run)];
}

/** Compares a recovery after many writes with the two procedures that keep these writes, too. */
export async function benchmarkWrites(run: RecoveryRun): Promise<readonly BenchmarkResult[]> {
  const { name, limit, rounds, directory, say } = run;
  await using lab = await startFilled(run, await packagedNode(directory));
  await using byHand = await planHandCluster(join(directory, 'by-hand'), HOSTS, ETCD_FLAGS);
  const { dataDir } = lab.host(0);
  const results: (Recovered & Record<'scriptMs' | 'forcedMs', number>)[] = [];
  while (results.length < rounds) {
    await save(lab);
    await writeMany(lab, WRITES);
    await loseQuorum(lab);
    const scriptMs = await recoverByHand(byHand, () => byHand.recover(databaseOf(dataDir)));
    await byHand.inherit(dataDir);
    const forcedMs = await recoverByHand(byHand, () => byHand.forceNewCluster());
    const ours = await recover(lab);
    say(
      `${name}: ${describe(ours)}, the script ${Math.round(scriptMs)} ms, forced ${Math.round(forcedMs)} ms`,
    );
    results.push({ ...ours, scriptMs, forcedMs });
  }
  const peakRssMib = Math.max(...results.map((each) => each.peakRssMib));
  const pairs = (side: 'scriptMs' | 'forcedMs'): Pair[] =>
    results.map((each) => ({ oursMs: each.wallMs, theirsMs: each[side] }));
  return [
    { name: `${name}-forced`, limit, pairs: pairs('forcedMs'), peakRssMib },
    { name: `${name}-script`, limit: Infinity, pairs: pairs('scriptMs') },
  ];
}

/** Compares a recovery after half an hour of writes with one after a single write. */
export async function benchmarkFlatRecovery(
  run: Omit<RecoveryRun, 'limit'>,
): Promise<readonly BenchmarkResult[]> {
  const { name, rounds, directory, say } = run;
  await using lab = await startFilled(run, await packagedNode(directory));
  const results: { readonly many: Recovered; readonly one: Recovered }[] = [];
  while (results.length < rounds) {
    await writeMany(lab, WRITES_FOR_SIZE);
    await save(lab);
    await write(lab);
    const one = await loseAndRecover(lab);
    await save(lab);
    await writeMany(lab, 2 * WRITES);
    const many = await loseAndRecover(lab);
    say(`${name}: ${describe(many)}, against ${describe(one)}`);
    results.push({ many, one });
  }
  const pairs = results.map(({ many, one }) => ({ oursMs: many.wallMs, theirsMs: one.wallMs }));
  return [
    { name, limit: FLAT_LIMIT, pairs, peakRssMib: Math.max(...results.map(({ many }) => many.peakRssMib)) },
  ];
}

async function startFilled(
  { directory, objects }: Omit<RecoveryRun, 'limit'>,
  node: string,
): Promise<LabCluster> {
  const lab = await startInstalled({ hosts: HOSTS, directory: join(directory, 'lab'), node });
  await putKubernetesObjects(lab.host(0).clientUrl, objects).catch(async (error: unknown) => {
    await lab[Symbol.asyncDispose]();
    throw error;
  });
  return lab;
}

/** Compares a recovery with the log and without it, if no client wrote after the snapshot. */
export async function benchmarkLogCost(run: Omit<RecoveryRun, 'limit'>): Promise<readonly BenchmarkResult[]> {
  const { directory, objects } = run;
  const options = { hosts: HOSTS, node: await packagedNode(directory) };
  await using withLog = await startInstalled({ ...options, directory: join(directory, 'with') });
  await using without = await startInstalled({
    ...options,
    directory: join(directory, 'without'),
    snapshots: { log: undefined },
  });
  for (const lab of [withLog, without]) await putKubernetesObjects(lab.host(0).clientUrl, objects);
  const sides = {
    ours: () => save(withLog).then(() => loseAndRecover(withLog)),
    theirs: async () => (await save(without).then(() => loseAndRecover(without))).wallMs,
  };
  return [await compare({ ...run, limit: LOG_LIMIT }, sides)];
}

async function compare(
  { name, limit, rounds, say }: RecoveryRun,
  sides: Sides<Recovered, number>,
): Promise<BenchmarkResult> {
  const results = await measurePairs(rounds, sides, (round, ours, theirsMs) => {
    const which = round === 0 ? 'not counted' : `round ${round}`;
    say(`${name}: ${which}: ${describe(ours)}, against ${Math.round(theirsMs)} ms`);
  });
  return {
    name,
    limit,
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours.wallMs, theirsMs: theirs })),
    peakRssMib: Math.max(...results.map(({ ours }) => ours.peakRssMib)),
  };
}

/** Stores a snapshot that only the first host has, and that has had no test restore. */
async function save(lab: LabCluster): Promise<void> {
  await write(lab);
  await lab.json(lab.host(0), 'snapshot', 'save');
}

/** After a restore, each agent stores a base for its log. That would slow the next measurement. */
async function untilIdle(lab: LabCluster): Promise<void> {
  const cpuMs = async (): Promise<number> =>
    (await Promise.all(lab.hosts.map((host) => ownCpuMs(lab.agentPid(host))))).reduce((sum, ms) => sum + ms);
  for (let quietSeconds = 0; quietSeconds < QUIET.seconds;) {
    const beforeMs = await cpuMs();
    await sleep(1000);
    quietSeconds = (await cpuMs()) - beforeMs < QUIET.cpuMsPerSecond ? quietSeconds + 1 : 0;
  }
}

async function write(lab: LabCluster): Promise<void> {
  await lab.ctl(lab.host(0), 'put', 'time', String(Date.now()));
}

async function writeMany(lab: LabCluster, count: number): Promise<void> {
  using load = new SameKeysLoad([lab.host(0).clientUrl], ordinaryPut);
  await load.write(count);
}

async function loseAndRecover(lab: LabCluster): Promise<Recovered> {
  await loseQuorum(lab);
  return await recover(lab);
}

/** The peak of the memory includes the proof, which the time does not. */
async function recover(lab: LabCluster): Promise<Recovered> {
  const { size: sizeBytes } = await stat(databaseOf(lab.host(0).dataDir));
  await settleDisk();
  for (const host of lab.hosts) await resetPeakRss(lab.agentPid(host));
  const startedMs = performance.now();
  const plan = await mustRun(lab, 'restore', 'plan');
  const planMs = performance.now() - startedMs;
  await mustRun(lab, 'restore', 'run', '--confirm', /--confirm (\w+)/.exec(plan)?.[1] ?? '');
  const wallMs = performance.now() - startedMs;
  const proofMs = await timed(() => untilProven(lab));
  const peaks = await Promise.all(lab.hosts.map((host) => peakRssMib(lab.agentPid(host))));
  await removeOldData(lab);
  await untilIdle(lab);
  return { wallMs, planMs, proofMs, sizeBytes, peakRssMib: Math.max(...peaks) };
}

async function untilProven(lab: LabCluster): Promise<void> {
  for (;;) {
    const { outcome = 'passed', message } = (await lab.ask(lab.host(0), 'status', {})).proof ?? {};
    if (outcome === 'passed') return;
    if (outcome !== 'running') throw new Error(`the proof of the restore is ${outcome}: ${message ?? ''}`);
    await sleep(2000);
  }
}

/** All members but the first lose their data. Their agents start again. */
async function loseQuorum(lab: LabCluster): Promise<void> {
  for (const host of lab.hosts.slice(1)) {
    await lab.stopAgent(host, 'SIGTERM');
    await rm(join(host.dataDir, 'member'), { recursive: true });
    await lab.startAgent(host);
  }
  await sleep(OPERATOR_ARRIVES_MS);
}

async function mustRun(lab: LabCluster, ...args: string[]): Promise<string> {
  const { exitCode, stdout, stderr } = await lab.cli(lab.host(0), ...args);
  if (exitCode !== 0) throw new Error(`lifeboat ${args.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

async function removeOldData(lab: LabCluster): Promise<void> {
  for (const { dataDir } of lab.hosts) {
    const old = (await readdir(dataDir)).filter((name) => name.startsWith('member.before-'));
    for (const name of old) await rm(join(dataDir, name), { recursive: true });
  }
}

/** @returns The time until each member has answered a linearizable read, in milliseconds. */
async function recoverByHand(cluster: HandCluster, procedure: () => Promise<void>): Promise<number> {
  await settleDisk();
  using probe = new AvailabilityProbe(cluster.clientUrls);
  const wallMs = await timed(async () => {
    await procedure();
    await probe.untilAllRead();
  });
  await cluster.stop('SIGKILL');
  await cluster.destroy();
  return wallMs;
}

async function compareStatus(lab: LabCluster, node: string, run: RecoveryRun): Promise<BenchmarkResult> {
  await settleDisk();
  const results = await measurePairs(
    run.rounds * STATUS_RUNS_PER_ROUND,
    {
      ours: async () => {
        // Otherwise the agents would reuse what they have read from their databases.
        await write(lab);
        await sleep(STATUS_PAUSE_MS);
        return await timed(() => lab.cli(lab.host(0), 'status', '--all'));
      },
      theirs: () => timed(() => execa(node, ['-e', '0'])),
    },
    () => undefined,
  );
  const nodeMs = Math.round(median(results.map(({ theirs }) => theirs)));
  return {
    name: `${run.name}-status`,
    limit: 1,
    pairs: results.map(({ ours, theirs }) => ({ oursMs: ours - theirs, theirsMs: STATUS_LIMIT_MS })),
    remark: `what \`status --all\` takes longer than the ${nodeMs} ms of \`node -e 0\``,
  };
}

function describe({ wallMs, planMs, proofMs, sizeBytes }: Recovered): string {
  return `${Math.round(wallMs)} ms (plan ${Math.round(planMs)} ms, proof ${Math.round(proofMs)} ms, ${sizeBytes >> 20} MiB)`;
}
