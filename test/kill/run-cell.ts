import { readFile } from 'node:fs/promises';
import type { RestorePlan } from '../../src/formats/recovery/plan.ts';
import { flags } from '../cluster/obstacles.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import { checkEnd, recordBefore } from './end-state.ts';
import type { KillLane, LaneScene } from './kill-lane.ts';
import { GONE_AT, SCENE_OF, type Path } from './paths.ts';
import { settle, type Settled } from './settle.ts';

/**
 * The agent that is killed.
 *
 * - `participant`: h2. It restarts immediately.
 * - `coordinator`: h1. It restarts immediately.
 * - `gone`: h1. It restarts after the operator has started a takeover on another host.
 * - `timed`: h1. It restarts after another host has taken over automatically.
 * - `successor`: h2, after it has taken over from h1. h2 restarts immediately, h1 at the end.
 */
export type Role = 'participant' | 'coordinator' | 'gone' | 'timed' | 'successor';

export interface Cell {
  readonly path: Path;
  readonly role: Role;
  readonly point: string;
}

/** A row of the table: the result of a kill or a fault. */
export interface CellResult {
  readonly path: Path | 'fault';
  readonly role: string;
  readonly point: string;
  readonly end: string;
  readonly seconds: number;
  readonly typed: readonly string[];
  /** The commands that `restore status` suggested during a fault. */
  readonly offered?: readonly string[];
  readonly failure?: string;
}

/**
 * Runs a restore without a crash and lists the crash points that the agents pass.
 *
 * @param lists - The output file for each host.
 * @returns The outcome of the operation.
 */
export async function discover(
  lane: KillLane,
  path: Path,
  lists: ReadonlyMap<string, string>,
): Promise<string> {
  const launchers = [...lists].map(([name, file]) => [name, ['env', `LIFEBOAT_CRASH_LIST=${file}`]] as const);
  await using scene = await lane.open(new Map(launchers));
  const { operation } = await begin(scene, path);
  return (await settle(scene, scene.hosts, operation)).end;
}

/** Kills an agent at a point and lets the operation end. Throws if the result is wrong. */
export async function runCell(lane: KillLane, cell: Cell): Promise<Omit<CellResult, 'seconds'>> {
  const { path, role, point } = cell;
  if (role === 'successor') return await killSuccessor(lane, cell);
  const kind = SCENE_OF[path];
  const victimName = role === 'participant' ? 'h2' : 'h1';
  await using scene = await lane.open(new Map([[victimName, ['env', `LIFEBOAT_CRASH_AT=${point}`]]]));
  const [h1, h2] = scene.hosts;
  const victim = role === 'participant' ? h2 : h1;
  const before = await recordBefore(scene, kind);
  const pid = scene.lab.agentPid(victim);
  const { operation } = await begin(scene, path);
  await until(
    `the agent of ${victim.name} dies at "${point}"`,
    () => Promise.resolve(!isRunning(pid)),
    40_000,
  );
  await scene.lab.stopAgent(victim, 'SIGKILL');
  scene.launchers.delete(victim.name);
  const settled =
    role === 'gone' || role === 'timed'
      ? await continueWithout(scene, operation, role)
      : await restart(scene, victim, operation);
  await checkEnd(scene, { kind, before, operation, end: settled.end });
  return { ...cell, ...settled };
}

async function restart(scene: LaneScene, victim: LabHost, operation: string): Promise<Settled> {
  await scene.lab.startAgent(victim);
  return await settle(scene, scene.hosts, operation);
}

/** Lets another host take over. h1 restarts after the operation has ended on the other hosts. */
async function continueWithout(
  scene: LaneScene,
  operation: string,
  role: 'gone' | 'timed',
): Promise<Settled> {
  const [h1, h2, h3] = scene.hosts;
  const typed = role === 'gone' ? await takeOver(scene, operation) : [];
  const first = await settle(scene, [h2, h3], operation);
  if (role === 'timed' && first.typed.some((words) => words.includes('takeover')))
    throw new Error(`no host took over automatically; commands: ${first.typed.join('; ')}`);
  await scene.lab.startAgent(h1);
  const last = await settle(scene, scene.hosts, operation);
  return { end: last.end, typed: [...typed, ...first.typed, ...last.typed] };
}

