import { majorityOf } from '../../src/base/majority.ts';
import type { BallotDecision, BallotSlot, ParticipantPhase } from '../../src/formats/recovery/journal.ts';
import { isClosed } from '../../src/recovery/restore/operation/phases.ts';
import type { SimulatedHost } from './host/simulated-host.ts';
import type { SimulatedMachine } from './host/simulated-machine.ts';
import type { RestoreWorld } from './restore-world.ts';

const SLOTS = ['commit', 'acceptance'] as const satisfies readonly BallotSlot[];

/**
 * Checks the invariants that always hold. Returns a description of the first breach, or
 * `undefined`.
 *
 * @param hasBallots - Whether there are new votes or decisions since the last check.
 */
export function breachNow(world: RestoreWorld, hasBallots: boolean): string | undefined {
  const ballotBreach = hasBallots ? (decisions(world) ?? rollbackPending(world)) : undefined;
  return (
    ballotBreach ?? dataBreach(world) ?? sourceBreach(world) ?? twoClusters(world) ?? earlyApiServer(world)
  );
}

function decisions(world: RestoreWorld): string | undefined {
  const { hosts } = world;
  for (const slot of SLOTS) {
    const decided = new Set(hosts.flatMap(({ decided: { [slot]: known } }) => [...known]));
    // A forced outcome may differ from a decision that only a lost host knew, or that no host acted
    // on.
    if (decided.size > 1 && world.forced.length === 0)
      return `I2: the ${slot} slot was decided twice: ${[...decided].join(', ')}`;
    if (hosts.some(acts('commit')) && hosts.some(acts('abort')))
      return 'I2: one host commits and another host aborts';
    const remaining = new Set(
      hosts.filter(({ isLeft }) => isLeft).flatMap((host) => [...host.decided[slot]]),
    );
    for (const decision of remaining) {
      if (decision !== 'abort' && !isDecided(world, slot, decision as BallotDecision))
        return `I5: a host acts on ${decision}, but no majority has synced it`;
    }
  }
  return undefined;
}

const ACTS = {
  abort: ['aborting', 'aborted'],
  commit: ['committing', 'started', 'finishing', 'finished', 'rollback-stopping', 'rollback-stopped'],
} as const satisfies Record<string, readonly ParticipantPhase[]>;

function acts(on: keyof typeof ACTS) {
  return ({ isLeft, agent }: SimulatedHost): boolean =>
    isLeft && ACTS[on].some((phase) => phase === agent?.participant?.state.phase);
}

function isDecided(world: RestoreWorld, slot: BallotSlot, decision: BallotDecision): boolean {
  const { hosts, forced } = world;
  const epochs = hosts.flatMap((host) => host.votes[slot]).filter((vote) => vote.decision === decision);
  return epochs.some(({ epoch }) => {
    const order = forced.find(
      (one) => one.epoch.counter === epoch.counter && one.epoch.agent === epoch.agent,
    );
    const voters = hosts.filter(({ name }) => order?.order.without.includes(name) !== true);
    // A released host counts as a vote, because no later coordinator can get its promise.
    const votes = voters.filter((host) => host.isReleased || host.hasVoted(slot, decision, epoch));
    return votes.length >= majorityOf(voters.length);
  });
}

function rollbackPending(world: RestoreWorld): string | undefined {
  // Ignore the votes of lost hosts: they have no effect, and clients may have written since then.
  const isRollback = world.hosts.some(
    ({ isLeft, votes }) => isLeft && votes.acceptance.some(({ decision }) => decision === 'rollback'),
  );
  if (!isRollback || world.operatorRollsBack) return undefined;
  if (!world.hasReasonToRollBack) return 'I3: the operation rolls back, but nothing failed';
  return world.clientsHadWritten
    ? 'I3: the operation rolls back automatically, but clients have written'
    : undefined;
}

function halvesOf({ options }: SimulatedMachine): number {
  return options.separateWal ? 2 : 1;
}

const MOVED = ['member', 'wal', 'member.restored', 'wal.restored'] as const;

function dataBreach(world: RestoreWorld): string | undefined {
  let committed: boolean | undefined;
  for (const { name, machine, isLeft } of world.hosts) {
    if (!isLeft) continue;
    const contents = machine.directories.contents();
    const halves = halvesOf(machine);
    const old = contents.filter((content) => content === 'old').length;
    if (old !== (machine.options.found === 'absent' ? 0 : halves))
      return `I3: the old data of ${name} is lost`;
    const isNew = MOVED.some((place) => machine.directories.get(place) === 'new');
    if (isNew && !(committed ??= isDecided(world, 'commit', 'commit')))
      return `I5: ${name} moved its data before a majority had the decision`;
    if (machine.hasWrites && contents.filter((content) => content === 'new').length !== halves)
      return `I3: client writes on ${name} are lost`;
  }
  return undefined;
}

/**
 * Staged and running new data must come from the plan's snapshot, and from a copy without a failed
 * verification.
 */
function sourceBreach({ hosts, plan }: RestoreWorld): string | undefined {
  const { sha256 } = plan.decided.snapshot;
  for (const { name, machine, isLeft } of hosts) {
    const { built, directories, etcd } = machine;
    if (!isLeft || built === undefined || (etcd?.data !== 'new' && !directories.has('staged.json'))) continue;
    if (built.sha256 !== sha256)
      return `I1: ${name} was restored from ${built.sha256}, the plan expects ${sha256}`;
    if (built.grade === 'failed') return `I7: ${name} was restored from a copy with a failed verification`;
  }
  return undefined;
}

