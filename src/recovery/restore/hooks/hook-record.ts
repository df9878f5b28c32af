import type { Failure } from '../../../formats/fields/identifiers.ts';
import type {
  HookName,
  JournalEntry,
  OperationEnd,
  ParticipantPhase,
} from '../../../formats/recovery/journal.ts';
import { isClosed, isEnding } from '../operation/phases.ts';
import { STEP } from '../operation/step-names.ts';

/** The state of one hook, as recorded in the journal. */
export interface HookRecord {
  readonly hook: HookName;
  /**
   * The end of the operation that triggers the hook. Missing for `preStop`, which runs as a step.
   */
  readonly after?: OperationEnd;
  readonly state: 'due' | 'running' | 'done' | 'failed';
  /** Number of starts. */
  readonly tries: number;
  readonly reason?: string;
  /** Why the operation failed. */
  readonly cause?: Failure;
}

export type HookEntry = Extract<JournalEntry, { type: 'hook' }>;

function hookAfter(end: OperationEnd): Exclude<HookName, 'preStop'> {
  return end === 'finished' ? 'postRestore' : 'onFailure';
}

/** Returns a key that is unique among the hooks of one operation. */
export function hookKey({ hook, after }: Pick<HookRecord, 'hook' | 'after'>): string {
  return `${hook} ${after ?? ''}`;
}

/**
 * Whether the agent must still run the hook. `preStop` is never pending, because a step runs it.
 */
export function isPending({ after, state }: HookRecord): boolean {
  return after !== undefined && (state === 'due' || state === 'running');
}

/** Applies a journal entry. New records go to the end. */
export function foldHooks(records: readonly HookRecord[], entry: JournalEntry): readonly HookRecord[] {
  const change = changeIn(entry);
  if (change === undefined) return records;
  const key = hookKey(change.named);
  const before = records.find((record) => hookKey(record) === key);
  const after = changed(before, change);
  return before === undefined
    ? [...records, after]
    : records.map((record) => (record === before ? after : record));
}

interface Change {
  readonly named: Pick<HookRecord, 'hook' | 'after'>;
  readonly outcome: HookEntry['outcome'];
  readonly reason?: string | undefined;
  readonly cause?: Failure | undefined;
}

function changeIn(entry: JournalEntry): Change | undefined {
  if (entry.type === 'step' && entry.step === STEP.preStop) {
    const { outcome, reason } = entry;
    return { named: { hook: 'preStop' }, outcome, reason };
  }
  if (entry.type !== 'hook') return undefined;
  const { after, outcome, reason, cause } = entry;
  return { named: { hook: hookAfter(after), after }, outcome, reason, cause };
}

function changed(before: HookRecord | undefined, { named, outcome, reason, cause }: Change): HookRecord {
  const tries = before?.tries ?? 0;
  const why = cause ?? before?.cause;
  return {
    ...named,
    state: outcome === 'started' ? 'running' : outcome,
    tries: outcome === 'started' ? tries + 1 : tries,
    ...(reason === undefined ? {} : { reason }),
    ...(why === undefined ? {} : { cause: why }),
  };
}

interface HostState {
  /** Phase of this host before the entries. */
  readonly phase: ParticipantPhase;
  readonly records: readonly HookRecord[];
  /** Why the operation failed, if the coordinator reported a reason. */
  readonly cause: Failure | undefined;
  readonly configured: Readonly<Partial<Record<HookName, unknown>>>;
}

/**
 * Returns the entries for the hooks that become due when `entries` are appended. Each kind of end
 * triggers its hook only once.
 */
export function dueHooks(entries: readonly JournalEntry[], host: HostState): HookEntry[] {
  const due: HookEntry[] = [];
  for (const entry of entries) {
    const after = endRecordedBy(entry, host.phase);
    if (after === undefined || host.configured[hookAfter(after)] === undefined) continue;
    const isKnown = [...host.records, ...due].some((record) => record.after === after);
    if (isKnown) continue;
    const cause = after === 'finished' ? undefined : (host.cause ?? failureIn(entry));
    due.push({
      type: 'hook',
      at: entry.at,
      after,
      outcome: 'due',
      ...(cause === undefined ? {} : { cause }),
    });
  }
  return due;
}

/**
 * Returns the end of the operation that an entry records, if any. `phase` is the phase before it.
 */
export function endRecordedBy(entry: JournalEntry, phase: ParticipantPhase): OperationEnd | undefined {
  if (entry.type === 'phase') return isClosed(entry.phase) ? entry.phase : undefined;
  if (entry.type === 'failure') return isEnding(phase) ? 'stuck' : undefined;
  return entry.type === 'operation' && entry.phase === 'stuck' ? 'stuck' : undefined;
}

export function failureIn(entry: JournalEntry): Failure | undefined {
  return entry.type === 'failure' || entry.type === 'operation' || entry.type === 'cause'
    ? entry.failure
    : undefined;
}
