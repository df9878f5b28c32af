import { createHash } from 'node:crypto';
import { allBytesIn, idIn, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import { LogSummary, type LogFollower } from '../records/log-summary.ts';
import type { RaftEntry, SnapshotMark } from '../records/record-data.ts';
import { RecordReader } from '../records/record-reader.ts';
import { withSegment } from '../records/segment-file.ts';
import { listSegments } from '../records/segments.ts';
import { HEADER } from '../requests/write-kind.ts';

/** The oldest part of a log. */
export interface LogBeginning {
  /** The index with which the oldest segment begins. 0 until etcd has removed a segment. */
  readonly firstIndex: number;
  /**
   * A hash of the first request that the cluster committed, if the log still has it. etcd derives its IDs from token and
   * URLs, so wiped members found a cluster with the old IDs. But the request has an ID from the clock.
   */
  readonly origin?: string;
}

/** The first request follows the first election, which writes one record for each attempt. */
const MAX_RECORDS = 100_000;
/** The ID is at the beginning of a request. */
const HASHED_BYTES = 256;

/**
 * Reads the beginning of a log. Damage there only hides the origin.
 *
 * @throws {AgentError} `WAL_UNREADABLE`, `WAL_DAMAGED` or `CANCELLED`.
 */
export async function readLogBeginning(directory: string, signal: AbortSignal): Promise<LogBeginning> {
  const [oldest] = await listSegments(directory);
  const firstIndex = oldest?.firstIndex ?? 0;
  if (oldest?.sequence !== 0) return { firstIndex };
  const { origin } = await readFirstRequest(oldest.path, signal);
  return origin === undefined ? { firstIndex } : { firstIndex, origin };
}

/**
 * Reads the origin of a log that a member writes. Returns `undefined` while its first request is still to come.
 *
 * @param appliedIndex - What the member reports. The commit of its last entry is not in the file.
 * @throws {AgentError} As `readLogBeginning`.
 */
export async function readOrigin(
  directory: string,
  appliedIndex: number,
  signal: AbortSignal,
): Promise<{ readonly origin: string | undefined } | undefined> {
  const [oldest, next] = await listSegments(directory);
  if (oldest?.sequence !== 0) return { origin: undefined };
  const first = await readFirstRequest(oldest.path, signal);
  if (!first.isDecided) first.commit(appliedIndex);
  return first.isDecided || next !== undefined ? { origin: first.origin } : undefined;
}

/**
 * Reads the first request of a log that began on an empty disk, also if its commit is not in the
 * file. Returns `undefined` for any other log, and no fields while there is no request.
 *
 * @throws {AgentError} As `readLogBeginning`.
 */
export async function readFounding(
  directory: string,
  signal: AbortSignal,
): Promise<{ readonly origin?: string | undefined; readonly requestId?: string | undefined } | undefined> {
  const [oldest] = await listSegments(directory);
  if (oldest?.sequence !== 0) return undefined;
  const first = await readFirstRequest(oldest.path, signal);
  first.commit(Infinity);
  return first.followsSnapshot ? undefined : { origin: first.origin, requestId: first.requestId };
}

/**
 * Whether the etcd that made a request had started after a time. An ID has 16 bits of the member,
 * the low 40 bits of that start in milliseconds, and a counter (etcd: pkg/idutil/id.go).
 */
export function isRequestAfter(requestId: string, atMs: number): boolean {
  return BigInt.asIntN(40, (BigInt(`0x${requestId}`) >> 8n) - BigInt(atMs)) > 0n;
}

/** A request of the v2 API has its ID in field 1. The others have it there in their header. */
function requestIdOf(request: Buffer): string | undefined {
  const [header] = allBytesIn(request, HEADER) ?? [];
  const message = parseProtobuf(header === undefined ? request : request.subarray(header.start, header.end));
  return message && idIn(message, 1);
}

async function readFirstRequest(segment: string, signal: AbortSignal): Promise<FirstRequest> {
  return await withSegment(segment, signal, async (file) => {
    const reader = new RecordReader(file, { sum: undefined });
    const first = new FirstRequest();
    const summary = new LogSummary(0, first);
    for (let count = 0; count < MAX_RECORDS && !first.isDecided; count += 1) {
      const found = reader.nextInMemory() ?? (await reader.next());
      if (found.kind !== 'record' || summary.add(found.record) !== undefined) break;
    }
    return first;
  });
}

class FirstRequest implements LogFollower {
  isDecided = false;
  followsSnapshot = false;
  origin: string | undefined;
  requestId: string | undefined;
  #request: { readonly index: number; readonly hash: string } | undefined;
  #lastIndex = 0;

  entry({ index, changesMembers, payload }: RaftEntry): void {
    // A member that began with a snapshot from the leader never had the first request.
    if (index > this.#lastIndex + 1) this.isDecided = true;
    this.#lastIndex = index;
    if (this.#request !== undefined || changesMembers || payload.sizeBytes === 0) return;
    const hash = createHash('sha256').update(payload.bytes.subarray(0, HASHED_BYTES)).digest('hex');
    this.#request = { index, hash };
    this.requestId = requestIdOf(payload.bytes);
  }

  discardFrom(index: number): void {
    if (this.#request !== undefined && this.#request.index >= index) this.#request = undefined;
  }

  commit(index: number): void {
    if (this.#request === undefined || this.#request.index > index) return;
    this.isDecided = true;
    this.origin = this.#request.hash;
  }

  snapshot({ index }: SnapshotMark): void {
    // Each log begins with a mark at index 0. The next entry shows whether a snapshot skipped any.
    this.followsSnapshot ||= index > 0;
  }
}
