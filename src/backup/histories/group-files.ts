import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/text/age.ts';
import {
  compareHistories,
  findEnd,
  hasMadeUpOrigin,
  historyIdOf,
  originOf,
  type EndedHistory,
} from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { undatedKind } from '../catalog/ranking/dates.ts';
import type { Base } from '../pieces/coverage.ts';

// Sorts snapshots and pieces into histories. All guesses about a file without an origin are here.
// A file has none if etcd had purged the beginning of its log, or if 0.2.0 or older took the
// snapshot. A link still proves each replay. Pure.

/** The files of one history. They keep the order in which the caller gave them. */
export interface Chain<P extends PieceSummary = PieceSummary> {
  /** Missing for imported files, and for copies without a log. */
  readonly clusterId: string | undefined;
  readonly origin: string | undefined;
  /** The IDs by which records and `replaces` name the history. The first one is shown. */
  readonly names: readonly string[];
  readonly snapshots: readonly SnapshotManifest[];
  readonly pieces: readonly P[];
}

export interface Files<P extends PieceSummary = PieceSummary> {
  readonly snapshots: readonly SnapshotManifest[];
  readonly pieces: readonly P[];
}

/** What the hosts have recorded. */
interface Recorded {
  readonly present?: readonly ChainId[];
  readonly ended?: readonly EndedHistory[];
}

type File = SnapshotManifest | PieceSummary;

/** Returns the histories of some files, the one with the highest revision first. */
export function chainsOf<P extends PieceSummary>(files: Files<P>, recorded: Recorded = {}): Chain<P>[] {
  const all: File[] = [...files.snapshots, ...files.pieces];
  const knownIds = new Set(all.map(historyIdOf));
  return [...new Set(all.map(({ clusterId }) => clusterId))]
    .flatMap((clusterId) => {
      const ofCluster = <T extends { readonly clusterId?: string | undefined }>(
        some: readonly T[] = [],
      ): T[] => some.filter((each) => each.clusterId === clusterId);
      const [own, ended] = [ofCluster(all), ofCluster(recorded.ended)];
      const present = ofCluster(recorded.present);
      const { homeOf, aliasesOf } = findHomes(own, { present, ended, knownIds });
      return [...new Set(own.map(homeOf))].map((origin): Chain<P> => {
        const isHere = (file: File): boolean => file.clusterId === clusterId && homeOf(file) === origin;
        return {
          clusterId,
          origin,
          names: [...new Set([historyIdOf({ clusterId, origin }), ...aliasesOf(own.filter(isHere))])],
          snapshots: files.snapshots.filter(isHere),
          pieces: files.pieces.filter(isHere),
        };
      });
    })
    .sort((a, b) => highestRevisionOf(b) - highestRevisionOf(a));
}

/** Returns an upper bound of the revision at the end of some files. */
export function highestRevisionOf({ snapshots = [], pieces = [] }: Partial<Files>): number {
  return Math.max(highestOf(snapshots, highestRevisionIn), highestOf(pieces, highestRevisionIn));
}

/** Returns when the data of a snapshot was read, or the last time that a piece records. */
export function timeOf(file: File): number {
  return 'takenAt' in file ? Date.parse(file.takenAt) : (file.lastMs ?? file.afterMs ?? 0);
}

interface Homes {
  /** Returns the origin of the history of a file. `undefined`: the history that has none. */
  readonly homeOf: (file: File) => string | undefined;
  readonly aliasesOf: (files: readonly File[]) => string[];
}

function findHomes(
  files: readonly File[],
  { present, ended, knownIds }: Required<Recorded> & { readonly knownIds: ReadonlySet<string> },
): Homes {
  const snapshots = files.filter((file) => 'takenAt' in file);
  const isIn = (file: File, record: EndedHistory): boolean => compareHistories(file, record) === 'same';
  // 0.3.0 made up a name for the pieces of such a history when it ended, on each host another one.
  const isNameless = (record: EndedHistory): boolean =>
    record.origin === undefined ||
    (hasMadeUpOrigin(record) &&
      snapshots.every((each) => originOf(each) !== record.origin) &&
      snapshots.some((each) => isIn(each, record)));
  const nameless = ended.filter(isNameless);
  // New hosts can end an empty history, whose record has the times of all earlier files.
  const dated = ended
    .filter((record) => nameless.includes(record) || record.revision > 1)
    .sort((a, b) => Date.parse(a.replacedAt) - Date.parse(b.replacedAt));
  const homes = new Map<File, string | undefined>();
  const left: File[] = [];
  for (const file of files) {
    const origin = originOf(file);
    const isNamed = origin !== undefined && !nameless.some((record) => isIn(file, record));
    // After an undo, a record lacks its beginning. So the earliest end decides.
    const record = findEnd({ ...file, origin: undefined }, dated);
    if (isNamed) homes.set(file, origin);
    else if (record !== undefined && !nameless.includes(record)) homes.set(file, record.origin);
    else if (nameless.some((each) => isIn(file, each))) homes.set(file, undefined);
    else left.push(file);
  }
  const begun = ended.length === 0 ? [] : present;
  // Without a record of its end, the history without an origin lasts as long as its pieces.
  const lastedMs = nameless.length > 0 ? 0 : highestOf(left.filter(isPiece), timeOf);
  const candidates = namedHistoriesOf(files, homes, { begun, lastedMs }).filter(
    ({ origin }) => !ended.some((record) => record.origin === origin),
  );
  for (const [file, origin] of guessHomes(left, candidates, knownIds)) homes.set(file, origin);
  const aliasesOf = (own: readonly File[]): string[] => [
    ...nameless.filter((record) => own.some((file) => isIn(file, record))).map(historyIdOf),
    ...own
      .filter((file) => originOf(file) === undefined)
      .slice(0, 1)
      .map(historyIdOf),
  ];
  return { homeOf: (file) => homes.get(file), aliasesOf };
}

