import { setTimeout as sleep } from 'node:timers/promises';
import type { OperationView } from '../../src/formats/recovery/operation-view.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import type { LaneScene } from './kill-lane.ts';
import { typeCommand } from './type-command.ts';

export interface Settled {
  readonly end: string;
  /** The suggested commands that were run, as `host: command`. */
  readonly typed: readonly string[];
}

const POLL_INTERVAL_MS = 200;
/** After this time without progress, the operation needs a command. */
const STILL_MS = 6000;
const LONGEST_MS = 150_000;
/** Commands that do not change the operation. */
const IDLE = /^lifeboat restore (watch|plan|clean|undo)\b/;

/**
 * Waits until the operation has ended on all of these hosts. When the operation makes no progress,
 * runs the first command that `restore status` suggests.
 *
 * @param isCutShort - Returns `true` after the test has killed one of the hosts. The wait ends
 *   then.
 */
export async function settle(
  scene: LaneScene,
  hosts: readonly LabHost[],
  operation: string,
  isCutShort: () => boolean = () => false,
): Promise<Settled> {
  const typed: string[] = [];
  const deadline = performance.now() + LONGEST_MS;
  let seen = '';
  let stillSince = performance.now();
  for (;;) {
    const views = await unlessKilled(isCutShort, () =>
      Promise.all(hosts.map((host) => viewAt(scene, host, operation))),
    );
    if (views === undefined || isCutShort()) return { end: 'cut short', typed };
    const known = views.flatMap((view) => view ?? []);
    const end = endOf(known);
    if (end !== undefined) return { end, typed };
    const now = progressOf(known);
    if (now !== seen) [seen, stillSince] = [now, performance.now()];
    if (performance.now() - stillSince >= STILL_MS) {
      const words = await unlessKilled(isCutShort, () => runNextCommand(scene, hosts, operation));
      if (words !== undefined) typed.push(words);
      stillSince = performance.now();
    }
    if (performance.now() > deadline)
      throw new Error(`the operation does not end: ${now}; commands: ${typed.join('; ')}`);
    await sleep(POLL_INTERVAL_MS);
  }
}

/** Returns `undefined` if the request fails because the test has killed the agent. */
async function unlessKilled<T>(isCutShort: () => boolean, ask: () => Promise<T>): Promise<T | undefined> {
  try {
    return await ask();
  } catch (error) {
    if (isCutShort()) return undefined;
    throw error;
  }
}

/**
 * Returns the outcome, or `undefined` if the operation has not ended in the same way on all hosts.
 */
function endOf(views: readonly OperationView[]): string | undefined {
  if (!views.every(({ phase, endedAt }) => endedAt !== undefined && phase !== 'stuck')) return undefined;
  const ends = new Set(views.map(({ phase }) => phase));
  return ends.size > 1 ? undefined : ([...ends][0] ?? 'never began');
}

function progressOf(views: readonly OperationView[]): string {
  return JSON.stringify(
    views.map(({ phase, role, epoch, hosts, failure, next }) => ({
      phase,
      role,
      epoch,
      hosts,
      failure,
      next,
    })),
    (key, value: unknown) => (key === 'bytes' ? undefined : value),
  ).replaceAll(/for \d+ s/g, '');
}

async function viewAt(
  { lab }: LaneScene,
  host: LabHost,
  operation: string,
): Promise<OperationView | undefined> {
  const { operations } = await lab.ask(host, 'restore.status', {});
  return operations.find((view) => view.operation === operation);
}

/**
 * Runs the first command that `restore status` suggests, as an operator does. Asks the coordinator
 * first, then the other hosts. Skips commands that do not change the operation.
 */
async function runNextCommand(
  scene: LaneScene,
  hosts: readonly LabHost[],
  operation: string,
): Promise<string | undefined> {
  const views = await Promise.all(
    hosts.map(async (host) => ({ host, view: await printedAt(scene, host, operation) })),
  );
  const driversFirst = views.sort((a, b) => rank(a.view) - rank(b.view));
  for (const { host, view } of driversFirst) {
    const command = view?.next[0];
    if (command === undefined || IDLE.test(command)) continue;
    const place = command.includes(' # on another host')
      ? (hosts.find((each) => each !== host) ?? host)
      : host;
    const { exitCode, output } = await typeCommand(place, command);
    const words = `${place.name}: ${command.replace(operation, 'OP').replace(/^lifeboat /, '')}`;
    if (/OPERATION_REFUSED|USAGE/.test(output))
      throw new Error(`a suggested command was refused: ${words}: ${output}`);
    return `${words} -> ${exitCode}`;
  }
  return undefined;
}

async function printedAt(
  { lab }: LaneScene,
  host: LabHost,
  operation: string,
): Promise<OperationView | undefined> {
  const { operations } = await lab.json<{ operations: OperationView[] }>(host, 'restore', 'status');
  return operations.find((view) => view.operation === operation);
}

function rank(view: OperationView | undefined): number {
  return view?.role === 'coordinator' ? 0 : 1;
}
