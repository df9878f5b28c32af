import { asAgentError } from '../../../base/agent-error.ts';
import type { Clock } from '../../../base/clock.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import {
  ALL_KEYS,
  countKeys,
  hashAt,
  readMembers,
  readLinearizably,
} from '../../../etcd/client/cluster-reads.ts';
import type { GateFacts, GateRequest } from '../../../formats/restore-messages.ts';
import type { OperationPlan } from '../../../formats/restore-plan.ts';
import { workOf } from '../../../host/procfs/process-work.ts';
import type { Supervisor } from '../../../host/supervisor/supervisor.ts';

interface GateProbe {
  readonly agent: string;
  readonly plan: OperationPlan;
  readonly supervisor: Supervisor;
  readonly etcd: EtcdClient;
  readonly clock: Clock;
}

/** If the revoke is lost, the lease expires after a minute. */
const LEASE_TTL_SECONDS = 60;
/** An ID that no lease has, because etcd grants random IDs. */
const UNUSED_LEASE = '0000000000000001';

/**
 * Returns the facts about the local etcd that the acceptance gate needs. If a request to etcd
 * fails, returns the error as `problem`, because etcd may still be starting. Writes no key.
 */
export async function probeGate(
  probe: GateProbe,
  request: GateRequest,
  signal: AbortSignal,
): Promise<GateFacts> {
  const { state, detail, pid } = await probe.supervisor.state(signal);
  const seen: GateFacts = {
    agent: probe.agent,
    process: state,
    ...(detail === undefined ? {} : { processDetail: detail.slice(-2000) }),
  };
  if (state === 'running') {
    try {
      await askEtcd(probe, request, seen, signal);
    } catch (error) {
      const { code, message } = asAgentError(error);
      seen.problem = { code, message };
    }
  }
  const work = pid === undefined || seen.clusterId !== undefined ? undefined : await workOf(pid);
  return work === undefined ? seen : { ...seen, work };
}

/**
 * Sends the requests in the order in which a starting etcd can serve them. Each result is in `seen`
 * even if a later request fails.
 */
async function askEtcd(
  probe: GateProbe,
  request: GateRequest,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  const { etcd, plan, clock } = probe;
  const status = await etcd.status(signal);
  seen.clusterId = status.clusterId;
  seen.memberId = status.memberId;
  seen.revision = status.revision;
  // Runs before the requests that need a quorum, to find client writes even without a quorum.
  await findPuts(etcd, request, seen, signal);
  if (status.leaderId === undefined) return;
  seen.leaderId = status.leaderId;
  if (request.disarm) await disarm(probe, signal);
  // This request goes through consensus, so afterwards the leader has committed an entry in its
  // term. A new leader drops linearizable reads that arrive earlier. etcd 3.4 then blocks all other
  // linearizable reads until the request timeout (etcdserver/v3_server.go, linearizableReadLoop).
  seen.alarms = await etcd.alarms(signal);
  await readLinearizably(etcd, signal);
  seen.linearizableRead = true;
  seen.servingSinceMs = clock.now();
  seen.members = (await readMembers(etcd, signal)).members;
  seen.write = await commitsWrites(etcd, plan, signal);
  await addContentFacts(etcd, request, seen, signal);
}

async function addContentFacts(
  etcd: EtcdClient,
  request: GateRequest,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  if (request.hashAtRevision !== undefined) {
    const revision = request.hashAtRevision;
    seen.hashKv = { hash: (await hashAt(etcd, revision, signal)).hash, revision };
  }
  if (request.countAtRevision !== undefined) {
    const count = await countKeys(etcd, request.countAtRevision, signal);
    if (count !== undefined) seen.keyCount = count;
  }
}

async function findPuts(
  etcd: EtcdClient,
  { putsAfterRevision }: GateRequest,
  seen: GateFacts,
  signal: AbortSignal,
): Promise<void> {
  if (putsAfterRevision === undefined) return;
  const query = {
    ...ALL_KEYS,
    minModRevision: putsAfterRevision + 1,
    limit: 1,
    keysOnly: true,
    serializable: true,
  };
  seen.putsFound = (await etcd.range(query, signal)).keyValues.length > 0;
}

async function disarm({ etcd, plan }: GateProbe, signal: AbortSignal): Promise<void> {
  const carried = new Set(plan.decided.alarms.carried.map(({ alarm }) => alarm));
  for (const alarm of await etcd.alarms(signal)) {
    if (carried.has(alarm.alarm)) await etcd.disarmAlarm(alarm, signal);
  }
}

/**
 * Checks that the cluster commits writes, without changing the revision. Grants and revokes a
 * lease, because both go through raft. With a NOSPACE alarm, etcd rejects grants but still commits
 * revokes. In that case, revokes an unknown lease. The error "lease not found" shows that etcd
 * committed the request.
 */
async function commitsWrites(etcd: EtcdClient, plan: OperationPlan, signal: AbortSignal): Promise<boolean> {
  if (plan.decided.alarms.action !== 'tolerate') {
    const { id } = await etcd.grantLease(LEASE_TTL_SECONDS, signal);
    await etcd.revokeLease(id, signal);
    return true;
  }
  try {
    await etcd.revokeLease(UNUSED_LEASE, signal);
  } catch (error) {
    if (!/lease not found/i.test(asAgentError(error).message)) throw error;
  }
  return true;
}