/** Gives the files of which no record tells to the last history that they can continue. */
function guessHomes(
  files: readonly File[],
  candidates: readonly Named[],
  knownIds: ReadonlySet<string>,
): (readonly [File, string | undefined])[] {
  return splitAtBeginnings(files, candidates).flatMap((between, at) => {
    const fits = (each: Named): boolean =>
      canBeOne(between, each.files) &&
      !(at === 0 && (followsFork(each, knownIds) || restartsIndex(each, files.filter(isPiece))));
    const origin = candidates.slice(0, Math.max(1, at)).findLast(fits)?.origin;
    return between.map((file) => [file, origin] as const);
  });
}

interface Named {
  readonly origin: string;
  readonly beginMs: number;
  readonly files: readonly File[];
}

/**
 * Returns the histories with an origin, the earliest first. At a fork, an agent also gives the made-up
 * origin to its older files. So such a history begins with its first file after `lastedMs`.
 */
function namedHistoriesOf(
  files: readonly File[],
  homes: ReadonlyMap<File, string | undefined>,
  { begun, lastedMs }: { readonly begun: readonly ChainId[]; readonly lastedMs: number },
): Named[] {
  const origins = new Set([...homes.values(), ...begun.map(({ origin }) => origin)]);
  return [...origins]
    .filter((origin) => origin !== undefined)
    .map((origin) => {
      const own = files.filter((file) => homes.get(file) === origin);
      const afterMs = hasMadeUpOrigin({ origin }) ? lastedMs : -Infinity;
      const beginMs = own
        .map(beginOf)
        .reduce((first, atMs) => (atMs > afterMs ? Math.min(first, atMs) : first), Infinity);
      return { origin, beginMs: own.length === 0 ? 0 : beginMs, files: own };
    })
    .sort((a, b) => a.beginMs - b.beginMs || 0);
}

function isPiece(file: File): boolean {
  return !('takenAt' in file);
}

function beginOf(file: File): number {
  return 'takenAt' in file ? timeOf(file) : (file.firstMs ?? Infinity);
}

/** Returns the files before the first history, and then those from the beginning of each. */
function splitAtBeginnings(files: readonly File[], histories: readonly Named[]): File[][] {
  const parts = [[], ...histories.map(() => [])] as File[][];
  for (const file of files) {
    const endMs = timeOf(file) + ('takenAt' in file ? (file.durationMs ?? 0) : 0);
    parts[histories.findLastIndex(({ beginMs }) => beginMs <= endMs) + 1]?.push(file);
  }
  return parts;
}

/**
 * Whether a history is known to replace another one: its origin is made up, or an operator accepted
 * it. Revisions do not show this, because the new history can soon have higher ones.
 */
function followsFork({ origin, files }: Named, knownIds: ReadonlySet<string>): boolean {
  return (
    hasMadeUpOrigin({ origin }) || files.some((file) => 'takenAt' in file && givesUpUnnamed(file, knownIds))
  );
}

/**
 * Whether a history begins after the last of some pieces, at a lower raft index. `goesBack` misses
 * this if the history passes their index, or ends, within the time by which clocks can differ.
 */
function restartsIndex({ beginMs, files }: Named, pieces: readonly File[]): boolean {
  const reached = highestOf(pieces, RAFT_INDEX.atLeast);
  const isShort = (file: File): boolean =>
    !isPiece(file) && showsPosition(file) && (RAFT_INDEX.atMost(file) ?? Infinity) < reached;
  return highestOf(pieces, timeOf) < beginMs && files.some(isShort);
}

