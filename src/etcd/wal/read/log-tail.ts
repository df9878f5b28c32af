import type { LogFollower } from '../records/log-summary.ts';
import {
  parseMemberChange,
  type Configuration,
  type MemberChange,
  type RaftEntry,
  type SnapshotMark,
} from '../records/record-data.ts';
import { changesAuth, writeKindOf, type WriteKind } from '../requests/write-kind.ts';

/** The state to which the entries of a log are added. */
export interface TailStart {
  /** The last raft index that this state contains. */
  readonly appliedIndex: number;
  /** False if etcd can refuse puts, for example because of an alarm or missing permissions. */
  readonly acceptsPuts: boolean;
  /** The newest known members. Without it, the log must begin at its first entry. */
  readonly configuration: Configuration | undefined;
}

/** What one entry does. */
interface Effect {
  readonly kind: WriteKind;
  readonly authIndex?: number;
}

/** What a series of entries does. */
interface Tally {
  puts: number;
  maybe: number;
  acceptsPuts: boolean;
  authIndex?: number;
}

/**
 * Counts the writes after a known state, and collects the changes of the member list. Memory use does not depend on the
 * size of the log: only entries that can still be replaced are kept.
 */
export class LogTail implements LogFollower {
  /** The newest known members, or `undefined` if the log does not contain them. */
  configuration: Configuration | undefined;
  /** The changes after `configuration`, committed or not. */
  changes: (MemberChange & { readonly index: number })[] = [];
  /** The first entry that neither the state nor the log contains. */
  missingIndex: number | undefined;
  #committed: Tally;
  /** The entries from `#firstIndex` on. They are not known to be committed. */
  #uncommitted: Effect[] = [];
  #firstIndex: number;
  /** The last index up to which `changes` is complete. */
  #readIndex: number;

  constructor({ appliedIndex, acceptsPuts, configuration }: TailStart) {
    this.configuration = configuration ?? { index: 0, members: [] };
    this.#readIndex = this.configuration.index;
    this.#committed = { puts: 0, maybe: 0, acceptsPuts };
    this.#firstIndex = appliedIndex + 1;
  }

  /** The number of entries that certainly raise the revision, and of those that can. */
  get writes(): { readonly puts: number; readonly maybe: number } {
    const { puts, maybe } = addEffects(this.#committed, this.#uncommitted);
    return { puts, maybe };
  }

  /** The number of puts that are known to be committed. */
  get committedPuts(): number {
    return this.#committed.puts;
  }

  /** The index of the last entry that can have changed users, roles or authentication. */
  get authIndex(): number | undefined {
    return addEffects(this.#committed, this.#uncommitted).authIndex;
  }

  entry(entry: RaftEntry): void {
    this.#countWrite(entry);
    this.#followMembers(entry);
  }

  discardFrom(index: number): void {
    this.#uncommitted.splice(Math.max(0, index - this.#firstIndex));
    this.changes = this.changes.filter((change) => change.index < index);
  }

  commit(index: number): void {
    const known = this.#uncommitted.splice(0, Math.max(0, index + 1 - this.#firstIndex));
    this.#committed = addEffects(this.#committed, known);
    this.#firstIndex += known.length;
  }

  snapshot({ index, members }: SnapshotMark): void {
    this.commit(index);
    // The leader sent this snapshot, because the member missed too many entries.
    if (index >= this.#firstIndex) this.#skipTo(index + 1);
    if (members === undefined || index < (this.configuration?.index ?? 0) || index === 0) return;
    this.configuration = { index, members };
    this.changes = this.changes.filter((change) => change.index > index);
    this.#readIndex = Math.max(this.#readIndex, index);
  }

  #countWrite({ index, changesMembers, payload }: RaftEntry): void {
    const position = index - this.#firstIndex;
    if (position < 0) return;
    if (position > this.#uncommitted.length) this.#skipTo(index);
    const kind = changesMembers ? 'none' : writeKindOf(payload);
    this.#uncommitted.push(!changesMembers && changesAuth(payload) ? { kind, authIndex: index } : { kind });
  }

  #skipTo(index: number): void {
    this.missingIndex ??= this.#firstIndex + this.#uncommitted.length;
    this.#committed = addEffects(this.#committed, this.#uncommitted);
    this.#uncommitted = [];
    this.#firstIndex = index;
  }

  #followMembers({ index, changesMembers, payload }: RaftEntry): void {
    if (index > this.#readIndex + 1) this.configuration = undefined;
    if (index <= (this.configuration?.index ?? 0)) return;
    this.#readIndex = index;
    const change = changesMembers ? parseMemberChange(payload) : undefined;
    if (change !== undefined) this.changes.push({ ...change, index });
  }
}

function addEffects(before: Readonly<Tally>, effects: readonly Effect[]): Tally {
  const tally = { ...before };
  for (const { kind, authIndex } of effects) {
    if (kind === 'restriction') tally.acceptsPuts = false;
    if (kind === 'put' && tally.acceptsPuts) tally.puts += 1;
    else if (kind === 'put' || kind === 'maybe') tally.maybe += 1;
    if (authIndex !== undefined) tally.authIndex = authIndex;
  }
  return tally;
}
