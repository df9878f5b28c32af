import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/age.ts';
import type { PieceSummary } from '../../formats/log-piece.ts';

// Sorts pieces into histories. Pure.

export interface Chain<P extends PieceSummary = PieceSummary> {
  readonly clusterId: string;
  /** The pieces keep the order in which the caller gave them. */
  readonly pieces: readonly P[];
}

/**
 * Returns the histories of some pieces, the one with the highest revision first. Wiped hosts get their old
 * cluster ID again, so one ID can have several.
 */
export function chainsOf<P extends PieceSummary>(pieces: readonly P[]): Chain<P>[] {
  return [...new Set(pieces.map(({ clusterId }) => clusterId))]
    .flatMap((clusterId) =>
      historiesOf(pieces.filter((piece) => piece.clusterId === clusterId)).map((own) => ({
        clusterId,
        pieces: own,
      })),
    )
    .sort((a, b) => highestRevisionOf(b) - highestRevisionOf(a));
}

/** Returns an upper bound of the revision at the end of a chain. */
export function highestRevisionOf({ pieces }: Pick<Chain, 'pieces'>): number {
  return pieces.reduce((highest, { revisionAtMost = 0 }) => Math.max(highest, revisionAtMost), 0);
}

/** Groups pieces by origin. Those without one join the longest history that they fit. */
function historiesOf<P extends PieceSummary>(pieces: readonly P[]): P[][] {
  const withOrigin = (origin: string | undefined): P[] => pieces.filter((piece) => piece.origin === origin);
  const unknown = withOrigin(undefined);
  const origins = [...new Set(pieces.flatMap(({ origin }) => origin ?? []))].sort(
    (a, b) => (lastOf(withOrigin(b))?.lastIndex ?? 0) - (lastOf(withOrigin(a))?.lastIndex ?? 0),
  );
  const home = origins.find(
    (origin) => !goesBack(withOrigin(origin), unknown) && !goesBack(unknown, withOrigin(origin)),
  );
  const known = origins.map((origin) => pieces.filter((piece) => (piece.origin ?? home) === origin));
  return home === undefined && unknown.length > 0 ? [...known, unknown] : known;
}

/** Whether a log was shorter than another one had been before, by more than a member can lag. */
function goesBack(pieces: readonly PieceSummary[], others: readonly PieceSummary[]): boolean {
  const last = lastOf(pieces);
  if (last === undefined) return false;
  const { lastIndex, lastMs = -Infinity } = last;
  return others.some(
    (other) => other.lastIndex > lastIndex && (other.lastMs ?? Infinity) + MAX_CLOCK_DIFFERENCE_MS < lastMs,
  );
}

function lastOf(pieces: readonly PieceSummary[]): PieceSummary | undefined {
  return pieces.toSorted((a, b) => a.lastIndex - b.lastIndex).at(-1);
}