/**
 * Whether a snapshot gives up the history of its cluster ID that has no origin. 0.3.0 wrote a name
 * there that no file has.
 *
 * @param knownIds - The IDs of the histories that have files.
 */
export function givesUpUnnamed(
  { clusterId, history }: SnapshotManifest,
  knownIds: ReadonlySet<string>,
): boolean {
  return history?.replaces?.some((id) => id === clusterId || !knownIds.has(id)) === true;
}

function canBeOne(one: readonly File[], other: readonly File[]): boolean {
  const [a = [], b = []] = [one, other].map((files) => files.filter(showsPosition));
  return ![REVISION, RAFT_INDEX].some((position) => goesBack(a, b, position) || goesBack(b, a, position));
}

/** A point has an old state, and a copied file has no time. */
function showsPosition(file: File): boolean {
  return 'takenAt' in file ? !isPointSnapshot(file) && undatedKind(file) === undefined : timeOf(file) > 0;
}

/** The bounds that a file gives of the revision or the raft index at its time. */
interface Position {
  readonly atLeast: (file: File) => number | undefined;
  readonly atMost: (file: File) => number | undefined;
}

const REVISION: Position = {
  atLeast: (file) => ('takenAt' in file ? file.revision : undefined),
  atMost: highestRevisionIn,
};

const RAFT_INDEX: Position = {
  atLeast: (file) => ('takenAt' in file ? (file.history?.index ?? file.consistentIndex) : file.lastIndex),
  atMost: (file) => ('takenAt' in file ? (file.history?.lastIndex ?? file.history?.index) : file.lastIndex),
};

function highestRevisionIn(file: File): number | undefined {
  return 'takenAt' in file ? file.revision : file.revisionAtMost;
}

/** Whether some files were still short of the end of others, later than a member can lag. */
function goesBack(earlier: readonly File[], later: readonly File[], { atLeast, atMost }: Position): boolean {
  const reached = highestOf(earlier, atLeast);
  const end = earlier.find((file) => atLeast(file) === reached);
  const measured = later.filter((file) => atMost(file) !== undefined);
  if (end === undefined) return false;
  const isEmpty = highestOf(later, highestRevisionIn) === 1 && highestOf(earlier, highestRevisionIn) > 1;
  const isAfter = (file: File): boolean =>
    timeOf(file) > timeOf(end) + (isEmpty || hasSameMember(file, end) ? 0 : MAX_CLOCK_DIFFERENCE_MS);
  const firstMs = measured.filter(isAfter).reduce((first, file) => Math.min(first, timeOf(file)), Infinity);
  const untilThen = measured.filter((file) => timeOf(file) <= firstMs);
  return firstMs < Infinity && highestOf(untilThen, atMost) < reached;
}

/** One member does not lag behind itself, and its agent has one clock. */
function hasSameMember(one: File, other: File): boolean {
  return (
    'takenAt' in one && 'takenAt' in other && one.agent === other.agent && one.memberId === other.memberId
  );
}

function highestOf<T>(items: readonly T[], valueOf: (item: T) => number | undefined): number {
  return items.reduce((highest, item) => Math.max(highest, valueOf(item) ?? 0), 0);
}

/** Leaves out the snapshots without an origin that are from before a wipe of which no record tells. */
export function sinceLastEnd(snapshots: readonly SnapshotManifest[]): SnapshotManifest[] {
  const endedMs = Math.max(...snapshots.filter(({ endsHistory }) => endsHistory).map(timeOf));
  return snapshots.filter((each) => originOf(each) !== undefined || timeOf(each) > endedMs);
}

/** Whether the pieces of its history can continue a base. Without a name or a link, its time tells. */
export function canContinue(
  base: Base & { readonly manifest: SnapshotManifest },
  { pieces, origin }: Chain,
): boolean {
  const isProven = base.history?.origin === origin && (origin ?? base.history?.link) !== undefined;
  return isProven || !pieces.some((piece) => contradicts(piece, base));
}

function contradicts(
  piece: PieceSummary,
  { manifest, index, takenAtMs }: Base & { readonly manifest: SnapshotManifest },
): boolean {
  const { firstIndex, lastIndex, afterMs = 0, revisionAtMost } = piece;
  if (firstIndex <= index && afterMs > takenAtMs + MAX_CLOCK_DIFFERENCE_MS) return true;
  if (revisionAtMost === undefined || lastIndex < index) return false;
  if (revisionAtMost < manifest.revision) return true;
  return lastIndex > index && revisionAtMost > manifest.revision && endedBefore(piece, manifest);
}

function endedBefore({ lastMs = Infinity }: PieceSummary, manifest: SnapshotManifest): boolean {
  return undatedKind(manifest) === undefined && lastMs + MAX_CLOCK_DIFFERENCE_MS < timeOf(manifest);
}
