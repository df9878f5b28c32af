import type { ArchiveState } from '../../../backup/archive/log-archive.ts';
import { chainsOf } from '../../../backup/histories/group-files.ts';
import { coveredTimes } from '../../../backup/pieces/coverage.ts';
import { firstTimeOf, routesOf } from '../../../backup/points/point-bases.ts';
import { formatDuration } from '../../../base/text/units.ts';
import { compareHistories } from '../../../formats/cluster/history.ts';
import type { PieceSummary } from '../../../formats/log/log-piece.ts';
import type { LogStatus } from '../../../formats/log/log-status.ts';
import { lastLogProof } from '../../../formats/snapshot/log-proof.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { coveredListOf } from './covered-times.ts';

/** Looks may fail this long without a report, as each start and election fails one or two. */
const PROBLEM_GRACE_MS = 5000;
/** Looks may fail this long after a member begins to serve, without a report. */
const START_GRACE_MS = 15_000;
/** How long a look, or the snapshot after a gap, may take before the status reports it. */
const WORK_GRACE_MS = 60_000;

/** What a host knows about its log. Times are milliseconds since 1970. */
export interface LogFacts {
  readonly archive: ArchiveState;
  /** Whether the member has quorum, and no restore runs. Otherwise, other problems name the cause. */
  readonly canFollow: boolean;
  /** The last time at which `canFollow` was seen to be false. */
  readonly blockedAtMs?: number | undefined;
  readonly startedAtMs: number;
  /** The pieces and snapshots of this host. Missing if the disk does not answer. */
  readonly stored:
    { readonly pieces: readonly PieceSummary[]; readonly manifests: readonly SnapshotManifest[] } | undefined;
}

/** Returns what the pieces of a host cover, and what is wrong with them. Pure. */
export function describeLog(facts: LogFacts, nowMs: number): LogStatus {
  const { archive, canFollow, stored } = facts;
  const notFollowed = canFollow ? whyNotFollowed(facts, nowMs) : undefined;
  if (stored === undefined) return { notFollowed };
  const { chain } = archive;
  // The status uses the same stretches and bases as `--at`, also those from before a restore.
  const routes = routesOf(chainsOf({ snapshots: stored.manifests, pieces: stored.pieces }), stored.manifests);
  const newest = routes
    .filter(({ pieces }) =>
      pieces.some((piece) => chain !== undefined && compareHistories(piece, chain) !== 'other'),
    )
    .sort((a, b) => a.lastIndex - b.lastIndex)
    .at(-1);
  const isDue = newest !== undefined && canFollow && nowMs - firstTimeOf(newest) > WORK_GRACE_MS;
  return {
    covered: chain && coveredListOf(routes.flatMap(({ pieces, bases }) => coveredTimes(pieces, bases))),
    sizeBytes: stored.pieces.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    notFollowed,
    lacksBase: isDue && newest.bases.length === 0,
    cut: archive.cut,
    failedProof: failedProofOf(stored.manifests),
  };
}

function whyNotFollowed(
  { archive, startedAtMs, blockedAtMs = -Infinity }: LogFacts,
  nowMs: number,
): string | undefined {
  const { problem, lookedAtMs = startedAtMs } = archive;
  if (archive.awaitsEntry === true || Math.abs(nowMs - blockedAtMs) < START_GRACE_MS) return undefined;
  const ageMs = nowMs - lookedAtMs;
  if (problem !== undefined) return ageMs > PROBLEM_GRACE_MS ? problem.slice(0, 2048) : undefined;
  return ageMs > WORK_GRACE_MS
    ? `it has not reached the end of the member's log for ${formatDuration(ageMs)}. A disk is slow, or hangs`
    : undefined;
}

function failedProofOf(manifests: readonly SnapshotManifest[]): LogStatus['failedProof'] {
  const proof = lastLogProof(manifests);
  return proof?.outcome === 'failed' ? { at: proof.at, message: proof.message } : undefined;
}
