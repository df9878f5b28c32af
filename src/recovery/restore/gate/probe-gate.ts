import { asAgentError } from '../../../base/agent-error.ts';
import type { Clock } from '../../../base/clock.ts';
import { readTextIfPresent } from '../../../base/files/durable-file.ts';
import { orTimeout } from '../../../base/time-limit.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import { countKeys, hashAt, readMembers, readLinearizably } from '../../../etcd/client/cluster-reads.ts';
import { walDirIn } from '../../../etcd/data-directory/paths.ts';
import type { GateFacts, GateRequest } from '../../../formats/restore-messages.ts';
import { isUndo, type PlanDecision } from '../../../formats/restore-plan.ts';
import { workOf } from '../../../host/procfs/process-work.ts';
import { protectedLayout } from '../layout.ts';
import type { HostContext } from '../steps/host-context.ts';
import { logEndFile } from '../steps/prepare-undo.ts';
import { hasClientWrites } from './client-writes.ts';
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
