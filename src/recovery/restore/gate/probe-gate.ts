import { asAgentError } from '../../../base/errors/agent-error.ts';
import { readTextIfPresent } from '../../../base/files/durable-file.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { orTimeout } from '../../../base/time/time-limit.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import { countKeys, hashAt, readMembers, readLinearizably } from '../../../etcd/client/cluster-reads.ts';
import type { MemberStatus } from '../../../etcd/client/grpc-calls/maintenance.ts';
import { walDirIn } from '../../../etcd/data-directory/paths.ts';
import { followWal } from '../../../etcd/wal/read/read-wal.ts';
import type { LogFollower } from '../../../etcd/wal/records/log-summary.ts';
import type { RaftEntry, SnapshotMark } from '../../../etcd/wal/records/record-data.ts';
import { changesAuth, requestTypeOf } from '../../../etcd/wal/requests/write-kind.ts';
import type { GateFacts, GateRequest } from '../../../formats/recovery/messages.ts';
import { isUndo, type PlanDecision } from '../../../formats/recovery/plan.ts';
import { workOf } from '../../../host/procfs/process-work.ts';
import { protectedLayout } from '../operation/layout.ts';
import type { HostContext } from '../steps/host-context.ts';
import { logEndFile } from '../steps/prepare-undo.ts';
import { isCarried } from './gate-verdict.ts';

/** A member that started on restored data. */
export interface ProbedMember {
  readonly etcd: EtcdClient;
  readonly alarms: PlanDecision['alarms'];
  readonly clock: Clock;
}

type Checks = Pick<GateRequest, 'disarm' | 'hashAtRevision' | 'countAtRevision' | 'withinMs'>;

/** If the revoke is lost, the lease expires after a minute. */
const LEASE_TTL_SECONDS = 60;
/** An ID that no lease has, because etcd grants random IDs. */
const UNUSED_LEASE = '0000000000000001';

/**
 * Returns the facts about the local etcd that the acceptance gate needs. If a request to etcd
 * fails, returns the error as `problem`, because etcd may still be starting. Writes no key.
 */
export async function probeGate(
  context: HostContext,
  etcd: EtcdClient,
  request: GateRequest,
  signal: AbortSignal,
): Promise<GateFacts> {
  const { supervisor, host, plan, clock } = context;
  const { state, detail, pid } = await supervisor.state(signal);
  const seen: GateFacts = {
    agent: host.agent,
    process: state,
    ...(detail === undefined ? {} : { processDetail: detail.slice(-2000) }),
  };
  if (state === 'running') {
    const { putsAfterRevision: revision } = request;
    if (revision === undefined)
      await probeMember({ etcd, alarms: plan.decided.alarms, clock }, request, seen, signal);
    else await keepProblem(seen, findWrites(context, { etcd, revision }, seen, signal));
  }
  const work = pid === undefined || hasResponded(seen) ? undefined : await workOf(pid);
  return work === undefined ? seen : { ...seen, work };
}

/** An etcd that refuses the agent has loaded its data, too. */
function hasResponded({ clusterId, problem }: GateFacts): boolean {
  return clusterId !== undefined || problem?.code === 'ETCD_AUTH_FAILED';
}

/** Runs the checks of the gate on a member, and adds their results to `seen`. */
export async function probeMember(
  member: ProbedMember,
  checks: Checks,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  await keepProblem(seen, askEtcd(member, checks, seen, signal));
}

async function keepProblem(seen: GateFacts, asking: Promise<void>): Promise<void> {
  try {
    await asking;
  } catch (error) {
    const { code, message } = asAgentError(error);
    seen.problem = { code, message };
  }
}

/** Asks for the status with the usual timeout, because an etcd that loads its data lets it wait. */
async function askEtcd(
  probe: ProbedMember,
  request: Checks,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  const status = await probe.etcd.status(signal);
  seen.clusterId = status.clusterId;
  seen.memberId = status.memberId;
  seen.revision = status.revision;
  if (status.leaderId === undefined) return;
  seen.leaderId = status.leaderId;
  const { withinMs } = request;
  if (withinMs === undefined) await runChecks(probe, request, seen, signal);
  // On a slow disk, each write can need more than the usual timeout.
  else
    await probe.etcd.withTimeout(withinMs, (etcd) =>
      runChecks({ ...probe, etcd }, request, seen, orTimeout(signal, withinMs)),
    );
}

/**
 * Sends the requests in the order in which a starting etcd can serve them. Each result is in `seen`
 * even if a later request fails.
 */
async function runChecks(
  probe: ProbedMember,
  request: Checks,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  const { etcd, clock } = probe;
  if (request.disarm) await disarm(probe, signal);
  // This request goes through consensus, so afterwards the leader has committed an entry in its
  // term. A new leader drops linearizable reads that arrive earlier. etcd 3.4 then blocks all other
  // linearizable reads until the request timeout (etcdserver/v3_server.go, linearizableReadLoop).
  seen.alarms = await etcd.alarms(signal);
  await readLinearizably(etcd, signal);
  seen.linearizableRead = true;
  seen.servingSinceMs = clock.now();
  seen.members = (await readMembers(etcd, signal)).members;
  seen.write = await commitsWrites(etcd, signal);
  await addContentFacts(etcd, request, seen, signal);
}

