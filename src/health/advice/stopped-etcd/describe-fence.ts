import { majorityOf } from '../../../base/majority.ts';
import type { MemberIdentity } from '../../../formats/cluster/generation.ts';
import type { MemberQuorum } from '../../../formats/cluster/running-member.ts';
import { LOST_DATA } from '../../../formats/host/supervisor-records.ts';
import type { FenceStatus } from '../../../formats/methods/control.ts';
import type { JoinRecord } from '../../../formats/recovery/membership.ts';
import { commandTexts, type NextCommand } from '../../../formats/status/next-command.ts';
import type { Fence } from '../../../host/supervisor/hold-file.ts';
import { strayText } from '../../assessment/members/find-strays.ts';
import type { HistoryStatus } from '../../history/history-status.ts';
import { PLAN_COMMAND, REJOIN_COMMAND, STATUS_COMMAND } from '../commands/commands.ts';

export function isAboutLostData({ operations }: { readonly operations: readonly string[] }): boolean {
  return operations.includes(LOST_DATA);
}

/** The state of this host at the last check of its data against the restore history. */
export interface FenceView {
  readonly identity?: MemberIdentity;
  readonly status?: HistoryStatus;
  readonly fence?: Fence;
  /** Why the fence could not be placed. */
  readonly problem?: string;
  /** Set if the member is superseded and runs, but its cluster has or may have quorum. */
  readonly quorum?: Exclude<MemberQuorum, 'no'>;
  /** Set if the member would be superseded, but no majority of the hosts confirms the restore. */
  readonly isOnlyReported?: true;
  /** See `find-strays.ts`. */
  readonly isStray?: boolean;
}

/** Whether enough hosts confirm a restore to fence a member. One host alone must not stop etcd elsewhere. */
export function isRestoreConfirmed(confirmations: number, peerCount: number): boolean {
  return confirmations >= majorityOf(peerCount + 1);
}

/** The fence status for `lifeboat status`. `undefined` if the member is current. */
export function fenceStatusOf(view: FenceView, join?: JoinRecord): FenceStatus | undefined {
  const { identity, status, fence, problem, quorum } = view;
  if (join !== undefined) return joiningStatus(join, identity);
  if (hasLostData(view)) return lostDataStatus(view);
  if (status?.kind === 'fork') {
    const operations = status.generations.map(({ operation }) => operation);
    const next = commandTexts([{ name: 'status', note: 'on every host, to choose the right restore' }]);
    return { state: 'fork', ...identity, operations, next };
  }
  if (status?.kind === 'superseded' && quorum !== undefined) return rivalStatus(view, status, quorum);
  return fence === undefined && problem === undefined ? unfencedStatus(view) : fencedStatus(view);
}

function hasLostData({ fence, isStray = false }: FenceView): boolean {
  return fence === undefined ? isStray : fence.by === LOST_DATA;
}

/** Only the other hosts can tell whether a rejoin or a restore is the next step. */
function lostDataStatus({ identity, fence, isStray = false }: FenceView): FenceStatus {
  return {
    ...(fence === undefined ? { state: 'rival' } : { state: 'superseded', since: fence.since }),
    ...identity,
    operations: [LOST_DATA],
    ...(isStray ? { problem: strayText('this host') } : {}),
    next: commandTexts([
      {
        name: 'status',
        options: { '--all': true },
        note: 'asks the other hosts, and shows how to get the data back',
      },
      {
        name: 'member start',
        options: { '--new-cluster': true },
        note: 'only if you set up a new cluster here on purpose',
      },
    ]),
  };
}

function fencedStatus(view: FenceView): FenceStatus {
  const { identity, status, fence, problem } = view;
  return {
    state: 'superseded',
    ...identity,
    operations: operationsOf(view),
    ...(fence === undefined ? {} : { since: fence.since }),
    ...(status?.kind === 'superseded' ? { newClusterId: status.newest.clusterId } : {}),
    ...(problem === undefined ? {} : { problem }),
    next: [REJOIN_COMMAND],
  };
}

/** A single host may report anything, so the operator decides. */
function unfencedStatus({ identity, status, isOnlyReported }: FenceView): FenceStatus | undefined {
  if (status?.kind !== 'superseded' || isOnlyReported !== true) return undefined;
  const { by, newest } = status;
  return {
    state: 'reported',
    ...identity,
    operations: [by.operation],
    newClusterId: newest.clusterId,
    next: commandTexts([
      { name: 'member rejoin', note: 'if this restore took place' },
      { name: 'member unfence', arg: by.operation, note: 'if it did not; ignores the report' },
    ]),
  };
}

/** The cluster was replaced, but still works. Only the operator can decide which one has the right data. */
function rivalStatus(
  { identity }: FenceView,
  { by, newest }: Extract<HistoryStatus, { kind: 'superseded' }>,
  quorum: 'yes' | 'unknown',
): FenceStatus {
  const undo: NextCommand = {
    name: 'restore undo',
    arg: by.operation,
    note: 'keeps the cluster of this host',
  };
  return {
    state: 'rival',
    ...identity,
    operations: [by.operation],
    newClusterId: newest.clusterId,
    ...(quorum === 'yes' ? {} : { problem: 'it is unknown whether the cluster of this member has quorum' }),
    next: commandTexts([
      {
        name: 'member rejoin',
        note: `keeps cluster ${newest.clusterId}, and sets the data of this host aside`,
      },
      ...(by.operation === newest.operation ? [undo] : []),
    ]),
  };
}

/** An unfinished join takes precedence, because the fence belongs to the join. */
function joiningStatus(
  { plan, startedAt, failure }: JoinRecord,
  identity: FenceView['identity'],
): FenceStatus {
  const problem = failure === undefined ? {} : { problem: `${failure.code}: ${failure.message}` };
  const next = commandTexts([
    { name: 'member rejoin', note: 'follows or continues the join' },
    { name: 'restore release', arg: plan.id, note: 'gives up the join; deletes no data' },
  ]);
  return {
    state: 'rejoining',
    ...identity,
    operations: [plan.id],
    since: startedAt,
    newClusterId: plan.decided.clusterId,
    ...problem,
    next,
  };
}

function operationsOf({ status, fence }: FenceView): string[] {
  if (status?.kind === 'superseded') return [status.by.operation];
  return fence === undefined ? [] : [fence.by];
}

/** The fence status in one sentence, for probes and logs. */
export function fenceText({
  state,
  operations,
  clusterId = 'an unknown cluster',
  newClusterId,
}: FenceStatus): string {
  const which = operations.join(' and ');
  if (isAboutLostData({ operations })) return `this host has lost its data. Next: ${STATUS_COMMAND}`;
  if (state === 'fork')
    return `restores ${which} started from the same cluster. Choose the right one and restore all hosts from its snapshot: ${PLAN_COMMAND}`;
  if (state === 'rejoining') return `the member is rejoining its cluster (${which})`;
  if (state === 'reported')
    return `another host reports that restore ${which} superseded this member, but no majority confirms it`;
  if (state === 'rival')
    return `restore ${which} replaced cluster ${clusterId} by ${newClusterId ?? 'another one'}, but etcd still serves it. Decide which one to keep: lifeboat status`;
  const instead = newClusterId === undefined ? '' : ` by cluster ${newClusterId}`;
  return `the member is fenced: restore ${which} superseded its cluster ${clusterId}${instead}. Next: ${REJOIN_COMMAND}`;
}
