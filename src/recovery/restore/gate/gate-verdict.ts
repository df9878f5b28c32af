import { majorityOf } from '../../../base/majority.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { GateFacts } from '../../../formats/recovery/messages.ts';
import type { OperationDecision } from '../../../formats/recovery/plan.ts';
import {
  expectedRevision,
  firstRevision,
  expectedPeerUrls,
  memberHosts,
} from '../operation/expected-cluster.ts';
import { expectedIdentity } from '../operation/expected-identity.ts';

/** The result of one evaluation of the acceptance gate. */
export type GateVerdict =
  | {
      readonly type: 'passed';
      readonly clusterId: string;
      readonly revision: number;
      readonly hash: number;
      readonly keyCount?: number;
    }
  /** All members meet the conditions. Next, compare their contents at this revision. */
  | { readonly type: 'compare'; readonly revision: number }
  | { readonly type: 'failed'; readonly failure: Failure }
  /** `waitingFor` lists the unmet conditions. Unreachable hosts never cause a rollback. */
  | { readonly type: 'waiting'; readonly waitingFor: readonly string[]; readonly unreachable: boolean };

/**
 * Checks the restored cluster with the facts that etcd reports on every host. Returns `failed` only
 * for mismatches that retrying cannot fix. The caller limits the time for `waiting`.
 *
 * @param facts - By agent. `undefined` if the host is unreachable.
 * @param without - Hosts that the operator excluded. They are not checked.
 */
export function evaluateGate(
  plan: OperationDecision,
  facts: ReadonlyMap<string, GateFacts | undefined>,
  without: readonly string[] = [],
): GateVerdict {
  const waitingFor: string[] = [];
  let unreachable = false;
  const asked = memberHosts(plan).filter((host) => !without.includes(host.agent));
  if (asked.length === 0)
    return { type: 'waiting', waitingFor: ['no host with a new member is left'], unreachable: true };
  for (const { agent } of asked) {
    const seen = facts.get(agent);
    if (seen === undefined) {
      unreachable = true;
      waitingFor.push(`${agent}: the agent is unreachable`);
      continue;
    }
    const failure = findMismatch(plan, seen);
    if (failure !== undefined)
      return { type: 'failed', failure: { code: 'RESTORE_STEP_FAILED', message: `${agent}: ${failure}` } };
    const missing = findUnmetCondition(plan, seen);
    if (missing !== undefined) waitingFor.push(`${agent}: ${missing}`);
  }
  if (waitingFor.length > 0) return { type: 'waiting', waitingFor, unreachable };
  return compareContents(
    plan,
    [...facts.values()].filter((seen) => seen !== undefined),
  );
}

/** Returns a mismatch that retrying cannot fix, if there is one. */
function findMismatch(plan: OperationDecision, seen: GateFacts): string | undefined {
  const expected = expectedIdentity(plan);
  const memberId = expected.memberIds.get(seen.agent);
  if (seen.process === 'stopped' || seen.process === 'failed') {
    return `etcd is ${seen.process}${seen.processDetail === undefined ? '' : `: ${seen.processDetail}`}`;
  }
  if (seen.clusterId !== undefined && seen.clusterId !== expected.clusterId) {
    return `etcd serves cluster ${seen.clusterId}, expected ${expected.clusterId}`;
  }
  if (seen.memberId !== undefined && seen.memberId !== memberId) {
    return `etcd is member ${seen.memberId}, expected ${memberId ?? 'none'}`;
  }
  const revision = firstRevision(plan, seen.agent);
  if (seen.revision !== undefined && seen.revision < revision) {
    return `etcd is at revision ${seen.revision}, expected at least ${revision}`;
  }
  return findMemberMismatch(plan, seen) ?? findKeyCountMismatch(plan, seen);
}

function findMemberMismatch(plan: OperationDecision, { members }: GateFacts): string | undefined {
  if (members === undefined) return undefined;
  const wanted = expectedPeerUrls(plan)
    .map((urls) => [...urls].sort().join(','))
    .sort();
  const found = members.map((member) => [...member.peerUrls].sort().join(',')).sort();
  if (wanted.join(' ') === found.join(' ')) return undefined;
  return `the member list is ${found.join(' ')}, expected ${wanted.join(' ')}`;
}

function findKeyCountMismatch(plan: OperationDecision, { keyCount }: GateFacts): string | undefined {
  const wanted = 'undoes' in plan ? undefined : plan.snapshot.keyCount;
  if (keyCount === undefined || wanted === undefined || keyCount === wanted) return undefined;
  return `etcd has ${keyCount} keys at revision ${expectedRevision(plan)}, expected ${wanted} as in the snapshot`;
}

/** Returns the first condition that the host does not meet yet. */
function findUnmetCondition(plan: OperationDecision, seen: GateFacts): string | undefined {
  const revision = expectedRevision(plan);
  const isBehind = (seen.revision ?? 0) < revision;
  return (
    findFailedCheck(plan.alarms, seen) ??
    (isBehind ? `catching up, at revision ${seen.revision ?? 0} of ${revision}` : undefined)
  );
}

