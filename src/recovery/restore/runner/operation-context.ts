import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { orTimeout } from '../../../base/time/time-limit.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import { memberBuilder } from '../../../etcd/data-directory/member-builder.ts';
import { isUndo, type OperationPlan, type PlanHost } from '../../../formats/recovery/plan.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { probeUrls } from '../gate/probe-urls.ts';
import type { HostIdentity } from '../inspect/inspect-host.ts';
import { generationOf } from '../operation/expected-identity.ts';
import { layoutOf } from '../operation/layout.ts';
import { recheckGuards } from '../planner/recheck-guards.ts';
import type { HostContext } from '../steps/host-context.ts';
import { planSnapshotSource } from '../steps/plan-snapshot-source.ts';
import type { CoordinatorOptions } from './coordinator-runner.ts';
import type { OperationsOptions } from './operations-options.ts';

/**
 * Returns everything that the steps of a plan use on this host.
 *
 * @throws {AgentError} `PLAN_MISMATCH` if the plan does not match the configuration of this host.
 */
export function contextOf(options: OperationsOptions, plan: OperationPlan): HostContext {
  return contextFor(options, plan, plannedHost(plan, options.host));
}

/**
 * Returns the context of an ended operation, or `undefined` if the plan does not include this host.
 * No steps run any more, so the configuration of the host may have changed since.
 */
export function endedContextOf(options: OperationsOptions, plan: OperationPlan): HostContext | undefined {
  const { agent, journalId } = options.host;
  const { hosts } = plan.decided;
  const planned =
    hosts.find((host) => host.agent === agent) ?? hosts.find((host) => host.journalId === journalId);
  return planned === undefined ? undefined : contextFor(options, plan, planned);
}

function plannedHost(plan: OperationPlan, host: HostIdentity): PlanHost {
  const planned = plan.decided.hosts.find(({ agent }) => agent === host.agent);
  if (planned === undefined) {
    const agents = plan.decided.hosts.map(({ agent }) => agent).join(', ');
    throw new AgentError('PLAN_MISMATCH', `the plan is for ${agents}, but this host is ${host.agent}`);
  }
  const [planning, now] = [identityOf(planned), identityOf(host)];
  const different = Object.keys(now).filter((name) => planning[name] !== now[name]);
  if (different.length === 0) return planned;
  const differences = different.map(
    (name) => `${name} is ${now[name] ?? 'not set'}, the plan has ${planning[name] ?? 'not set'}`,
  );
  throw new AgentError(
    'PLAN_MISMATCH',
    `the plan does not match the configuration of ${host.agent}: ${differences.join('; ')}`,
  );
}

/** Returns the settings that must not change during an operation. */
function identityOf(
  host: Pick<PlanHost, 'journalId' | 'memberName' | 'dataDir' | 'walDir'> & {
    readonly peerUrls: readonly string[];
  },
): Readonly<Record<string, string | undefined>> {
  const { journalId, memberName, dataDir, walDir, peerUrls } = host;
  return { journalId, memberName, dataDir, walDir, peerUrls: [...peerUrls].sort().join(',') };
}

function contextFor(options: OperationsOptions, plan: OperationPlan, planned: PlanHost): HostContext {
  const { host, supervisor, etcd, catalog, verifier, settings, call, download, clock, log, history } =
    options;
  const { decided } = plan;
  const otherPeerUrls = decided.hosts
    .filter(({ agent }) => agent !== planned.agent)
    .flatMap(({ peerUrls }) => peerUrls);
  const common = {
    layout: layoutOf(planned, decided),
    supervisor,
    waitForPeersToStop: (signal: AbortSignal) => waitForPeersToStop({ etcd, otherPeerUrls, clock }, signal),
    isControlPlaneStopped: (agent: string, signal: AbortSignal) =>
      isControlPlaneStopped(call, { agent, operation: decided.operation }, signal),
    verifier,
    settings,
    clock,
    log: log.with({ operation: decided.operation }),
  };
  if (isUndo(plan)) {
    const { undoes, operation } = plan.decided;
    const recordGeneration = (): Promise<void> => history.revoke(undoes, operation);
    return { ...common, plan, host: hostIn(plan, planned), recordGeneration };
  }
  return {
    ...common,
    plan,
    host: hostIn(plan, planned),
    snapshot: planSnapshotSource({
      plan,
      self: host.agent,
      catalog,
      call,
      download,
      threadProgram: options.threadProgram,
      stagingPath: common.layout.stagedSnapshot,
    }),
    buildMember: memberBuilder(options.threadProgram),
    ...(options.testRestoreOf === undefined ? {} : { testRestore: options.testRestoreOf(plan.decided) }),
    recordGeneration: () => history.add(generationOf(plan, new Date(clock.now()).toISOString())),
  };
}

