import type { Epoch, JournalEntry, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import type { CoordinatorEffect } from '../protocol/coordinator-state.ts';
import type { ParticipantEffect } from '../protocol/participant.ts';

/** The start of an operation on this host. */
export interface Opening {
  readonly plan: OperationPlan;
  readonly epoch: Epoch;
  readonly requestedBy: string;
  /** `late`: this host learned about the operation only after another host had taken it over. */
  readonly as: 'coordinator' | 'participant' | 'late';
}

/** Returns the first entries of an operation's journal. `at`: ISO 8601, UTC. */
export function openingEntries(
  { plan, epoch, requestedBy, as }: Opening,
  effects: readonly ParticipantEffect[],
  at: string,
): JournalEntry[] {
  const { operation } = plan.decided;
  return [
    { type: 'opened', at, version: 1, operation, epoch, requestedBy, plan },
    ...(as === 'coordinator' ? [{ type: 'coordinating', at, epoch } as const] : []),
    ...participantEntries(effects, epoch, at),
  ];
}

/** Returns the entries that a participant records before it acts. `at`: ISO 8601, UTC. */
export function participantEntries(
  effects: readonly ParticipantEffect[],
  epoch: Epoch,
  at: string,
): JournalEntry[] {
  return effects.flatMap((effect): JournalEntry[] => {
    switch (effect.type) {
      case 'record-phase':
        return [{ type: 'phase', at, phase: effect.phase }];
      case 'record-failure':
        return [{ type: 'failure', at, failure: effect.failure }];
      case 'record-promised':
        return [{ type: 'promised', at, epoch: effect.epoch }];
      case 'record-vote':
        return [{ type: 'vote', at, slot: effect.slot, decision: effect.decision, epoch }];
      case 'record-decided':
        return [{ type: 'decided', at, slot: effect.slot, decision: effect.decision }];
      case 'interrupt':
      case 'work':
        return [];
    }
  });
}

/** Returns the entries that a coordinator records before it contacts any host. */
export function coordinatorEntries(
  effects: readonly CoordinatorEffect[],
  epoch: Epoch,
  at: string,
): JournalEntry[] {
  return effects.flatMap((effect): JournalEntry[] => {
    switch (effect.type) {
      case 'record-phase': {
        const { type: _, without, ...facts } = effect;
        return [
          { type: 'operation', at, ...facts, ...(without === undefined ? {} : { without: [...without] }) },
        ];
      }
      case 'record-proposed':
        return [{ type: 'proposed', at, slot: effect.slot, decision: effect.decision, epoch }];
      case 'record-decided':
        return [{ type: 'decided', at, slot: effect.slot, decision: effect.decision }];
      case 'check-guards':
      case 'run-gate':
      case 'check-writes':
        return [];
    }
  });
}

/**
 * Returns the name of a journal line. Crash points use it. Examples: `committing/start/done`,
 * `vote/commit=commit`, `decided/commit=commit+phase/committing`. In a line from the coordinator,
 * `decided/…` is alone or followed by `operation/…`.
 */
export function nameOfLine(entries: readonly JournalEntry[], phase: ParticipantPhase): string {
  return entries.map((entry) => nameOfEntry(entry, phase)).join('+');
}

function nameOfEntry(entry: JournalEntry, phase: ParticipantPhase): string {
  switch (entry.type) {
    case 'step':
      return `${phase}/${entry.step}/${entry.outcome}`;
    case 'phase':
    case 'operation':
      return `${entry.type}/${entry.phase}`;
    case 'vote':
    case 'proposed':
    case 'decided':
      return `${entry.type}/${entry.slot}=${entry.decision}`;
    case 'hook':
      return `hook/${entry.after}/${entry.outcome}`;
    case 'opened':
    case 'cause':
    case 'failure':
    case 'promised':
    case 'coordinating':
      return entry.type;
  }
}
