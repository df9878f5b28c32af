import { endOfPiece, readEndOf } from '../../backup/archive/compare-end.ts';
import { hasSameName } from '../../backup/archive/piece-names.ts';
import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { compareHistories, withoutEnded } from '../../formats/cluster/history.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { recordsOfHosts } from '../../health/assessment/members/displaced-histories.ts';
import { servingHosts, type HostEvidence } from '../../health/assessment/members/evidence.ts';
import { holdersOf, type PointSurvey } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';

/** A survey without the files that can be from another history. */
export interface ProvenSurvey {
  readonly survey: PointSurvey;
  /** Says what was left out. */
  readonly notes: readonly string[];
}

/** If the last piece of a source cannot be read, an earlier one can prove the rest. */
const MAX_PIECES = 3;
const TIMEOUT_MS = 20_000;

/**
 * Lets a member with quorum prove that its log has the last entry of each source that names its
 * history. After `--force-new-cluster`, the name stays the same until an agent has seen the fork.
 *
 * @returns `forked` if the member has now recorded that a history ended, so the survey is outdated.
 */
export async function compareEnds(task: SourceTask, survey: PointSurvey): Promise<ProvenSurvey | 'forked'> {
  const serving = servingHosts(survey.hosts.assessment.hosts).filter(
    ({ followsLog, histories }) => followsLog === true && histories !== undefined,
  );
  const judge = serving.find(({ agent }) => agent === task.planner.coordinator) ?? serving[0];
  if (judge?.histories === undefined) return { survey, notes: [] };
  // The agents of these members compare their own pieces with the same log.
  const proven = serving.filter((host) => lists(host, judge) && lists(judge, host));
  const { present } = judge.histories;
  const unproven: Piece[] = [];
  const notes: string[] = [];
  for (const [source, pieces] of piecesBySource(survey, present)) {
    if (proven.some(({ agent }) => agent === source)) continue;
    const found = await findProvenIndex(task, judge.agent, pieces);
    if (found === 'forked') return found;
    unproven.push(...pieces.filter(({ lastIndex }) => lastIndex > found.index));
    if (found.problem !== undefined)
      notes.push(`Left out ${found.index > 0 ? 'the end of ' : ''}the log of ${source}: ${found.problem}`);
  }
  return { survey: unproven.length === 0 ? survey : withoutPieces(survey, unproven, present), notes };
}

/** Returns up to which index the member has the entries of these pieces. The newest is the first. */
async function findProvenIndex(
  { planner, signal }: SourceTask,
  agent: string,
  pieces: readonly Piece[],
): Promise<{ readonly index: number; readonly problem: string | undefined } | 'forked'> {
  let problem: string | undefined;
  for (const piece of pieces.slice(0, MAX_PIECES)) {
    const end = await readEndOf(piece, signal).catch((error: unknown) => {
      problem ??= messageOf(error);
      return undefined;
    });
    // The index alone can show a fork, but does not prove that there is none.
    const { found } = await planner
      .call(agent, 'history.compare', end ?? endOfPiece(piece, undefined), { timeoutMs: TIMEOUT_MS, signal })
      .catch(() => ({ found: 'unknown' }));
    signal.throwIfAborted();
    if (found === 'forked') return found;
    if (found === 'unknown')
      return { index: 0, problem: `the member on ${agent} did not confirm that the cluster continues it` };
    if (end !== undefined) return { index: piece.lastIndex, problem };
  }
  return { index: 0, problem };
}

/** Also leaves out the snapshots of that stretch which no other source has. */
function withoutPieces(survey: PointSurvey, unproven: readonly Piece[], present: ChainId): PointSurvey {
  const isUnproven = (manifest: SnapshotManifest): boolean => {
    const holders = holdersOf(survey, manifest);
    const { afterIndex } = logStartOf(manifest);
    return (
      compareHistories(manifest, present) !== 'other' &&
      (holders.length > 0 ? holders : [survey.store.log?.reader.name]).every((name) =>
        unproven.some(({ source, firstIndex }) => source.name === name && firstIndex <= afterIndex),
      )
    );
  };
  const left = new Set(unproven);
  return {
    ...survey,
    snapshots: survey.snapshots.filter((manifest) => !isUnproven(manifest)),
    pieces: survey.pieces.filter((piece) => !left.has(piece)),
  };
}

function lists({ etcd }: HostEvidence, other: HostEvidence): boolean {
  return etcd?.members.some(({ id }) => id === other.etcd?.memberId) === true;
}

/** Returns the pieces of each source that seem to be from a history, the newest first. */
function piecesBySource(survey: PointSurvey, present: ChainId): [string, Piece[]][] {
  const { ended } = recordsOfHosts(survey.hosts.assessment);
  // New hosts can have the cluster ID of the store, so there only an equal origin counts.
  const isNamed = (piece: Piece): boolean =>
    piece.source.name === survey.store.log?.reader.name
      ? hasSameName(piece, present)
      : compareHistories(piece, present) !== 'other';
  const pieces = withoutEnded(survey.pieces.filter(isNamed), ended).sort((a, b) => b.lastIndex - a.lastIndex);
  const names = new Set(pieces.map(({ source }) => source.name));
  return [...names].map((name) => [name, pieces.filter(({ source }) => source.name === name)]);
}
