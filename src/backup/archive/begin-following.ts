import { lookAt } from '../../base/disks/directory-access.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { readOrigin } from '../../etcd/wal/read/read-beginning.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import { WalCursor } from '../../etcd/wal/read/wal-cursor.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import { listSegments, type Segment } from '../../etcd/wal/records/segments.ts';
import type { LineageRecord, Generation } from '../../formats/cluster/generation.ts';
import { ENDED_WITHOUT_ORIGIN, findEnd, type HistoryClaim } from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { damagedLog, indexOfLink, linkAfter, linkIn, type LogBlock } from '../pieces/log-block.ts';
import { isOfLog } from './ask-member.ts';
import { ChainAppender, type AppenderParts, type ChainStart } from './chain-appender.ts';
import { chainToContinue, firstIndexOf, newChain, type LogExtent } from './choose-start.ts';
import { chainOf, hasSameName, madeUpOrigin } from './piece-names.ts';
import { chainsIn, endMsOf, type LocalBase } from './piece-retention.ts';

/** A position in the member's log, and the chain of pieces that gets the entries from there. */
export interface Following {
  readonly identity: LogIdentity;
  readonly cursor: WalCursor;
  readonly appender: ChainAppender;
}

export interface BeginParts extends AppenderParts {
  readonly walDir: string;
  readonly bases: () => Promise<LocalBase[]>;
  readonly snapshots: () => Promise<readonly SnapshotManifest[]>;
  readonly lineage: () => Pick<LineageRecord, 'generations' | 'histories'>;
}

interface Known {
  readonly status: MemberStatus | undefined;
  /** A stored chain that the member's log was found not to continue. */
  readonly ended: ChainId | undefined;
}

/** Finds where the pieces end, and opens the member's log there. Returns `undefined` if the log has no request yet. */
export async function beginFollowing(
  parts: BeginParts,
  { status: answer, ended }: Known,
  signal: AbortSignal,
): Promise<Following | undefined> {
  const { walDir, writer } = parts;
  await writer.recover();
  const identity = await readLogIdentity(walDir, signal);
  const status = isOfLog(answer, identity) ? answer : undefined;
  const beginning = await lookAt(walDir, () => readOrigin(walDir, status?.raftAppliedIndex ?? 0, signal));
  if (beginning === undefined) return undefined;
  const log = chainOf({ clusterId: identity.clusterId, origin: beginning.origin });
  const segments = await lookAt(walDir, () => listSegments(walDir));
  const stored = chainToContinue(await parts.pieces.list(), log);
  const last = stored?.at(-1);
  const start =
    last === undefined || hasSameName(last, ended) || (await continuesEnded(parts, last, segments, signal))
      ? await startChain(parts, { log, status, segments: segments.map(({ firstIndex }) => firstIndex) }, last)
      : await continueChain(parts, last, signal);
  const cursor = new WalCursor(walDir, segments, start.fromIndex);
  return { identity, cursor, appender: new ChainAppender(parts, start) };
}

/**
 * Whether the log is that of an ended history, whose data was put back. If etcd has purged the entries
 * at which the present pieces end, that would look like a gap.
 */
async function continuesEnded(
  parts: BeginParts,
  last: PieceSummary,
  segments: readonly Segment[],
  signal: AbortSignal,
): Promise<boolean> {
  if (last.lastIndex >= (segments[0]?.firstIndex ?? 0)) return false;
  // A record without data can be a former name of the present history.
  const ended = (parts.lineage().histories?.ended ?? []).filter(({ revision }) => revision > 1);
  const hasEnded = (file: HistoryClaim): boolean =>
    file.clusterId === last.clusterId && findEnd(file, ended) !== undefined;
  const links = (await parts.snapshots()).filter(hasEnded).map(({ history }) => history?.link);
  for (const chain of chainsIn((await parts.pieces.list()).filter(hasEnded))) {
    const block = await lastBlockOf(parts, chain.at(-1) ?? last, signal);
    links.push(block && linkIn(block));
  }
  const later = links.filter((link): link is string => (indexOfLink(link) ?? 0) > last.lastIndex);
  return await hasRequestOf(later, { walDir: parts.walDir, segments }, signal);
}

async function lastBlockOf(
  { pieces }: BeginParts,
  piece: PieceSummary,
  signal: AbortSignal,
): Promise<LogBlock | undefined> {
  let block: LogBlock | undefined;
  for await (const each of pieces.blocksOf(piece, signal)) block = each;
  return block;
}

