import { hasExactIndex } from '../../backup/catalog/ranking/base-index.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { gapIn, isUnread } from '../../backup/pieces/read-chain.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { originOf, type HistoryClaim } from '../../formats/cluster/history.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import type { SourceTask } from './source-task.ts';
import type { ChosenSurvey } from './within-history.ts';

/** Limits the attempts to make a point, because each can be a long replay. */
const MAX_ATTEMPTS = 4;

/** A base is unusable, or did not arrive. Another one can work. */
const BASE_FAILURES: readonly ErrorCode[] = [
  'SNAPSHOT_TRUNCATED',
  'SNAPSHOT_STALLED',
  'SNAPSHOT_HASH_MISMATCH',
  'SNAPSHOT_NOT_A_DATABASE',
  'SNAPSHOT_UNBOOTABLE',
  'SNAPSHOT_DAMAGED',
  'SNAPSHOT_UNVERIFIED',
  'SNAPSHOT_UNKNOWN',
  'SNAPSHOT_WITHOUT_FILES',
  'SNAPSHOT_IN_USE',
  'REPLAY_MISMATCH',
  'STORAGE_TAKEN',
  'STORAGE_ABSENT',
  'STORAGE_CORRUPTED',
  'PEER_UNREACHABLE',
  'PEER_TIMEOUT',
  'PEER_UNKNOWN',
  'PEER_REFUSED',
  'PEER_OUTDATED',
  'TRANSFER_FAILED',
  'REMOTE_UNAVAILABLE',
  'REMOTE_REFUSED',
  'REMOTE_FILE_UNKNOWN',
];

/**
 * Runs an attempt again without what it found to be unusable: a list does not show a damaged piece or snapshot.
 *
 * @param attempt - `problems` are the failures so far.
 * @throws {AgentError} The first difference of a replay, the error of the last attempt, or
 *   the refusal of the store.
 */
export async function withOtherSources<T>(
  { signal }: Pick<SourceTask, 'signal'>,
  survey: ChosenSurvey,
  attempt: (left: ChosenSurvey, problems: readonly string[]) => Promise<T>,
): Promise<T> {
  const problems: string[] = [];
  let difference: AgentError | undefined;
  for (let left = survey; ;) {
    try {
      return await attempt(left, problems);
    } catch (thrown) {
      signal.throwIfAborted();
      const error = asAgentError(thrown);
      requireFittingKey(survey);
      if (isUnread(error)) survey.failedReads.push(error.message);
      const next = problems.length < MAX_ATTEMPTS - 1 ? without(left, error) : undefined;
      if (differenceIn(error) !== undefined) difference ??= error;
      if (next === undefined) throw difference ?? withNotes(error, problems);
      problems.push(error.message);
      left = next;
    }
  }
}

/** Runs a replay from a base. An error names its cause, so that the next attempt can avoid it. */
export async function usingBase<T>(base: SnapshotManifest, work: () => Promise<T>): Promise<T> {
  try {
    return await inCluster(base, work);
  } catch (thrown) {
    const error = asAgentError(thrown);
    throw canBeCause(base, error) ? withSource(error, { base: base.id }) : error;
  }
}

function canBeCause(base: SnapshotManifest, error: AgentError): boolean {
  const difference = differenceIn(error);
  // An earlier base would only run into the same difference.
  if (difference !== undefined) return !hasExactIndex(base) && difference.equalRevision === base.revision;
  return gapIn(error)?.isOtherStart === true || BASE_FAILURES.includes(error.code);
}

/** Reads the log of a history. An error names that history. */
export async function inCluster<T>(claim: HistoryClaim, work: () => Promise<T>): Promise<T> {
  const [clusterId, origin] = [claim.clusterId ?? '', originOf(claim)];
  try {
    return await work();
  } catch (cause) {
    throw withSource(asAgentError(cause), { clusterId, ...(origin === undefined ? {} : { origin }) });
  }
}

/** What a failed attempt has read. `base` is the ID of a snapshot that can be the cause. */
type FailedSource = Partial<Record<keyof ChainId | 'base', string>>;

function withSource(cause: AgentError, source: FailedSource): AgentError {
  return new AgentError(cause.code, cause.message, { cause, details: { ...cause.details, ...source } });
}

export function sourceIn({ details }: AgentError): FailedSource {
  return details;
}

export function withNotes(cause: AgentError, notes: readonly string[]): AgentError {
  const message = [cause.message, ...notes.map((note) => note.charAt(0).toUpperCase() + note.slice(1))].join(
    '. ',
  );
  return new AgentError(cause.code, message, { cause, details: cause.details });
}

function without(survey: ChosenSurvey, error: AgentError): ChosenSurvey | undefined {
  const [{ base, clusterId }, gap] = [sourceIn(error), gapIn(error)];
  if (base !== undefined) return { ...survey, snapshots: survey.snapshots.filter(({ id }) => id !== base) };
  if (gap === undefined) return undefined;
  const chains = survey.chains.map((chain) =>
    chain.clusterId === clusterId
      ? { ...chain, pieces: chain.pieces.flatMap((piece) => endedAt(piece, gap.lastIndex)) }
      : chain,
  );
  return { ...survey, chains };
}

/** Cuts a piece off at `index` if it failed to give the next entry. The rest has no times. */
function endedAt(piece: Piece, index: number): Piece[] {
  if (piece.lastIndex <= index || piece.firstIndex > index + 1) return [piece];
  const { firstMs: _, lastMs: __, ...rest } = piece;
  return piece.firstIndex > index ? [] : [{ ...rest, lastIndex: index }];
}

function requireFittingKey({ store: { log } }: ChosenSurvey): void {
  if (log?.reader.rejectedKey !== undefined) throw log.reader.rejectedKey;
}
