import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { HookName, OperationEnd, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import type { OperationDecision, OperationPlan, PlanHost } from '../../../formats/recovery/plan.ts';
import { expectedRevision } from '../operation/expected-cluster.ts';
import { expectedIdentity } from '../operation/expected-identity.ts';

interface HookCall {
  readonly hook: HookName;
  readonly plan: OperationPlan;
  readonly host: Pick<PlanHost, 'agent' | 'found'>;
  /** Phase of this host. */
  readonly phase: ParticipantPhase;
  readonly after?: OperationEnd;
  readonly cause?: Failure;
  /** Paths of the data that the operation set aside on this host. */
  readonly setAside?: readonly string[];
}

/** Linux limits a variable to 128 KiB. A message that quotes the output of a tool can be longer. */
const MAX_MESSAGE_CHARS = 4000;

/** Returns the environment variables of a hook. All are always set. Unknown values are empty. */
export function hookEnvironment(call: HookCall): Record<string, string> {
  const { hook, plan, host, phase, after = '', cause, setAside = [] } = call;
  const { decided } = plan;
  return {
    LIFEBOAT_HOOK: hook,
    LIFEBOAT_OPERATION: decided.operation,
    LIFEBOAT_PHASE: phase,
    LIFEBOAT_OUTCOME: after,
    ...causeVariables(cause),
    LIFEBOAT_PLAN_HASH: plan.hash,
    LIFEBOAT_AGENT: host.agent,
    LIFEBOAT_COORDINATOR: decided.coordinator,
    LIFEBOAT_FOUND: host.found,
    LIFEBOAT_OLD_CLUSTER_ID: decided.supersedes?.clusterId ?? '',
    LIFEBOAT_CLUSTER_ID: expectedIdentity(decided).clusterId,
    ...sourceVariables(decided),
    LIFEBOAT_REVISION: String(expectedRevision(decided)),
    LIFEBOAT_SET_ASIDE: setAside.join('\n'),
  };
}

/**
 * A restore sets `LIFEBOAT_SNAPSHOT_ID`. An undo sets `LIFEBOAT_UNDOES`. The other variable is
 * empty.
 */
function sourceVariables(decided: OperationDecision): Record<string, string> {
  if ('undoes' in decided) {
    const { operation } = decided.undoes;
    return { LIFEBOAT_SNAPSHOT_ID: '', LIFEBOAT_UNDOES: operation, LIFEBOAT_REVISION_BUMP: '0' };
  }
  const { snapshot, revisions } = decided;
  const bump = revisions?.action === 'bump' ? revisions.by : 0;
  return { LIFEBOAT_SNAPSHOT_ID: snapshot.id, LIFEBOAT_UNDOES: '', LIFEBOAT_REVISION_BUMP: String(bump) };
}

/** Removes NUL characters. With a NUL in its environment, the hook could not start. */
function causeVariables({ code, message }: Failure = { code: '', message: '' }): Record<string, string> {
  return {
    LIFEBOAT_FAILURE_CODE: code,
    LIFEBOAT_FAILURE_MESSAGE: message.replaceAll('\0', '').slice(0, MAX_MESSAGE_CHARS),
  };
}
