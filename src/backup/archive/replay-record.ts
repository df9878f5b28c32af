import {
  canChangeAuth,
  canRaiseRevision,
  hasRefusableRead,
  isAlarmChangeOfUser,
} from '../../etcd/wal/requests/replay-risks.ts';
import type { Checkpoint, BlockNote } from '../../formats/log/log-piece.ts';
import type { LogEntry } from '../pieces/log-block.ts';
import { RevisionTrail } from './revision-trail.ts';

const MAX_WAITING = 32;

/** Collects what a later replay needs for its check, and notices where that is likely to fail. */
export class ReplayRecord {
  /** See `BlockNote`. */
  doubtedIndex: number | undefined;
  /** The last entry that can have changed users or roles, until a checkpoint covers it. */
  authIndex: number | undefined;
  /** Whether the member is disputed. A right replay would not meet its checkpoints. */
  isDisputed = false;
  readonly trail = new RevisionTrail();
  #etcdVersion: string | undefined;
  /** The checkpoints whose block is not written yet. */
  #waiting: Checkpoint[] = [];
  #last: Checkpoint | undefined;

  constructor(last: BlockNote | undefined) {
    this.doubtedIndex = last?.doubtedIndex;
    this.#etcdVersion = last?.etcdVersion;
  }

  addEntry(entry: LogEntry): void {
    if (canChangeAuth(entry.request)) this.authIndex = entry.index;
    this.trail.addEntry(entry);
  }

  addCheckpoint(checkpoint: Checkpoint | undefined): void {
    if (checkpoint === undefined) return;
    const { index, authRevision } = checkpoint;
    if (authRevision !== undefined && index >= (this.authIndex ?? 0)) this.authIndex = undefined;
    this.trail.addCheckpoint(checkpoint);
    if (this.isDisputed) return;
    const known = this.#waiting.find((each) => each.index === index);
    this.#waiting = [...this.#waiting.filter((each) => each !== known), { ...known, ...checkpoint }]
      .sort((a, b) => a.index - b.index)
      .slice(-MAX_WAITING);
  }

  doubt(index: number): void {
    this.doubtedIndex = Math.max(index, this.doubtedIndex ?? 0);
  }

  /** Returns the facts for the note of the block with these entries. */
  noteFor(
    entries: readonly LogEntry[],
    etcdVersion = this.#etcdVersion,
  ): Pick<BlockNote, 'checkpoints' | 'etcdVersion' | 'doubtedIndex'> {
    const lastIndex = entries.at(-1)?.index ?? 0;
    const checkpoints = this.#waiting.filter(
      ({ index }) => index > lastIndex - entries.length && index <= lastIndex,
    );
    this.#waiting = this.#waiting.filter(({ index }) => index > lastIndex);
    // Another release can refuse what this one accepted.
    if (etcdVersion !== (this.#etcdVersion ?? etcdVersion)) this.doubt(lastIndex);
    const mayDiffer = /^3\.[456]\./.test(etcdVersion ?? '') && !this.#allWrote(entries, checkpoints.at(-1));
    const doubted = entries.findLast(
      ({ request }) =>
        request !== undefined && ((mayDiffer && hasRefusableRead(request)) || isAlarmChangeOfUser(request)),
    );
    if (doubted !== undefined) this.doubt(doubted.index);
    [this.#etcdVersion, this.#last] = [etcdVersion, checkpoints.at(-1)];
    return { checkpoints, etcdVersion, doubtedIndex: this.doubtedIndex };
  }

  /** Whether the checkpoints around some entries prove that etcd refused no write among them. */
  #allWrote(entries: readonly LogEntry[], end: Checkpoint | undefined): boolean {
    if (end === undefined || end.index !== entries.at(-1)?.index) return false;
    if (this.#last?.index !== end.index - entries.length) return false;
    return (
      end.revision - this.#last.revision === entries.filter(({ request }) => canRaiseRevision(request)).length
    );
  }
}
