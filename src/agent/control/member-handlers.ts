import { AgentError } from '../../base/errors/agent-error.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import { strayText } from '../../health/assessment/members/find-strays.ts';
import { hasProcess } from '../../host/supervisor/supervisor.ts';
import { REFILLED_TEXT } from '../../recovery/start-guard/own-log.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type MemberMethod = Extract<keyof ControlHandlers, `member.${string}`>;

type Parts = Pick<
  AgentParts,
  | 'joins'
  | 'supervisor'
  | 'emptyStart'
  | 'startMarks'
  | 'audit'
  | 'history'
  | 'clock'
  | 'fence'
  | 'agentList'
  | 'stray'
  | 'ownLog'
>;

const UNFENCE_TIMEOUT_MS = 60_000;
const POLL_MS = 200;

/** Handles `lifeboat member …`. */
export function memberHandlers(parts: Parts): Pick<ControlHandlers, MemberMethod> {
  const { joins } = parts;
  return {
    'member.start': async (request, { signal }) => await startMember(parts, request, signal),
    'member.unfence': async (request, { signal }) => await unfenceMember(parts, request, signal),
    'member.plan': async ({ replace, stopEtcd = false, enlarge = false }, { signal, onProgress }) => {
      onProgress({ phase: 'collecting facts from all hosts' });
      const input =
        replace === undefined
          ? { kind: 'rejoin' as const, stopEtcd, enlarge }
          : { kind: 'replace' as const, name: replace, stopEtcd };
      const { plan, begun } = await joins.plan(input, signal);
      if (begun === undefined) return { plan };
      const { done, failure } = begun;
      return { plan, done, ...(failure === undefined ? {} : { failure }) };
    },
    'member.join': async (request, { onProgress }) => {
      const { plan, memberId } = await joins.run(request, ({ step, message }) => {
        onProgress({ phase: message === undefined ? step : `${step}: ${message}` });
      });
      const { forget } = plan.decided;
      return {
        ...(forget && (parts.agentList === undefined ? { stillPeers: forget } : { forgotten: forget })),
        id: plan.id,
        clusterId: plan.decided.clusterId,
        ...(memberId === undefined ? {} : { memberId }),
        setAside: plan.setAside,
      };
    },
  };
}

async function startMember(
  parts: Parts,
  { newCluster, requestedBy }: { readonly newCluster: boolean; readonly requestedBy: string },
  signal: AbortSignal,
): Promise<{ readonly pid?: number }> {
  const { supervisor, emptyStart, startMarks, audit } = parts;
  const isFenced = await isFencedForLostData(supervisor);
  const hasData = (await emptyStart.assess()) === undefined;
  if (newCluster) await allowNewCluster(parts, { hasData, requestedBy }, signal);
  const refusal = (await whyDataIsLost(parts, signal)) ?? (await emptyStart.reason());
  if (refusal !== undefined) throw new AgentError('DATA_DIR_MISSING', refusal);
  if (!hasData) await startMarks.permitEmptyStart(true);
  await supervisor.start(signal, { mayFoundCluster: newCluster && !hasData });
  if (isFenced) await supervisor.liftFence(signal);
  if (newCluster) await audit.append({ event: 'member', action: 'new-cluster', stage: 'done', requestedBy });
  const { pid } = await supervisor.state(signal);
  return pid === undefined ? {} : { pid };
}

/** @throws {AgentError} `OPERATION_IN_PROGRESS` for any other hold or fence. */
async function isFencedForLostData(supervisor: Parts['supervisor']): Promise<boolean> {
  const holder = (await supervisor.heldBy()) ?? (await supervisor.fencedBy())?.by;
  if (holder === undefined || holder === LOST_DATA) return holder === LOST_DATA;
  throw new AgentError('OPERATION_IN_PROGRESS', `${holder} keeps etcd stopped`);
}

/** Returns the reason if etcd made the present data by itself, after a loss. */
async function whyDataIsLost({ stray, ownLog }: Parts, signal: AbortSignal): Promise<string | undefined> {
  if (await stray.isStray(signal)) return strayText('this host');
  return (await ownLog?.isRefilled(signal)) === true ? REFILLED_TEXT : undefined;
}

async function allowNewCluster(
  parts: Parts,
  { hasData, requestedBy }: { readonly hasData: boolean; readonly requestedBy: string },
  signal: AbortSignal,
): Promise<void> {
  const { supervisor, emptyStart, stray, ownLog, audit } = parts;
  if (hasData && (await whyDataIsLost(parts, signal)) === undefined)
    throw new AgentError('MEMBER_CURRENT', 'this host has data of etcd, so it needs no new cluster');
  await audit.append({ event: 'member', action: 'new-cluster', stage: 'begun', requestedBy });
  await ownLog?.forget();
  if (hasData) {
    await stray.keep();
    await ownLog?.record(signal);
    return;
  }
  if (ownLog !== undefined && (await ownLog.isBlank())) {
    await supervisor.stop(signal);
    await ownLog.removeIfBlank();
  }
  emptyStart.allowNewCluster();
}

/**
 * Rejects a restore that never took place. The membership check then lifts the fence and starts the
 * etcd that it stopped.
 */
async function unfenceMember(
  { supervisor, history, audit, clock, fence }: Parts,
  { operation, requestedBy }: { readonly operation: string; readonly requestedBy: string },
  signal: AbortSignal,
): Promise<{ readonly operation: string; readonly etcdRuns: boolean }> {
  const isFencing = async (): Promise<boolean> => (await supervisor.fencedBy())?.by === operation;
  const { status } = fence.view;
  if (operation === LOST_DATA)
    throw new AgentError('DATA_DIR_MISSING', 'no restore fences this host: it has lost its data');
  const isReported = status?.kind === 'superseded' && status.by.operation === operation;
  if (!isReported && !(await isFencing()))
    throw new AgentError('OPERATION_UNKNOWN', `${operation} neither fences nor supersedes this member`);
  await history.reject(operation);
  const endMs = clock.now() + UNFENCE_TIMEOUT_MS;
  while (await isFencing()) {
    if (clock.now() > endMs) throw new AgentError('TIMED_OUT', `the fence of ${operation} is still in place`);
    await clock.sleep(POLL_MS, signal);
  }
  await audit.append({ event: 'member', action: 'unfence', stage: 'done', operation, requestedBy });
  return { operation, etcdRuns: hasProcess(await supervisor.state(signal)) };
}
