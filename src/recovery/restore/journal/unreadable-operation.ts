import { AgentError } from '../../../base/errors/agent-error.ts';
import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import { commandTexts } from '../../../formats/status/next-command.ts';
import { releaseCommand } from '../../../health/advice/commands/commands-after-restore.ts';
import { sourceOf } from '../report/operation-source.ts';

type Opening = Pick<Extract<JournalEntry, { type: 'opened' }>, 'at' | 'plan'>;

/**
 * An operation that the agent cannot continue. Its journal is unreadable, or its plan does not
 * match the configuration of this host. The hold stays, and no other operation can start until the
 * operator has fixed the problem.
 */
export class UnreadableOperation {
  readonly id: string;
  readonly error: AgentError;
  readonly #opening: Opening | undefined;

  constructor(id: string, path: string, cause: AgentError, opening: Opening | undefined) {
    this.id = id;
    this.#opening = opening;
    const message = cause.message.includes(path) ? cause.message : `${path}: ${cause.message}`;
    this.error = new AgentError(cause.code, message, { cause, details: { path, operation: id } });
  }

  view(self: string): OperationView {
    const { code, message } = this.error;
    const failure = { code, message };
    return {
      operation: this.id,
      role: 'participant',
      phase: 'stuck',
      startedAt: this.#opening?.at ?? plannedAt(this.id),
      failure,
      ...planFacts(this.#opening),
      hosts: [{ agent: self, reachable: true, failure }],
      gate: [],
      next: this.#next(),
    };
  }

  /** The plan, if the first line of the journal can be read. */
  get plan(): OperationPlan | undefined {
    return this.#opening?.plan;
  }

  #next(): string[] {
    return commandTexts([
      this.error.code === 'PLAN_MISMATCH'
        ? { name: 'config check' }
        : { name: 'restore status', note: 'on the other hosts, to see how the operation ended' },
      releaseCommand(this.id),
    ]);
  }
}

function planFacts(opening: Opening | undefined): Partial<OperationView> {
  if (opening === undefined) return {};
  const { decided, hash } = opening.plan;
  return { coordinator: decided.coordinator, planHash: hash, ...sourceOf(decided) };
}

/** Returns the time of the plan. An operation ID starts with it: `20261123T143000Z`. */
function plannedAt(id: string): string {
  return id.slice(0, 16).replace(/^(....)(..)(..)T(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6.000Z');
}
