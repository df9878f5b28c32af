import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { OperationView } from '../../src/formats/recovery/operation-view.ts';
import { mountSmallDisk } from '../support/host/small-disk.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import { checkEnd, recordBefore } from './end-state.ts';
import { FAULTS, type Fault, type FaultName, type FaultScene } from './faults.ts';
import type { KillLane, LaneScene } from './kill-lane.ts';
import { begin } from './run-cell.ts';
import { settle } from './settle.ts';

export interface FaultResult {
  readonly end: string;
  readonly typed: readonly string[];
  /**
   * The commands that `restore status` suggested during the fault, after all progress had stopped.
   */
  readonly offered: readonly string[];
}

/**
 * Freezes the victim at the point, starts the fault, and lets the victim continue. Waits until the
 * operation has ended or makes no progress. Each reachable agent must then suggest a command. Ends
 * the fault, runs the suggested commands, and checks the result.
 *
 * With `isForGood`, first runs the suggested commands until the other hosts have ended the
 * operation.
 */
export async function runFault(lane: KillLane, name: FaultName, point: string): Promise<FaultResult> {
  const fault: Fault = FAULTS[name];
  const disks: AsyncDisposable[] = [];
  // Declared before the scene, so that the disks are unmounted after its processes have ended.
  await using _disks = {
    [Symbol.asyncDispose]: async () => {
      for (const disk of disks) await disk[Symbol.asyncDispose]();
    },
  };
  const env = [`LIFEBOAT_CRASH_AT=${point}`, 'LIFEBOAT_CRASH_SIGNAL=SIGSTOP'];
  const victimOf = (hosts: readonly LabHost[]): LabHost => {
    const found = hosts.find(({ name: host }) => host === fault.victim);
    if (found === undefined) throw new Error(`the lab has no ${fault.victim}`);
    return found;
  };
  await using scene = await lane.open(
    new Map([[fault.victim, ['env', ...env, ...(fault.env?.(victimOf(lane.hosts)) ?? [])]]]),
    async (hosts) => {
      const { smallDisk } = fault;
      if (smallDisk === undefined) return;
      disks.push(
        await mountSmallDisk(join(victimOf(hosts).directory, smallDisk.directory), smallDisk.sizeMiB),
      );
    },
  );
  const victim = victimOf(scene.hosts);
  const before = await recordBefore(scene, 'lost');
  const { operation } = await begin(scene, 'commit');
  const pid = scene.lab.agentPid(victim);
  await until(`the agent of ${victim.name} is frozen at "${point}"`, () => isStopped(pid), 60_000);
  const at: FaultScene = { scene, victim, proxies: lane.proxies };
  await fault.start(at);
  if (fault.staysFrozen !== true) process.kill(pid, 'SIGCONT');
  const awake = fault.staysFrozen === true ? scene.hosts.filter((host) => host !== victim) : scene.hosts;
  const offered = await untilStill(scene, awake, operation);
  const meanwhile = fault.isForGood === true ? await settle(scene, awake, operation) : undefined;
  await fault.end(at);
  if (fault.staysFrozen === true) process.kill(pid, 'SIGCONT');
  const settled = await settle(scene, scene.hosts, operation);
  await checkEnd(scene, { kind: 'lost', before, operation, end: settled.end });
  return { end: settled.end, typed: [...(meanwhile?.typed ?? []), ...settled.typed], offered };
}

/**
 * Longer than a link needs to detect a lost peer, and a coordinator to stop waiting for a silent
 * host.
 */
const STILL_MS = 20_000;

/**
 * Waits until the operation has ended or makes no progress.
 *
 * @returns The first suggested command of each agent. Throws if an agent suggests none before the
 *   end.
 */
async function untilStill(
  { lab }: LaneScene,
  hosts: readonly LabHost[],
  operation: string,
): Promise<string[]> {
  let seen = '';
  let views: (OperationView | undefined)[] = [];
  let sinceMs = performance.now();
  await until(
    'the operation has ended or makes no progress',
    async () => {
      views = await Promise.all(
        hosts.map(async (host) =>
          (await lab.ask(host, 'restore.status', {})).operations.find((view) => view.operation === operation),
        ),
      );
      const now = JSON.stringify(views.map((view) => [view?.phase, view?.hosts.map(({ phase }) => phase)]));
      if (now !== seen) [seen, sinceMs] = [now, performance.now()];
      return views.every((view) => view?.endedAt !== undefined) || performance.now() - sinceMs > STILL_MS;
    },
    120_000,
  );
  return views.flatMap((view, index) => {
    if (view === undefined) return [];
    const [first] = view.next;
    if (first === undefined && view.phase !== 'finished')
      throw new Error(`${hosts[index]?.name ?? ''} is ${view.phase} and suggests no command`);
    return [`${hosts[index]?.name ?? ''} ${view.phase}: ${(first ?? '').replace(operation, 'OP')}`];
  });
}

async function isStopped(pid: number): Promise<boolean> {
  return /^State:\s+T/m.test(await readFile(`/proc/${pid}/status`, 'utf8'));
}
