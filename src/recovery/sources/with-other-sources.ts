import type { Piece } from '../../backup/pieces/log-source.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import type { PointSurvey } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';

/** Limits the attempts to make a point, because each can be a long replay. */
const MAX_ATTEMPTS = 4;

/**
 * Runs an attempt again without what it found to be unusable: a list does not show a damaged piece or snapshot.
 *
 * @param attempt - `problems` are the failures so far.
 * @throws {AgentError} The error of the last attempt, or the refusal of the store.
 */
export async function withOtherSources<T>(
  { signal }: Pick<SourceTask, 'signal'>,
  survey: PointSurvey,
  attempt: (left: PointSurvey, problems: readonly string[]) => Promise<T>,
): Promise<T> {
  const problems: string[] = [];
  for (let left = survey; ;) {
    try {
      return await attempt(left, problems);
    } catch (thrown) {
      signal.throwIfAborted();
      const error = asAgentError(thrown);
      requireFittingKey(survey);
      const next = problems.length < MAX_ATTEMPTS - 1 ? without(left, error) : undefined;
      if (next === undefined) throw problems.length === 0 ? error : withNotes(error, problems);
      problems.push(error.message);
      left = next;
    }
  }
}

/** Runs a replay from a base. An error names its cause, so that the next attempt can avoid it. */
export async function usingBase<T>(
  { id, clusterId = '' }: { readonly id: string; readonly clusterId?: string | undefined },
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    const isOfBase = /^(SNAPSHOT_|STORAGE_|TRANSFER_|PEER_|REMOTE_FILE_|REPLAY_)/.test(code);
    throw new AgentError(code, message, {
      cause,
      details: { ...details, clusterId, ...(isOfBase ? { base: id } : {}) },
    });
  }
}

export function withNotes(cause: AgentError, notes: readonly string[]): AgentError {
  const message = [cause.message, ...notes.map((note) => note.charAt(0).toUpperCase() + note.slice(1))].join(
    '. ',
  );
  return new AgentError(cause.code, message, { cause, details: cause.details });
}

function without(survey: PointSurvey, { code, details }: AgentError): PointSurvey | undefined {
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

function requireFittingKey({ store: { log } }: PointSurvey): void {
  if (log?.reader.rejectedKey !== undefined) throw log.reader.rejectedKey;
}
