import {
  parseCommit,
  parseEntry,
  parseMetadata,
  parseSnapshot,
  type LogIdentity,
  type LogPosition,
  type RaftEntry,
  type SnapshotMark,
} from './record-data.ts';
import type { WalRecord } from './record-reader.ts';

/** Receives the parts of a log in their order. */
export interface LogFollower {
  entry(entry: RaftEntry): void;
  /** A later leader replaced the entries from this index on. They were never committed. */
  discardFrom(index: number): void;
  commit(index: number): void;
  snapshot(snapshot: SnapshotMark): void;
}

/** Collects the facts from all records of a log. */
export class LogSummary {
  identity: LogIdentity | undefined;
  /**
   * The newest entry, or the newest snapshot if it is ahead (etcd: server/storage/wal/wal.go,
   * enti).
   */
  last: LogPosition;
  commitIndex = 0;
  snapshotIndex = 0;
  readonly #follower: LogFollower | undefined;

  /** @param firstIndex - The first index of the first segment that is read. */
  constructor(firstIndex: number, follower?: LogFollower) {
    this.last = { index: Math.max(0, firstIndex - 1), term: 0 };
    this.#follower = follower;
  }

  /**
   * Adds the next record. Returns a problem when its content is invalid despite a correct checksum.
   */
  add({ type, data }: WalRecord): string | undefined {
    switch (type) {
      case 'metadata':
        return this.#identify(parseMetadata(data));
      case 'entry':
        return this.#append(parseEntry(data));
      case 'state':
        return this.#commit(parseCommit(data));
      case 'snapshot':
        return this.#mark(parseSnapshot(data));
      case 'crc':
        return undefined;
    }
  }

  #identify(found: LogIdentity | undefined): string | undefined {
    if (found === undefined) return 'the metadata record contains no member ID and cluster ID';
    const { memberId, clusterId } = (this.identity ??= found);
    if (found.memberId === memberId && found.clusterId === clusterId) return undefined;
    return `the metadata changes from member ${memberId} of cluster ${clusterId} to member ${found.memberId} of cluster ${found.clusterId}`;
  }

  /** A repeated index replaces the earlier entries from there on, which were never committed. */
  #append(entry: RaftEntry | undefined): string | undefined {
    if (entry === undefined) return 'the record is not a valid raft entry';
    if (entry.index <= this.last.index) this.#follower?.discardFrom(entry.index);
    this.last = { index: entry.index, term: entry.term };
    this.#follower?.entry(entry);
    return undefined;
  }

  #commit(index: number | undefined): string | undefined {
    if (index === undefined) return 'the record is not a valid raft state';
    this.commitIndex = index;
    this.#follower?.commit(index);
    return undefined;
  }

  #mark(snapshot: SnapshotMark | undefined): string | undefined {
    if (snapshot === undefined) return 'the record is not a valid raft snapshot';
    this.snapshotIndex = snapshot.index;
    // The snapshot of a later leader replaces the whole log, also a longer one (etcd: raft/raft.go, restore).
    const isReplacing = snapshot.term > this.last.term && this.last.term > 0;
    if (isReplacing) this.#follower?.discardFrom(this.commitIndex + 1);
    if (isReplacing || snapshot.index > this.last.index)
      this.last = { index: snapshot.index, term: snapshot.term };
    this.#follower?.snapshot(snapshot);
    return undefined;
  }
}
