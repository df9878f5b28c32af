import { endOfPiece, readEndOf } from '../../backup/archive/compare-end.ts';
import { claimOfPiece, isSameChain } from '../../backup/pieces/coverage.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { isOfEnded } from '../../formats/history.ts';
import type { ChainId } from '../../formats/log-piece.ts';
import { servingHosts, type HostEvidence } from '../../health/assessment/evidence.ts';
import { isSameHistory } from '../../health/history/ended-histories.ts';
import { endedIn } from './choose-history.ts';
import type { PointSurvey } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';

/** The result of a comparison of the sources with the running cluster. */
export interface ComparedEnds {
  /** The member has now recorded that a history ended, so the survey is outdated. */
  readonly isForked: boolean;
  readonly warnings: readonly string[];
}

const TIMEOUT_MS = 20_000;

/**
 * Lets a member with quorum prove that its log has the last entry of each source that names its
 * history. After `--force-new-cluster`, the name stays the same until an agent has seen the fork.
 */
export async function compareEnds(
  { planner, signal }: SourceTask,
  survey: PointSurvey,
): Promise<ComparedEnds> {
  const serving = servingHosts(survey.hosts.assessment.hosts).filter(
    ({ followsLog, histories }) => followsLog === true && histories !== undefined,
  );
  const judge = serving.find(({ agent }) => agent === planner.coordinator) ?? serving[0];
  if (judge?.histories === undefined) return { isForked: false, warnings: [] };
  // The agents of these members compare their own pieces with the same log.
  const proven = serving.filter((host) => lists(host, judge) && lists(judge, host));
  const warnings: string[] = [];
  for (const piece of lastPiecesOf(survey, judge.histories.present)) {
    if (proven.some(({ agent }) => agent === piece.source.name)) continue;
    // The replay reports a piece that cannot be read. Its last index can still show a fork.
    const end = await readEndOf(piece, signal).catch(() => endOfPiece(piece, undefined));
    const { found } = await planner
      .call(judge.agent, 'history.compare', end, { timeoutMs: TIMEOUT_MS, signal })
      .catch(() => ({ found: 'unknown' }));
    signal.throwIfAborted();
    if (found === 'forked') return { isForked: true, warnings: [] };
    if (found === 'unknown')
      warnings.push(
        `The member on ${judge.agent} did not confirm that the running cluster continues the log of ${piece.source.name}.`,
      );
  }
  return { isForked: false, warnings };
}

function lists({ etcd }: HostEvidence, other: HostEvidence): boolean {
  return etcd?.members.some(({ id }) => id === other.etcd?.memberId) === true;
}

/** Returns the last piece of each source that seems to be from a history. */
function lastPiecesOf(survey: PointSurvey, present: ChainId): Piece[] {
  const ended = endedIn(survey);
  // New hosts can have the cluster ID of the store, so there only an equal origin counts.
  const isNamed = (piece: Piece): boolean =>
    piece.source.name === survey.store.log?.reader.name
      ? isSameHistory(piece, present)
      : isSameChain(piece, present);
  const pieces = survey.chains
    .flatMap((chain) => chain.pieces)
    .filter((piece) => isNamed(piece) && !ended.some((each) => isOfEnded(claimOfPiece(piece), each)))
    .sort((a, b) => a.lastIndex - b.lastIndex);
  return [...new Map(pieces.map((piece) => [piece.source.name, piece])).values()];
}
