import { lookAt } from '../../base/directory-access.ts';
import type { MemberStatus } from '../../etcd/client/maintenance.ts';
import { readOrigin } from '../../etcd/wal/read-beginning.ts';
import { readLogIdentity } from '../../etcd/wal/read-identity.ts';
import type { LogIdentity } from '../../etcd/wal/record-data.ts';
import { listSegments } from '../../etcd/wal/segments.ts';
import { WalCursor } from '../../etcd/wal/wal-cursor.ts';
import type { ChainId, PieceSummary } from '../../formats/log-piece.ts';
import { damagedLog, type LogBlock } from '../pieces/log-block.ts';
import { ChainAppender, type AppenderParts, type ChainEnd } from './chain-appender.ts';
import { chainToContinue, firstIndexOf, newChain } from './choose-start.ts';
import { chainName, chainOf, madeUpOrigin } from './piece-names.ts';
import { endMsOf, type LocalBase } from './piece-retention.ts';

/** A position in the member's log, and the chain of pieces that gets the entries from there. */
export interface Following {
  readonly identity: LogIdentity;
  readonly cursor: WalCursor;
  readonly appender: ChainAppender;
}

export interface BeginParts extends AppenderParts {
  readonly walDir: string;
  readonly bases: () => Promise<LocalBase[]>;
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
    last === undefined || (ended !== undefined && chainName(last) === chainName(ended))
      ? await startChain(parts, { log, status, segments: segments.map(({ firstIndex }) => firstIndex) }, last)
      : await continueChain(parts, last, signal);
  const cursor = new WalCursor(walDir, segments, start.fromIndex);
  return { identity, cursor, appender: new ChainAppender(parts, start) };
}

export function isOfLog(status: MemberStatus | undefined, log: LogIdentity): status is MemberStatus {
  return status?.clusterId === log.clusterId && status.memberId === log.memberId;
}

interface Start {
  readonly chain: ChainId;
  readonly fromIndex: number;
  readonly end?: ChainEnd;
  readonly knownMs?: number | undefined;
}

async function startChain(
  { pieces, writer, bases }: BeginParts,
  { log, status, segments }: { log: ChainId; status: MemberStatus | undefined; segments: number[] },
  ended: ChainId | undefined,
): Promise<Start> {
  const isOfCluster = ({ clusterId }: ChainId): boolean => clusterId === log.clusterId;
  // Only snapshots after the stored pieces count as bases. Older ones are of an earlier history.
  const knownMs = endMsOf((await pieces.list()).filter(isOfCluster)) || undefined;
  if (ended !== undefined && ended.origin === undefined) await writer.label(chainOf(ended), madeUpOrigin());
  const own = (await bases()).filter((base) => isOfCluster(base) && base.takenAtMs > (knownMs ?? 0));
  const { raftAppliedIndex: appliedIndex = 0, revision = 0 } = status ?? {};
  const isOld = ended !== undefined && log.origin === undefined;
  return {
    // The new chain needs an origin, because other hosts still have the old history without one.
    chain: isOld ? { ...log, origin: madeUpOrigin() } : newChain(await pieces.list(), log, madeUpOrigin()),
    fromIndex: firstIndexOf(own, { segments, appliedIndex, revision }),
    knownMs,
  };
}

/** Returns the end of the last piece, or of its undamaged part. The agent follows from there. */
async function continueChain(
  { pieces, writer }: BeginParts,
  last: PieceSummary,
  signal: AbortSignal,
): Promise<Start> {
  const chain = chainOf(last);
  let block: LogBlock | undefined;
  for await (const each of pieces.blocksOf(last, signal)) block = each;
  if (block === undefined) {
    await writer.remove((await pieces.find()).closed.filter(({ name }) => name === last.name));
    throw damagedLog(`the piece ${last.name} had no good block, and was removed`);
  }
  const { lastIndex: index, lastTerm: term, lastDigest: digest } = block;
  const isWhole = index === last.lastIndex;
  const end = { index, term, digest, pieceName: last.name, isMarked: isWhole && block.atMs !== undefined };
  return { chain, fromIndex: index, end, knownMs: isWhole ? last.lastMs : undefined };
}