type Alarms = OperationDecision['alarms'];

/** Returns the first check of `probeMember` that a member has not passed. */
export function findFailedCheck(planned: Alarms, seen: GateFacts): string | undefined {
  if (seen.process === 'starting') return 'etcd is starting';
  if (seen.problem !== undefined) return seen.problem.message;
  if (seen.leaderId === undefined) return 'no leader yet';
  if (seen.linearizableRead !== true) return 'no successful linearizable read yet';
  if (seen.write !== true) return 'no successful write yet';
  const isExpected = seen.alarms?.every((alarm) => mayStay(planned, alarm)) === true;
  return isExpected ? undefined : 'the alarms do not match the plan yet';
}

/** A new NOSPACE says nothing against the data. The operator can free space, and a rollback cannot. */
function mayStay(planned: Alarms, found: Alarms['carried'][number]): boolean {
  return isCarried(planned, found) ? planned.action === 'tolerate' : found.alarm === 'NOSPACE';
}

/** Reports whether an alarm comes from the restored data. */
export function isCarried({ carried }: Alarms, found: Alarms['carried'][number]): boolean {
  return carried.some(({ memberId, alarm }) => memberId === found.memberId && alarm === found.alarm);
}

function compareContents(plan: OperationDecision, facts: readonly GateFacts[]): GateVerdict {
  const leaders = new Set(facts.map(({ leaderId }) => leaderId));
  if (leaders.size > 1)
    return { type: 'waiting', waitingFor: ['the members report different leaders'], unreachable: false };
  const revision = Math.max(...facts.map((seen) => seen.revision ?? 0));
  const [first] = facts;
  const hashes = facts.map(({ hashKv }) => hashKv);
  const at = first?.hashKv?.revision;
  if (at === undefined || hashes.some((hash) => hash?.revision !== at)) return { type: 'compare', revision };
  // Each member applies a compaction at its own time, and the hash covers only what is left.
  const compactions = new Set(hashes.flatMap((hash) => hash?.compactRevision ?? []));
  const isUnknown = compactions.size > 0 && hashes.some((hash) => hash?.compactRevision === undefined);
  const isEqual = new Set(hashes.map((hash) => hash?.hash)).size === 1;
  if (compactions.size > 1 || (isUnknown && !isEqual))
    return {
      type: 'waiting',
      waitingFor: ['the members are not compacted to the same revision yet'],
      unreachable: false,
    };
  return compareHashes(plan, facts, at);
}

function compareHashes(plan: OperationDecision, facts: readonly GateFacts[], at: number): GateVerdict {
  const [first] = facts;
  const different = facts.find(({ hashKv }) => hashKv?.hash !== first?.hashKv?.hash);
  if (different !== undefined || first?.hashKv === undefined) {
    const list = facts.map(({ agent, hashKv }) => `${agent} ${hashKv?.hash ?? 'none'}`).join(', ');
    return {
      type: 'failed',
      failure: { code: 'RESTORE_STEP_FAILED', message: `HashKV at revision ${at} differs: ${list}` },
    };
  }
  return {
    type: 'passed',
    clusterId: expectedIdentity(plan).clusterId,
    revision: at,
    hash: first.hashKv.hash,
    ...(first.keyCount === undefined ? {} : { keyCount: first.keyCount }),
  };
}

/**
 * `unknown`: a later request may find out. `hidden`: a later request cannot find out, because the
 * members that may have the writes are down.
 */
type WritesVerdict = 'found' | 'none' | 'unknown' | 'hidden';

/**
 * Reports whether clients have written to the new cluster. A confirmed write is on a majority of
 * the members, so fewer members cannot hide it. A stopped etcd that never served the restored data
 * has no writes.
 *
 * @param hosts - Number of hosts in the new cluster.
 * @param facts - By agent, without the excluded hosts. `undefined` if the host is unreachable.
 * @param served - Hosts where etcd served the restored data.
 */
export function evaluateWrites(
  hosts: number,
  facts: ReadonlyMap<string, GateFacts | undefined>,
  served: ReadonlySet<string>,
): WritesVerdict {
  if ([...facts.values()].some((seen) => seen?.putsFound === true)) return 'found';
  const unclear = [...facts].filter(([agent, seen]) => !isClear(seen, served.has(agent)));
  const excludedCount = hosts - facts.size;
  // If all remaining hosts have no writes, a rollback cannot lose any.
  if (unclear.length === 0 || unclear.length + excludedCount < majorityOf(hosts)) return 'none';
  return unclear.every(([, seen]) => isDown(seen)) ? 'hidden' : 'unknown';
}

/** Whether it is known if this host has client writes. */
function isClear(seen: GateFacts | undefined, hasServed: boolean): boolean {
  return seen?.putsFound !== undefined || (isDown(seen) && !hasServed);
}

function isDown(seen: GateFacts | undefined): boolean {
  return seen?.process === 'stopped' || seen?.process === 'failed';
}
