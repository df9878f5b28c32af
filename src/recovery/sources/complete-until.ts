import { MAX_LOOK_DISTANCE_MS } from '../../backup/pieces/coverage.ts';
import { hasWrite } from '../../backup/pieces/entry-kinds.ts';
import { readChain } from '../../backup/pieces/read-chain.ts';
import { readEntry } from '../../backup/points/joints.ts';
import { lastEntryIn } from '../../formats/snapshot/member-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { reachOf } from './choose-source.ts';
import type { ChosenSurvey } from './within-history.ts';

/**
 * Returns a time before which the newest point lacks no acknowledged write, in milliseconds since 1970.
 * It is the last time at which an agent proved, with a linearizable read, that its log was complete.
 * `undefined` if nothing proves such a time, or if another history or cluster has writes of its own.
 *
 * @throws {AgentError} `LOG_GAP`
 */
export async function findCompleteMs(
  survey: ChosenSurvey,
  point: SnapshotManifest,
  signal: AbortSignal,
): Promise<number | undefined> {
  const { route } = reachOf(survey, point) ?? {};
  const afterIndex = lastEntryIn(point);
  if (route === undefined || afterIndex === undefined || hasOtherWrites(survey)) return undefined;
  const { pieces, lastIndex } = route;
  if (await hasWrite(readChain(pieces, { afterIndex, lastIndex }, signal))) return undefined;
  const [last] = pieces.toSorted((a, b) => b.lastIndex - a.lastIndex || (b.lastMs ?? 0) - (a.lastMs ?? 0));
  const run = last && (await readEntry([last], last.lastIndex, signal));
  return run?.note && provenMs({ ...run, completeMs: run.note.completeMs }, last?.lastMs);
}

/** After the last mark, a leader counts as current between two questions, although it can be cut off. */
function provenMs(
  { atMs = Infinity, completeMs = 0 }: Partial<Record<'atMs' | 'completeMs', number | undefined>>,
  idleUntilMs = 0,
): number | undefined {
  return Math.max(completeMs, idleUntilMs > atMs ? idleUntilMs - MAX_LOOK_DISTANCE_MS : 0) || undefined;
}

function hasOtherWrites({ notes, hosts: { assessment } }: ChosenSurvey): boolean {
  const { otherData, displaced, hosts } = assessment;
  return (
    [notes, otherData, displaced].flat().length > 0 || hosts.some(({ stray }) => stray?.hasWrites === true)
  );
}