async function addContentFacts(
  etcd: EtcdClient,
  request: Checks,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  if (request.hashAtRevision !== undefined) {
    const revision = request.hashAtRevision;
    const { hash, compactRevision } = await hashAt(etcd, revision, signal);
    seen.hashKv = { hash, revision, compactRevision };
  }
  if (request.countAtRevision !== undefined) {
    const count = await countKeys(etcd, request.countAtRevision, signal);
    if (count !== undefined) seen.keyCount = count;
  }
}

/** Needs neither a quorum nor a login. */
async function findWrites(
  { plan, layout }: HostContext,
  { etcd, revision }: { readonly etcd: EtcdClient; readonly revision: number },
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  // A restored log begins with one entry for each member.
  const index = isUndo(plan)
    ? Number((await readTextIfPresent(logEndFile(protectedLayout(layout)))) ?? 0)
    : plan.decided.hosts.length;
  const status = await etcd.status(signal).catch(() => undefined);
  if (status !== undefined) seen.clusterId = status.clusterId;
  const walDir = layout.wal?.dir ?? walDirIn(layout.member);
  seen.putsFound = await hasClientWrites({ walDir, start: { index, revision }, status }, signal);
}

/** Leaves alarms that the new members have raised. */
async function disarm({ etcd, alarms }: ProbedMember, signal: AbortSignal): Promise<void> {
  for (const alarm of await etcd.alarms(signal)) {
    if (isCarried(alarms, alarm)) await etcd.disarmAlarm(alarm, signal);
  }
}

/**
 * Checks that the cluster commits writes, without changing the revision. Grants and revokes a
 * lease, because both go through raft. Above its quota, etcd rejects grants but still commits
 * revokes. In that case, revokes an unknown lease. The error "lease not found" shows that etcd
 * committed the request.
 */
async function commitsWrites(etcd: EtcdClient, signal: AbortSignal): Promise<boolean> {
  const lease = await etcd.grantLease(LEASE_TTL_SECONDS, signal).catch((error: unknown) => {
    if (asAgentError(error).code !== 'ETCD_NO_SPACE') throw error;
  });
  try {
    await etcd.revokeLease(lease?.id ?? UNUSED_LEASE, signal);
  } catch (error) {
    if (!/lease not found/i.test(asAgentError(error).message)) throw error;
  }
  return true;
}

/** Put, deletion and transaction (etcd: api/etcdserverpb/raft_internal.proto, InternalRaftRequest). */
const KEY_CHANGES: readonly number[] = [4, 5, 6];

interface StartedMember {
  readonly walDir: string;
  /** The last raft index and the revision before the operation started etcd. */
  readonly start: { readonly index: number; readonly revision: number };
  /** `undefined` if etcd does not respond. */
  readonly status: Pick<MemberStatus, 'revision' | 'raftAppliedIndex'> | undefined;
}

/**
 * Reports whether clients have changed keys, users or roles on a member since its start. Reads the
 * kinds of the requests in its log. The revision alone does not tell, because expired leases raise it
 * too. A range request misses deletions, and makes etcd load all values.
 *
 * @throws {AgentError} The errors of `followWal`.
 */
export async function hasClientWrites(
  { walDir, start, status }: StartedMember,
  signal: AbortSignal,
): Promise<boolean> {
  const open = (): ClientChanges => new ClientChanges(start.index);
  const { follower } = await followWal(walDir, { afterIndex: start.index, open }, signal);
  const { lastKeyChange, changesAccess } = follower;
  if (changesAccess) return true;
  if (lastKeyChange === undefined) return false;
  // etcd also logs requests that it then refuses, or that change nothing.
  return status === undefined || status.revision > start.revision || status.raftAppliedIndex < lastKeyChange;
}

class ClientChanges implements LogFollower {
  /** The raft index of the last request that can have changed a key. */
  lastKeyChange: number | undefined;
  changesAccess = false;
  readonly #afterIndex: number;
  #lastIndex: number | undefined;

  constructor(afterIndex: number) {
    this.#afterIndex = afterIndex;
  }

  entry({ index, changesMembers, payload }: RaftEntry): void {
    if (index <= this.#afterIndex) return;
    const hasGap = index > (this.#lastIndex ?? this.#afterIndex) + 1;
    this.#lastIndex = index;
    const type = changesMembers ? 0 : (requestTypeOf(payload) ?? 0);
    // Entries that the log no longer has can have been anything.
    if (hasGap || (!changesMembers && changesAuth(payload))) this.changesAccess = true;
    if (KEY_CHANGES.includes(type)) this.lastKeyChange = index;
  }

  discardFrom(): void {
    // A client has tried to write, so the operator decides.
  }

  commit(): void {
    // The cluster can have committed an entry before this member learns of it.
  }

  snapshot({ index }: SnapshotMark): void {
    // A snapshot from the leader takes the place of entries, and no further entry has to follow it.
    if (index > (this.#lastIndex ?? this.#afterIndex)) this.changesAccess = true;
  }
}