/** Checks that the plan does not use a snapshot that a host knows to be damaged. */
export function breachOfPlan({ hosts, plan }: RestoreWorld): string | undefined {
  const { snapshot, skipHashCheck, reason } = plan.decided;
  for (const host of hosts) {
    const breach = misusedCopy(host, plan.decided);
    if (breach !== undefined) return breach;
  }
  const isVerified = snapshot.grade === 'hashed' || snapshot.grade === 'booted';
  return isVerified || (skipHashCheck && reason !== undefined)
    ? undefined
    : `I7: ${snapshot.id} is not verified, and the operator did not allow that`;
}

function misusedCopy(
  { name, machine }: SimulatedHost,
  { snapshot, holders }: RestoreWorld['plan']['decided'],
): string | undefined {
  const { manifest } = machine.snapshots.get(snapshot.id) ?? {};
  if (manifest?.sha256 !== snapshot.sha256 || manifest.grade !== 'failed') return undefined;
  if (holders.includes(name)) return `I7: the plan uses the copy of ${name}, whose verification failed`;
  return manifest.verifications.some(({ ofContent }) => ofContent === true)
    ? `I7: the plan uses ${snapshot.id}, but ${name} found damaged content in it`
    : undefined;
}

function twoClusters({ hosts }: RestoreWorld): string | undefined {
  const running = hosts.filter(({ isLeft, machine }) => isLeft && machine.etcd !== undefined);
  const onOld = running.filter(({ machine }) => machine.etcd?.data === 'old');
  const onNew = running.filter(({ machine }) => machine.etcd?.data === 'new');
  if (onOld.length === 0 || onNew.length === 0) return undefined;
  const names = (some: readonly SimulatedHost[]): string => some.map(({ name }) => name).join(', ');
  const accepted = hosts.some(({ decided }) => decided.acceptance.has('accepted'));
  return `${accepted ? 'I9' : 'I4'}: ${names(onOld)} runs old data while ${names(onNew)} runs restored data`;
}

/** Kubernetes must not write to data that can still be rolled back. */
function earlyApiServer({ hosts }: RestoreWorld): string | undefined {
  const early = hosts.find(
    ({ isLeft, machine, decided }) =>
      isLeft &&
      machine.etcd?.data === 'new' &&
      machine.pods?.runsControlPlane === true &&
      !decided.acceptance.has('accepted'),
  );
  return early && `I11: the API server of ${early.name} runs on restored data before its acceptance`;
}

/** Checks the invariants that hold after the operation has ended and all hosts are reachable. */
export function breachAtEnd({ hosts }: RestoreWorld): string | undefined {
  const left = hosts.filter(({ isLeft }) => isLeft);
  const ends = new Set(left.flatMap(({ agent }) => agent?.participant?.state.phase ?? []));
  if (ends.size > 1) return `I2: the hosts ended differently: ${[...ends].join(', ')}`;
  const [end] = ends;
  if (end !== undefined && !isClosed(end)) return `I2: the hosts ended ${end}`;
  const untouched = left.find(({ agent }) => end === 'finished' && agent?.participant === undefined);
  if (untouched !== undefined) return `I2: ${untouched.name} did not take part in the finished operation`;
  const sums = new Set(end === 'finished' ? left.map(({ machine }) => machine.built?.sha256) : []);
  if (sums.size > 1) return `I1: the members were restored from different files: ${[...sums].join(', ')}`;
  for (const host of left) {
    const breach = wrongEndState(host, end);
    if (breach !== undefined) return `I2: ${host.name} ended ${end ?? 'untouched'} with ${breach}`;
  }
  return controlPlaneBreach(left, end);
}

function controlPlaneBreach(left: readonly SimulatedHost[], end: string | undefined): string | undefined {
  const parked = left.find(
    ({ machine: { pods } }) => pods !== undefined && (pods.hasParkedManifests || !pods.runsControlPlane),
  );
  return (
    parked &&
    `I12: ${parked.name} ended ${end ?? 'untouched'} with a parked manifest or without its control plane`
  );
}

function wrongEndState({ machine, agent }: SimulatedHost, end: string | undefined): string | undefined {
  if (machine.isHeld) return 'the hold in place';
  return end === 'finished' ? notRestored(machine, agent !== undefined) : notUnchanged(machine);
}

function notRestored({ data, etcd }: SimulatedMachine, hasAgent: boolean): string | undefined {
  if (!hasAgent) return 'its agent down';
  if (data !== 'new') return `${data} data`;
  return etcd === undefined ? 'etcd down' : undefined;
}

function notUnchanged({ data, etcd, pods, options: { found } }: SimulatedMachine): string | undefined {
  if (data !== (found === 'absent' ? 'nothing' : 'old')) return `${data} data`;
  if (found === 'running') return etcd === undefined ? 'etcd down' : undefined;
  // A kubelet starts every etcd that has data.
  return etcd !== undefined && found !== 'restarting' && pods === undefined ? 'etcd running' : undefined;
}
