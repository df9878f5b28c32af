import { majorityOf } from '../../../base/majority.ts';
import type { BallotDecision, BallotSlot } from '../../../formats/restore-journal.ts';
import { compareEpochs } from '../epochs.ts';
import type { CoordinatorState, CoordinatorTransition } from './coordinator-state.ts';
import { enter, PHASE_OF, unchanged } from './coordinator-transitions.ts';

/**
 * Decides the ballot once a majority of the voters has synced its vote. A released host counts as a
 * vote for every decision: it follows no other coordinator, so every later majority contains a host
 * that did vote.
 */
export function countVotes(state: CoordinatorState): CoordinatorTransition | undefined {
  const { ballot, voters, released } = state;
  if (ballot === undefined) return undefined;
  const { slot, decision } = ballot;
  const voted = voters.filter((agent) => hasVoted(state, agent, slot, decision));
  const counted = voters.filter((agent) => voted.includes(agent) || released.includes(agent));
  const isDecided = voted.length > 0 && counted.length >= majorityOf(voters.length);
  if (!isDecided && !isKnown(state, slot, decision)) return undefined;
  const decided = { ...state, ballot: { slot, decision, decided: true } };
  const record = { type: 'record-decided', slot, decision } as const;
  const forward = decision === 'commit' || decision === 'accepted';
  const move = forward ? enter(decided, PHASE_OF[decision]) : unchanged(decided);
  return { state: move.state, effects: [record, ...move.effects] };
}

/** Whether a host already acts on this decision. Such a host does not vote again. */
function isKnown({ reports }: CoordinatorState, slot: BallotSlot, decision: BallotDecision): boolean {
  return Object.values(reports).some((report) => report.decided[slot] === decision);
}

/**
 * Counts only votes for this epoch. A host that refused from the start counts as a vote for abort:
 * it has nothing to undo.
 */
function hasVoted(
  state: CoordinatorState,
  agent: string,
  slot: BallotSlot,
  decision: BallotDecision,
): boolean {
  const { reports, refused, epoch } = state;
  const vote = reports[agent]?.votes[slot];
  if (vote !== undefined) return vote.decision === decision && compareEpochs(vote.epoch, epoch) === 0;
  return (
    decision === 'abort' &&
    epoch.counter === 1 &&
    reports[agent] === undefined &&
    refused[agent] !== undefined
  );
}
