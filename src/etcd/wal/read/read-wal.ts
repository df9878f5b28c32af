import { basename } from 'node:path';
import { AgentError, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { LogSummary, type LogFollower } from '../records/log-summary.ts';
import { readSegment } from '../records/read-segment.ts';
import type { LogIdentity } from '../records/record-data.ts';
import { RecordReader, type ChecksumChain } from '../records/record-reader.ts';
import { openSegment } from '../records/segment-file.ts';
import { listSegments, type Segment } from '../records/segments.ts';
import { damagedWal } from '../records/wal-errors.ts';

/** The facts from the write-ahead log of a member. */
export interface WalFacts extends LogIdentity {
  /** The index of the newest raft entry, committed or not. */
  readonly lastIndex: number;
  /** 0 when the log contains no entry and no snapshot. */
  readonly lastTerm: number;
  /**
   * The highest index that the member knew to be committed. The cluster may have committed more.
   */
  readonly commitIndex: number;
  /** The index of the newest raft snapshot; 0 without one. */
  readonly snapshotIndex: number;
  readonly segments: number;
  /**
   * The position of an incomplete last record, which is ignored. A crash or a running write causes
   * it.
   */
  readonly torn?: { readonly segment: string; readonly offset: number };
}

/** Number of attempts. A running etcd may delete the oldest segment during a read. */
const MAX_ATTEMPTS = 4;

/**
 * Reads a write-ahead log and verifies the checksum of each record. Read-only, without a lock: etcd
 * may be running. Memory use does not depend on the size of the log.
 *
 * @param directory - `member/wal` of the data directory, or etcd's `--wal-dir`.
 * @throws {AgentError} `WAL_UNREADABLE`, `WAL_DAMAGED` or `CANCELLED`.
 * @see etcd-io/etcd: server/storage/wal (decoder.go, encoder.go, wal.go) for the format, the same
 *   from 3.4 to 3.7.
 */
export async function readWal(directory: string, signal: AbortSignal): Promise<WalFacts> {
  return (await followWal(directory, { afterIndex: -1, open: () => undefined }, signal)).facts;
}

interface Following<F> {
  /** Segments that contain only entries up to this index are not read. */
  readonly afterIndex: number;
  /** Creates the follower. Called again if the read starts again. */
  readonly open: () => F;
  /** Whether the follower needs the complete payload of large entries. */
  readonly hasPayloads?: boolean;
}

/**
 * Reads the end of a write-ahead log, like `readWal`, and passes its entries to a follower.
 *
 * @throws {AgentError} The errors of `readWal`.
 */
export async function followWal<F extends LogFollower | undefined>(
  directory: string,
  { afterIndex, open, hasPayloads = false }: Following<F>,
  signal: AbortSignal,
): Promise<{ readonly facts: WalFacts; readonly follower: F }> {
  for (let attempt = 1; ; attempt += 1) {
    const segments = await listSegments(directory);
    // etcd: server/storage/wal/wal.go, searchIndex. Entries in earlier segments are older or replaced.
    const first = segments.findLastIndex(({ firstIndex }) => firstIndex <= afterIndex + 1);
    const follower = open();
    try {
      const reading = { segments: segments.slice(Math.max(0, first)), follower, hasPayloads };
      return { facts: await readSegments(reading, signal), follower };
    } catch (error) {
      if (attempt === MAX_ATTEMPTS || !isGone(error)) throw error;
    }
  }
}

interface LogReading {
  readonly segments: readonly Segment[];
  readonly follower: LogFollower | undefined;
  readonly hasPayloads: boolean;
}

async function readSegments(
  { segments, follower, hasPayloads }: LogReading,
  signal: AbortSignal,
): Promise<WalFacts> {
  const summary = new LogSummary(segments[0]?.firstIndex ?? 0, follower);
  const chain: ChecksumChain = { sum: undefined };
  let torn: WalFacts['torn'];
  for (const [position, segment] of segments.entries()) {
    const file = await openSegment(segment.path, signal);
    try {
      const reader = new RecordReader(file, chain, hasPayloads);
      const isNewest = position === segments.length - 1;
      const isTorn = await readSegment({ file, reader, isNewest }, summary);
      if (isTorn) torn = { segment: basename(segment.path), offset: reader.offset };
    } finally {
      await file.close();
    }
  }
  const { identity, last, commitIndex, snapshotIndex } = summary;
  if (identity === undefined)
    throw damagedWal(segments[0]?.path ?? '', 0, 'the log contains no metadata record');
  return {
    ...identity,
    lastIndex: last.index,
    lastTerm: last.term,
    commitIndex,
    snapshotIndex,
    segments: segments.length,
    ...(torn === undefined ? {} : { torn }),
  };
}

/** Reports whether a listed segment was deleted before it was read. */
function isGone(error: unknown): boolean {
  return error instanceof AgentError && systemCodeOf(error.cause) === 'ENOENT';
}