function hostIn<H extends PlanHost>(
  { decided }: { readonly decided: { readonly hosts: readonly H[] } },
  { agent }: PlanHost,
): H {
  const host = decided.hosts.find((each) => each.agent === agent);
  if (host === undefined) throw new AgentError('PLAN_MISMATCH', `the plan has no host ${agent}`);
  return host;
}

interface Coordination {
  readonly requestedBy: string;
  readonly onChange: () => void;
}

/** Returns what the coordinator of an operation uses on this host. */
export function coordinatorOptions(
  { call, clock, history, log, settings }: OperationsOptions,
  operation: { readonly plan: OperationPlan; readonly append: CoordinatorOptions['append'] },
  { requestedBy, onChange }: Coordination,
): CoordinatorOptions {
  const { plan } = operation;
  return {
    plan,
    requestedBy,
    call,
    append: (entries) => operation.append(entries),
    checkGuards: (stage, signal) =>
      recheckGuards({ call, rejected: history.record.rejected ?? [] }, plan, stage, signal),
    gateTimeoutMs: settings.gateTimeoutMs,
    clock,
    log,
    onChange,
  };
}

const CONTROL_PLANE_TIMEOUT_MS = 10_000;

async function isControlPlaneStopped(
  call: CallAgent,
  { agent, operation }: { readonly agent: string; readonly operation: string },
  signal: AbortSignal,
): Promise<boolean> {
  try {
    const options = { timeoutMs: CONTROL_PLANE_TIMEOUT_MS, signal };
    return (await call(agent, 'restore.control-plane', { operation }, options)).isStopped;
  } catch (error) {
    signal.throwIfAborted();
    // An agent without this method controls no static pods.
    return ['PEER_OUTDATED', 'METHOD_UNKNOWN'].includes(asAgentError(error).code);
  }
}

interface StoppingMember {
  readonly etcd: Pick<EtcdClient, 'status'>;
  /** Peer URLs of the other participants. Their etcds stop at the same time. */
  readonly otherPeerUrls: readonly string[];
  readonly clock: Clock;
}

/**
 * A member that does not report its leader within this time stops at once. The time is long enough for a busy leader.
 * It is shorter than `MAX_WAIT_MS`, so that a busy follower stops before the leader.
 */
const STATUS_TIMEOUT_MS = 2000;
/** Shorter than the leadership transfer that the wait avoids. */
const MAX_WAIT_MS = 3000;
const PROBE_INTERVAL_MS = 50;

/**
 * Resolves when the local etcd may stop. A follower may stop at once. The leader waits until the
 * other members have stopped, for 3 s at most.
 *
 * When the leader is asked to stop, it first transfers the leadership. It waits for the new leader
 * as long as for a request (5 s and two election timeouts). If all members stop at the same time,
 * there is no new leader, and the whole wait is downtime. A leader without reachable peers stops at
 * once (etcd-io/etcd: server/etcdserver/server.go, TryTransferLeadershipOnShutdown).
 */
export async function waitForPeersToStop(
  { etcd, otherPeerUrls, clock }: StoppingMember,
  signal: AbortSignal,
): Promise<void> {
  if (otherPeerUrls.length === 0 || !(await leads(etcd, signal))) return;
  const deadlineMs = clock.now() + MAX_WAIT_MS;
  while (clock.now() < deadlineMs) {
    // Each probe gets a new signal, because sockets stay registered on the signal they were given.
    const open = await probeUrls(otherPeerUrls, AbortSignal.any([signal]));
    if (open.length === 0) return;
    await clock.sleep(PROBE_INTERVAL_MS, signal);
  }
}

async function leads(etcd: StoppingMember['etcd'], signal: AbortSignal): Promise<boolean> {
  try {
    const status = await etcd.status(orTimeout(signal, STATUS_TIMEOUT_MS));
    return status.leaderId === status.memberId;
  } catch {
    signal.throwIfAborted();
    return false;
  }
}
