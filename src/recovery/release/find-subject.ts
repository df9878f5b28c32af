import { AgentError } from '../../base/agent-error.ts';
import type { HostRelease } from '../../formats/host-release.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import type { KnownOutcome } from '../../formats/restore-messages.ts';
import type { OperationPlan } from '../../formats/restore-plan.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { JoinRunner } from '../rejoin/join-runner.ts';
import type { Operations } from '../restore/operations.ts';
import type { ReleaseSubject } from './decide-release.ts';

export interface FoundSubject extends ReleaseSubject {
  /** Of a restore or an undo, if its journal can be read. */
  readonly plan: OperationPlan | undefined;
  /** Data that an earlier release found. */
  readonly left?: HostRelease['left'];
  /** Of a restore or an undo. */
  readonly view?: OperationView;
  /** What other hosts may still ask for. */
  readonly outcome?: KnownOutcome;
}

/** Where the reason for a hold or a fence can be found. */
export interface Searched {
  readonly agent: string;
  readonly operations: Pick<Operations, 'known' | 'views' | 'outcomeOf'>;
  readonly joins: Pick<JoinRunner, 'unfinished'>;
  readonly supervisor: Pick<Supervisor, 'heldBy' | 'fencedBy'>;
}

const FOUND = { running: 'ran', restarting: 'ran', stopped: 'stopped', absent: 'had no data' } as const;

/**
 * Finds what to release this host from. Without an ID: the restore that has not ended, else the
 * rejoin that has not ended, else the hold.
 *
 * @throws {AgentError} `OPERATION_UNKNOWN`; `OPERATION_ENDED`.
 */
export async function findSubject(host: Searched, id: string | undefined): Promise<FoundSubject> {
  const { operations, supervisor, agent } = host;
  const heldBy = await supervisor.heldBy();
  const rejoin = host.joins.unfinished?.plan.id ?? (await fencingRejoin(host));
  const wanted = id ?? operations.known.unsettled ?? rejoin ?? heldBy;
  if (wanted === undefined)
    throw new AgentError('OPERATION_UNKNOWN', `no restore, rejoin or hold blocks ${agent}`);
  const view = operations.views().find(({ operation }) => operation === wanted);
  if (view !== undefined) return findRestore(host, view);
  if (wanted === rejoin) return { operation: wanted, kind: 'rejoin', plan: undefined, ...stateOf(host) };
  if (wanted === heldBy) return { operation: wanted, kind: 'hold', plan: undefined };
  throw new AgentError('OPERATION_UNKNOWN', `operation ${wanted} is unknown on ${agent}`);
}

/** A crash can leave the fence of a rejoin that has ended. */
async function fencingRejoin({ supervisor }: Searched): Promise<string | undefined> {
  const by = (await supervisor.fencedBy())?.by;
  return by !== undefined && /^(rejoin|replace)-/.test(by) ? by : undefined;
}

/** The rejoin stopped etcd, unless etcd was stopped before. */
function stateOf({ joins }: Searched): Pick<ReleaseSubject, 'found' | 'phase' | 'failure'> {
  const begun = joins.unfinished;
  if (begun === undefined) return {};
  const { plan, failure, started } = begun;
  const isStopped = plan.decided.etcdIs === 'stopped';
  return {
    found: plan.setAside.length === 0 ? 'had no data' : isStopped ? 'stopped' : 'ran',
    ...(started === undefined ? {} : { phase: started }),
    ...(failure === undefined ? {} : { failure }),
  };
}

function findRestore({ operations, agent }: Searched, view: OperationView): FoundSubject {
  const { known } = operations;
  const { operation, phase } = view;
  const local = known.find(operation);
  if (local?.isSettled === true)
    throw new AgentError('OPERATION_ENDED', `${operation} is ${phase} on ${agent}`);
  const released = known.released(operation)?.record.release;
  return {
    operation,
    kind: 'restore',
    phase,
    ...(view.failure === undefined ? {} : { failure: view.failure }),
    ...planFacts(agent, local ?? known.unreadable(operation)),
    isRepeated: released !== undefined,
    outcome: operations.outcomeOf(operation),
    ...(released === undefined ? {} : { left: released.left }),
    view,
  };
}

function planFacts(
  agent: string,
  operation: { readonly plan: OperationPlan | undefined } | undefined,
): Pick<FoundSubject, 'plan' | 'found'> {
  const plan = operation?.plan;
  const host = plan?.decided.hosts.find((one) => one.agent === agent);
  return { plan, found: host === undefined ? undefined : FOUND[host.found] };
}
