import type { PassPoint } from '../../../base/tasks/crash-point.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { HookName, JournalEntry, ParticipantPhase } from '../../../formats/recovery/journal.ts';
import { dueHooks, foldHooks, type HookRecord } from '../hooks/hook-record.ts';
import { nameOfLine } from './journal-entries.ts';
import type { Journal } from './journal.ts';
import type { FoldedJournal } from './replay-journal.ts';

interface ParticipantJournalOptions {
  readonly journal: Journal;
  readonly clock: Clock;
  readonly pass: PassPoint;
  /** The configured commands, by hook. */
  readonly hooks: Readonly<Partial<Record<HookName, unknown>>>;
  /** Called with the new entries after each append. */
  readonly onAppended?: (entries: readonly JournalEntry[]) => void;
}

/**
 * The journal of a participant. Adds due hooks and the cause of a failure to the line of the
 * entries that trigger them.
 */
export class ParticipantJournal {
  readonly #options: ParticipantJournalOptions;
  /** Appends run one after the other, because each line depends on the one before. */
  readonly #turns = new OneAtATime();
  #hooks: readonly HookRecord[];
  #cause: Failure | undefined;
  #recordedCause: string | undefined;

  constructor(options: ParticipantJournalOptions, folded?: Pick<FoldedJournal, 'hooks' | 'cause'>) {
    this.#options = options;
    this.#hooks = folded?.hooks ?? [];
    this.#cause = folded?.cause;
    this.#recordedCause = folded?.cause?.message;
  }

  /** The hooks that ran on this host for the operation, or are due. */
  get hooks(): readonly HookRecord[] {
    return this.#hooks;
  }

  /** Why the operation cannot succeed, as last reported by its coordinator. */
  get cause(): Failure | undefined {
    return this.#cause;
  }

  /** Why the last append failed. `undefined` after a successful append. */
  get problem(): string | undefined {
    return this.#options.journal.problem;
  }

  /**
   * Sets the cause. The next append records it, so that this journal contains the cause even if
   * another host failed.
   */
  setCause(cause: Failure): void {
    this.#cause = cause;
  }

  /**
   * Appends entries. Records the hooks that become due in the same line, so that a crash cannot
   * separate them.
   *
   * @param phaseOf - Returns the phase of this host when the line is written.
   * @throws {AgentError} `JOURNAL_UNWRITABLE`. Nothing counts as recorded then. The next append
   *   includes the due hooks and the cause again.
   */
  async append(entries: readonly JournalEntry[], phaseOf: () => ParticipantPhase): Promise<void> {
    await this.#turns.run(() => this.#append(entries, phaseOf()));
  }

  /** Frees the reserved space after the operation has ended on this host. */
  async trim(): Promise<void> {
    await this.#options.journal.trim();
  }

  async close(): Promise<void> {
    await this.#turns.idle();
    await this.#options.journal.close();
  }

  async #append(entries: readonly JournalEntry[], phase: ParticipantPhase): Promise<void> {
    const { hooks: configured, pass, journal, onAppended } = this.#options;
    const due = dueHooks(entries, { phase, records: this.#hooks, cause: this.#cause, configured });
    const line = [...this.#newCause(), ...entries, ...due];
    const name = nameOfLine([...entries, ...due], phase);
    pass(`before ${name}`);
    await journal.append(line);
    pass(`after ${name}`);
    this.#hooks = line.reduce(foldHooks, this.#hooks);
    for (const entry of line) if (entry.type === 'cause') this.#recordedCause = entry.failure.message;
    onAppended?.(line);
  }

  #newCause(): JournalEntry[] {
    const failure = this.#cause;
    if (failure === undefined || failure.message === this.#recordedCause) return [];
    return [{ type: 'cause', at: new Date(this.#options.clock.now()).toISOString(), failure }];
  }
}