/** Requests a takeover on h2, if h2 knows the operation and the operation has not ended. */
async function takeOver({ lab, hosts: [, h2] }: LaneScene, operation: string): Promise<string[]> {
  const { operations } = await lab.ask(h2, 'restore.status', {});
  if (!operations.some((view) => view.operation === operation && view.endedAt === undefined)) return [];
  lab
    .ask(h2, 'restore.takeover', { operation, requestedBy: 'test' })
    // Do not wait: the request follows the operation to its end, and that may need another command.
    .catch(() => undefined);
  return ['h2: restore takeover OP'];
}

/** Kills the first coordinator and starts a takeover on h2. */
async function successorOf(scene: LaneScene, path: Path): Promise<{ operation: string; typed: string[] }> {
  const [h1] = scene.hosts;
  const pid = scene.lab.agentPid(h1);
  const { operation } = await begin(scene, path);
  await until(`the agent of h1 dies at "${GONE_AT[path]}"`, () => Promise.resolve(!isRunning(pid)), 40_000);
  await scene.lab.stopAgent(h1, 'SIGKILL');
  scene.launchers.delete(h1.name);
  return { operation, typed: await takeOver(scene, operation) };
}

/**
 * Returns the crash points that h2 passes after its takeover. `#2` marks the second pass of a
 * point.
 */
export async function discoverSuccessor(lane: KillLane, path: Path, list: string): Promise<string[]> {
  await using scene = await lane.open(
    new Map([
      ['h1', ['env', `LIFEBOAT_CRASH_AT=${GONE_AT[path]}`]],
      ['h2', ['env', `LIFEBOAT_CRASH_LIST=${list}`]],
    ]),
  );
  const { operation } = await successorOf(scene, path);
  const [, h2, h3] = scene.hosts;
  await settle(scene, [h2, h3], operation);
  const times = new Map<string, number>();
  const passed = (await readFile(list, 'utf8'))
    .trim()
    .split('\n')
    .map((point) => {
      const count = (times.get(point) ?? 0) + 1;
      times.set(point, count);
      return count === 1 ? point : `${point}#${count}`;
    });
  return passed.slice(passed.indexOf('before coordinating'));
}

/** Kills the successor at the point and restarts it. The first coordinator restarts at the end. */
async function killSuccessor(lane: KillLane, cell: Cell): Promise<Omit<CellResult, 'seconds'>> {
  const { path, point } = cell;
  const kind = SCENE_OF[path];
  await using scene = await lane.open(
    new Map([
      ['h1', ['env', `LIFEBOAT_CRASH_AT=${GONE_AT[path]}`]],
      ['h2', ['env', `LIFEBOAT_CRASH_AT=${point}`]],
    ]),
  );
  const [h1, h2, h3] = scene.hosts;
  const before = await recordBefore(scene, kind);
  const pid = scene.lab.agentPid(h2);
  const { operation, typed } = await successorOf(scene, path);
  // h2 may pass the point only after an operator command, because the first coordinator is down.
  const alone = await settle(scene, [h2, h3], operation, () => !isRunning(pid));
  if (isRunning(pid)) throw new Error(`the operation ended (${alone.end}), but h2 never passed "${point}"`);
  await scene.lab.stopAgent(h2, 'SIGKILL');
  scene.launchers.delete(h2.name);
  await scene.lab.startAgent(h2);
  const first = await settle(scene, [h2, h3], operation);
  await scene.lab.startAgent(h1);
  const last = await settle(scene, scene.hosts, operation);
  await checkEnd(scene, { kind, before, operation, end: last.end });
  return { ...cell, end: last.end, typed: [...typed, ...alone.typed, ...first.typed, ...last.typed] };
}

export async function begin(scene: LaneScene, path: Path): Promise<{ readonly operation: string }> {
  const [h1, , h3] = scene.hosts;
  if (path === 'rollback') await flags.refusesNewData(h3).set();
  const made = await planOf(scene, h1, path);
  scene.lab.ask(h1, 'restore.run', { planHash: made.hash, requestedBy: 'test' }).catch(() => undefined);
  const { operation } = made.decided;
  // A failed request means that the agent was already killed.
  await until('the restore begins', async () => {
    try {
      const { operations } = await scene.lab.ask(h1, 'restore.status', {});
      return operations.some((view) => view.operation === operation);
    } catch {
      return true;
    }
  });
  return { operation };
}

async function planOf({ lab }: LaneScene, host: LabHost, path: Path): Promise<RestorePlan> {
  return await lab.ask(host, 'restore.plan', {
    source: { from: 'latest' },
    skipHashCheck: false,
    discardCurrent: SCENE_OF[path] === 'serving',
    allowForeign: false,
    disarmAlarms: false,
    without: [],
  });
}

function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
