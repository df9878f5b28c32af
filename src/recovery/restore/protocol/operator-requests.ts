import type { OperatorRequest } from '../../../formats/recovery/messages.ts';
import type { CoordinatorState } from './coordinator-state.ts';

/**
 * Whether the coordinator may still abort on its own. After a proposal, other hosts may know a
 * decision.
 */
export function canAbort({ ballot, phase }: CoordinatorState): boolean {
  return ballot === undefined && ['preparing', 'prepared', 'stopping', 'stopped'].includes(phase);
}

/** Returns the reason to refuse an operator's request, or `undefined` if it is allowed. */
export function refusalOf(
  state: CoordinatorState,
  { kind, without }: { readonly kind: OperatorRequest['kind']; readonly without: readonly string[] },
): string | undefined {
  if (state.deposedBy !== undefined) return `this host is no longer the coordinator (${state.deposedBy})`;
  const unknownHost = without.find((agent) => !state.hosts.includes(agent));
  if (unknownHost !== undefined)
    return `${unknownHost} is not part of the operation; its hosts are ${state.hosts.join(', ')}`;
  if (kind === 'abort') return canAbort(state) ? undefined : tooLateToAbort(state);
  return kind === 'rollback' && state.phase === 'rolling-back'
    ? noneGivenUp(state, without)
    : refusalOfChoice(state, kind, without);
}

function refusalOfChoice(
  state: CoordinatorState,
  kind: 'accept' | 'rollback',
  without: readonly string[],
): string | undefined {
  if (!isCommitted(state.ballot)) return notCommitted(state);
  const isLeft = (agent: string): boolean => !state.without.includes(agent) && !without.includes(agent);
  return kind === 'rollback'
    ? noneLeft(state.hosts.filter(isLeft).length)
    : tooFewLeft(state, state.serving.filter(isLeft).length);
}

/**
 * Allows a rollback in progress to continue without more hosts, so that it does not wait for them.
 */
function noneGivenUp(
  { hosts, without: gone }: CoordinatorState,
  without: readonly string[],
): string | undefined {
  if (without.every((agent) => gone.includes(agent))) return 'the rollback is already in progress';
  return noneLeft(hosts.filter((agent) => !gone.includes(agent) && !without.includes(agent)).length);
}

function noneLeft(left: number): string | undefined {
  return left === 0 ? 'no host would be left' : undefined;
}

function tooFewLeft({ serving, quorum }: CoordinatorState, left: number): string | undefined {
  return left >= quorum
    ? undefined
    : `only ${left} of ${serving.length} hosts would be left, but the new cluster needs at least ${quorum}`;
}

function tooLateToAbort({ phase, ballot }: CoordinatorState): string {
  if (phase === 'taking-over') return 'this host is still taking over the operation';
  if (ballot?.decision === 'abort') return 'the abort is already decided or being voted on';
  const choices = isCommitted(ballot) ? '. Use `restore accept` or `restore rollback`' : '';
  return `too late to abort, the operation is ${phase}${choices}`;
}

/** Whether the commit is decided, and neither acceptance nor rollback is proposed yet. */
function isCommitted(ballot: CoordinatorState['ballot']): boolean {
  return ballot?.slot === 'commit' && ballot.decision === 'commit' && ballot.decided;
}

function notCommitted({ phase, ballot }: CoordinatorState): string {
  if (ballot?.slot === 'acceptance') {
    const outcome = ballot.decision === 'rollback' ? 'rollback' : 'acceptance of the new cluster';
    return `the ${outcome} is already decided or being voted on`;
  }
  return `the operation is ${phase} and has not started the new cluster`;
}