interface Start extends ChainStart {
  readonly fromIndex: number;
}

async function startChain(
  { pieces, writer, bases, lineage }: BeginParts,
  { log, status, segments }: { log: ChainId; status: MemberStatus | undefined; segments: number[] },
  ended: ChainId | undefined,
): Promise<Start> {
  const isOfCluster = ({ clusterId }: ChainId): boolean => clusterId === log.clusterId;
  // Only snapshots after the stored pieces count as bases. Older ones are of an earlier history.
  const knownMs = endMsOf((await pieces.list()).filter(isOfCluster)) || undefined;
  if (ended !== undefined && ended.origin === undefined)
    await writer.label(chainOf(ended), madeUpOrigin(ENDED_WITHOUT_ORIGIN));
  const { generations, histories } = lineage();
  const known = { pieces: await pieces.list(), histories, followsEnd: ended !== undefined };
  const chain = newChain(known, log, madeUpOrigin());
  const restore = knownMs === undefined && segments[0] === 0 ? generations.find(isOfCluster) : undefined;
  if (restore !== undefined) return { chain, ...startAfter(restore) };
  const own = (await bases()).filter((base) => isOfCluster(base) && base.takenAtMs > (knownMs ?? 0));
  return { chain, fromIndex: firstIndexOf(own, extentOf(segments, status)), knownMs };
}

/** The log of a restored cluster is followed from its first entry, and from the restore's end. */
function startAfter({ finishedAt }: Generation): Omit<Start, 'chain'> {
  const knownMs = Date.parse(finishedAt);
  // Clients can have written before that end, so no time counts as surely before the first writes.
  return { fromIndex: 1, knownMs, completeMs: knownMs - 1 };
}

function extentOf(segments: readonly number[], status: MemberStatus | undefined): LogExtent {
  return { segments, appliedIndex: status?.raftAppliedIndex ?? 0, revision: status?.revision ?? 0 };
}

/** Returns the end of the last piece, or of its undamaged part. The agent follows from there. */
async function continueChain(parts: BeginParts, last: PieceSummary, signal: AbortSignal): Promise<Start> {
  const { pieces, writer } = parts;
  const chain = chainOf(last);
  const block = await lastBlockOf(parts, last, signal);
  if (block === undefined) {
    await writer.remove((await pieces.find()).closed.filter(({ name }) => name === last.name));
    throw damagedLog(`the file ${last.name} had no good block, and was removed`);
  }
  const { lastIndex: index, lastTerm: term, lastDigest: digest, atMs, note } = block;
  const [isWhole, link] = [index === last.lastIndex, linkIn(block)];
  const end = { index, term, digest, link, pieceName: last.name, isMarked: isWhole && atMs !== undefined };
  const knownMs = isWhole ? last.lastMs : undefined;
  const completeMs = note !== undefined && knownMs === atMs ? note.completeMs : knownMs;
  return { chain, fromIndex: indexOfLink(link) ?? index, end, note, knownMs, completeMs };
}

/**
 * Whether a log has the request of one of these links. Reads only the segments between them.
 *
 * @throws {AgentError} The errors of `WalCursor`.
 */
async function hasRequestOf(
  links: readonly string[],
  { walDir, segments }: { readonly walDir: string; readonly segments: readonly Segment[] },
  signal: AbortSignal,
): Promise<boolean> {
  const indices = links
    .flatMap((link) => indexOfLink(link) ?? [])
    .filter((index) => index >= (segments[0]?.firstIndex ?? Infinity));
  if (indices.length === 0) return false;
  const cursor = new WalCursor(walDir, segments, Math.min(...indices));
  const { entries } = cursor;
  for (let isAtEnd = false; !isAtEnd;) {
    isAtEnd = (await cursor.read(signal)) !== 'more';
    // A stopped member has not recorded that its last entries are committed.
    if (isAtEnd && entries.last !== undefined) entries.applied(entries.last);
    const read = entries.take();
    const wanted = read.filter(({ index }) => indices.includes(index));
    if (wanted.some((entry) => links.includes(linkAfter(undefined, [entry]) ?? ''))) return true;
    isAtEnd ||= (read.at(-1)?.index ?? 0) >= Math.max(...indices);
  }
  return false;
}
