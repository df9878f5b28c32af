import type { LogFollower } from './log-summary.ts';
import {
  parseMemberChange,
  type Configuration,
  type MemberChange,
  type RaftEntry,
  type SnapshotMark,
} from './record-data.ts';
import { writeKindOf, type WriteKind } from './write-kind.ts';

/** The state to which the entries of a log are added. */
export interface TailStart {
  /** The last raft index that this state contains. */
  readonly appliedIndex: number;
  /** False if etcd can refuse puts, for example because of an alarm or missing permissions. */
  readonly acceptsPuts: boolean;
  /** The newest known members. Without it, the log must begin at its first entry. */
  readonly configuration: Configuration | undefined;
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
  #acceptsPuts: boolean;
  #committed = { puts: 0, maybe: 0 };
  /** The kinds of the entries from `#firstIndex` on. They are not known to be committed. */
  #uncommitted: WriteKind[] = [];
  #firstIndex: number;
  /** The last index up to which `changes` is complete. */
  #readIndex: number;

  constructor({ appliedIndex, acceptsPuts, configuration }: TailStart) {
    this.configuration = configuration ?? { index: 0, members: [] };
    this.#readIndex = this.configuration.index;
    this.#acceptsPuts = acceptsPuts;
    this.#firstIndex = appliedIndex + 1;
  }

  /** The number of entries that certainly raise the revision, and of those that can. */
  get writes(): { readonly puts: number; readonly maybe: number } {
    return addKinds(this.#committed, this.#uncommitted);
  }

  entry(entry: RaftEntry): void {
    this.#countWrite(entry);
    this.#followMembers(entry);
  }

  commit(index: number): void {
    const known = this.#uncommitted.splice(0, Math.max(0, index + 1 - this.#firstIndex));
    this.#committed = addKinds(this.#committed, known);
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
    // A repeated index replaces the earlier entry and all entries after it.
    this.#uncommitted.length = Math.min(this.#uncommitted.length, index - this.#firstIndex);
    const kind = changesMembers ? 'none' : writeKindOf(payload);
    if (kind === 'restriction') this.#acceptsPuts = false;
    this.#uncommitted.push(kind === 'put' && !this.#acceptsPuts ? 'maybe' : kind);
  }

  #skipTo(index: number): void {
    this.missingIndex ??= this.#firstIndex + this.#uncommitted.length;
    this.#committed = this.writes;
    this.#uncommitted = [];
    this.#firstIndex = index;
  }

  #followMembers({ index, changesMembers, payload }: RaftEntry): void {
    if (index > this.#readIndex + 1) this.configuration = undefined;
    if (index <= (this.configuration?.index ?? 0)) return;
    this.#readIndex = index;
    while ((this.changes.at(-1)?.index ?? 0) >= index) this.changes.pop();
    const change = changesMembers ? parseMemberChange(payload) : undefined;
    if (change !== undefined) this.changes.push({ ...change, index });
  }
}

function addKinds(
  { puts, maybe }: { readonly puts: number; readonly maybe: number },
  kinds: readonly WriteKind[],
): { readonly puts: number; readonly maybe: number } {
  return {
    puts: puts + kinds.filter((kind) => kind === 'put').length,
    maybe: maybe + kinds.filter((kind) => kind === 'maybe').length,
  };
}
