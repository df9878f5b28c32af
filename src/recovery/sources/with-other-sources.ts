import { hasExactIndex } from '../../backup/catalog/base-index.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { isUnread } from '../../backup/pieces/read-chain.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { originOf, type HistoryClaim } from '../../formats/history.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import type { ChosenSurvey } from './within-history.ts';
import type { SourceTask } from './source-task.ts';

/** Limits the attempts to make a point, because each can be a long replay. */
const MAX_ATTEMPTS = 4;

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
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    throw new AgentError(code, message, {
      cause,
      details: { ...details, ...(canBeCause(base, cause) ? { base: base.id } : {}) },
    });
  }
}

function canBeCause(base: SnapshotManifest, error: unknown): boolean {
  const { code, details } = asAgentError(error);
  // An earlier base would only run into the same difference.
  if (differenceIn(error) !== undefined)
    return !hasExactIndex(base) && details['equalRevision'] === base.revision;
  return (
    details['isOtherStart'] === true ||
    /^(SNAPSHOT_|STORAGE_|TRANSFER_|PEER_|REMOTE_(FILE_|UNAVAILABLE|REFUSED)|REPLAY_)/.test(code)
  );
}

/** Reads the log of a history. An error names that history. */
export async function inCluster<T>(claim: HistoryClaim, work: () => Promise<T>): Promise<T> {
  const [clusterId, origin] = [claim.clusterId ?? '', originOf(claim)];
  try {
    return await work();
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    throw new AgentError(code, message, {
      cause,
      details: { ...details, clusterId, ...(origin === undefined ? {} : { origin }) },
    });
  }
}

export function withNotes(cause: AgentError, notes: readonly string[]): AgentError {
  const message = [cause.message, ...notes.map((note) => note.charAt(0).toUpperCase() + note.slice(1))].join(
    '. ',
  );
  return new AgentError(cause.code, message, { cause, details: cause.details });
}

function without(survey: ChosenSurvey, { code, details }: AgentError): ChosenSurvey | undefined {
  const { base, clusterId, lastIndex } = details;
  if (base !== undefined) return { ...survey, snapshots: survey.snapshots.filter(({ id }) => id !== base) };
  if (code !== 'LOG_GAP' || typeof lastIndex !== 'string') return undefined;
  const chains = survey.chains.map((chain) =>
    chain.clusterId === clusterId
      ? { ...chain, pieces: chain.pieces.flatMap((piece) => endedAt(piece, Number(lastIndex))) }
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
