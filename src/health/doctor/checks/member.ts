import type { MemberQuorum } from '../../../formats/cluster/running-member.ts';
import type { EtcdState } from '../../../host/supervisor/supervisor.ts';
import { snapshotAheadText, type SnapshotAhead } from '../../advice/actions/find-snapshot-ahead.ts';
import { HINTS, STATUS_COMMAND } from '../../advice/commands/commands.ts';
import type { StoppedEtcd } from '../../advice/stopped-etcd/explain-stopped-etcd.ts';
import { fail, ok, skipped, warn, type Check } from './check.ts';

/** The status of the member, as read from `etcd.endpoint`. */
export interface ExaminedMember {
  /** Why the status request failed. */
  readonly problem?: string;
  readonly hint?: string;
  readonly version?: string;
  /** The name of the member at the endpoint, from the cluster's member list. */
  readonly name?: string;
  /** Its peer URLs in that list. */
  readonly peerUrls?: readonly string[];
  readonly revision?: number;
  readonly dbSizeBytes?: number;
  readonly isLearner?: boolean;
  /** Whether the member takes part in a working quorum. */
  readonly quorum?: MemberQuorum;
  /** Why the member has no quorum, or why that is unknown. */
  readonly quorumProblem?: string;
  /** A snapshot with more data than the cluster. */
  readonly snapshotAhead?: SnapshotAhead | undefined;
  /** The errors in etcd's status response: alarms, no leader. */
  readonly errors: readonly string[];
}

/** @param name - The systemd unit, or `etcd`. */
export function runningProcess({ pid }: EtcdState, name: string): Check {
  return ok('etcd.process', `${name} is running${pid === undefined ? '' : `, process ${pid}`}`);
}

const SITUATIONS = {
  'without quorum': 'If the cluster has no quorum',
  'for a new cluster': 'Only if this is a new cluster',
} as const;

/** Reports an etcd that is not running, with the cause and the next command. */
export function stoppedProcess(state: EtcdState['state'], stopped: StoppedEtcd): Check {
  const { cause, command, otherwise, isWiped = false } = stopped;
  const other =
    otherwise === undefined ? '' : ` ${SITUATIONS[otherwise.when]}, run \`${otherwise.command}\` instead.`;
  const hint = `Run \`${command}\`.${other}`;
  return state === 'starting' && !isWiped
    ? warn('etcd.process', cause, hint)
    : fail('etcd.process', cause, hint);
}

/** Checks that `etcd.endpoint` is the member of this host, and that the member works. */
export function checkMember(facts: ExaminedMember, memberName: string, endpoint: string): Check {
  const id = 'etcd.member';
  if (facts.problem !== undefined) {
    return fail(
      id,
      `etcd does not respond: ${facts.problem}`,
      `${facts.hint ?? 'Check that `etcd.endpoint` is a client URL of etcd on this host.'} ${HINTS.waitsForPeers}`,
    );
  }
  if (facts.name !== undefined && facts.name !== memberName) {
    return fail(
      id,
      `${endpoint} is served by member ${facts.name}, expected ${memberName}`,
      'Set `etcd.endpoint` to the member of this host, not to another member or a load balancer.',
    );
  }
  const found = `${memberName} at ${endpoint}: etcd ${facts.version ?? 'of unknown version'}, revision ${facts.revision ?? 'unknown'}`;
  const lost = checkQuorum(facts, found);
  if (lost !== undefined) return lost;
  return checkWorkingMember(facts, found);
}

/** Checks a member with quorum. */
function checkWorkingMember(facts: ExaminedMember, found: string): Check {
  const id = 'etcd.member';
  if (facts.snapshotAhead !== undefined) {
    return fail(
      id,
      `${snapshotAheadText(facts.snapshotAhead, facts.revision ?? 0)} (${found})`,
      `Stop all clients that write to etcd. Then run \`${STATUS_COMMAND}\`.`,
    );
  }
  if (facts.errors.length > 0) {
    return warn(
      id,
      `etcd reports ${facts.errors.join('; ')} (${found})`,
      'The check `etcd.alarms` shows the repair. A restore does not clear an alarm.',
    );
  }
  if (facts.isLearner === true) {
    return warn(
      id,
      `the member is a learner (${found})`,
      'Unless it is a standby, promote it: run `etcdctl member promote` on a voting member.',
    );
  }
  return ok(id, found);
}

/** Returns a failed check without a proven quorum. A learner cannot tell. */
function checkQuorum({ quorum, quorumProblem: problem }: ExaminedMember, found: string): Check | undefined {
  if (problem === undefined) return undefined;
  return quorum === 'no'
    ? fail('etcd.member', `the cluster has no quorum: ${problem} (${found})`, HINTS.noQuorum)
    : fail(
        'etcd.member',
        `it is unknown whether the cluster has quorum: ${problem} (${found})`,
        'Check `etcd.auth` and `etcd.tls`, and whether the other members respond.',
      );
}

/**
 * The result of `etcd.member` while etcd is stopped. `etcd.process` reports the problem itself.
 *
 * @param identity - From the member's WAL, if it has one.
 */
export function memberIsDown(identity?: { readonly memberId: string; readonly clusterId: string }): Check {
  const found = 'etcd is not running';
  if (identity === undefined) return skipped('etcd.member', found);
  const { memberId, clusterId } = identity;
  return skipped('etcd.member', `${found}. Its WAL belongs to member ${memberId} of cluster ${clusterId}`);
}
