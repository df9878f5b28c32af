import { formatAge } from '../../base/age.ts';
import { AgentError } from '../../base/agent-error.ts';
import { formatCount } from '../../base/units.ts';
import type { IdKind } from '../../formats/control.ts';
import { historyId } from '../../formats/history.ts';
import type { ReachedPoint, WantedPoint } from '../../formats/point.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { Session } from '../session.ts';
import { formatLocalTime, givenMomentMs } from '../terminal/given-moment.ts';
import { wholeNumber } from '../terminal/option-values.ts';
import { formatFields } from '../terminal/table.ts';

export interface PointOptions {
  readonly at?: string;
  readonly revision?: string;
  readonly history?: string;
  readonly skipUnreadable?: true;
}

export const HISTORY_OPTION = 'use the end of this history, or its --revision';
export const SKIP_OPTION = 'with --at now: go on if newer writes cannot be read';
export const TIME_FORMS = '2026-12-26T16:59:57Z, 16:59:57, "10m ago" or now';

/**
 * Returns the point that `--at`, `--revision` or `--history` names.
 *
 * @param snapshot - The snapshot that the operator also named.
 * @throws {AgentError} `USAGE`
 */
export function wantedPointOf(
  options: PointOptions,
  nowMs: number,
  snapshot?: string,
): WantedPoint | undefined {
  const point = pointInHistory(options, nowMs, snapshot);
  if (options.skipUnreadable !== true) return point;
  if (point?.by !== 'now') throw new AgentError('USAGE', '--skip-unreadable needs `--at now` or --history');
  return { ...point, skipsUnreadable: true };
}

function pointInHistory(options: PointOptions, nowMs: number, snapshot?: string): WantedPoint | undefined {
  const [point, history] = [pointOf(options, nowMs, snapshot), options.history?.trim().toLowerCase()];
  if (history === undefined) return point;
  if (!historyId.safeParse(history).success)
    throw new AgentError(
      'USAGE',
      `--history ${history}: must be the ID of a history, as \`lifeboat status\` prints it`,
    );
  if (snapshot !== undefined) throw new AgentError('USAGE', 'use either --history or a snapshot');
  if (point?.by === 'time')
    throw new AgentError('USAGE', 'use either --history or --at: a time means the history that served then');
  return { by: 'now', ...point, history };
}

function pointOf({ at, revision }: PointOptions, nowMs: number, snapshot?: string): WantedPoint | undefined {
  if (at !== undefined && (revision ?? snapshot) !== undefined)
    throw new AgentError(
      'USAGE',
      `use either --at or ${revision === undefined ? 'a snapshot' : '--revision'}`,
    );
  if (at !== undefined)
    return at.trim() === 'now' ? { by: 'now' } : { by: 'time', atMs: givenMomentMs('--at', at, nowMs) };
  if (revision === undefined) return undefined;
  // The agent finds the best snapshot for a revision by itself.
  return {
    by: 'revision',
    revision: parseRevision(revision),
    ...(snapshot === undefined || snapshot === 'latest' ? {} : { snapshot }),
  };
}

/** Also takes a number with commas, as plans print it. @throws {AgentError} `USAGE` */
export function parseRevision(text: string): number {
  return wholeNumber('--revision', /^\d{1,3}(,\d{3})+$/.test(text) ? text.replaceAll(',', '') : text);
}

export async function withWholeId(session: Session, of: IdKind, point: WantedPoint): Promise<WantedPoint> {
  if (point.by !== 'revision' || point.snapshot === undefined) return point;
  return { ...point, snapshot: await wholeId(session, of, point.snapshot) };
}

export function pointLines(
  { by, isDefault, at, revision, madeFrom, history, check }: ReachedPoint,
  nowMs: number,
): string[] {
  const newest = `the newest point that can be proved ${isDefault ? '(--at now, the default with the log)' : 'in its history'}`;
  return formatFields([
    ['chosen', by === 'now' ? newest : undefined],
    [
      'time',
      at === undefined ? 'unknown' : formatLocalTime(Date.parse(at), () => 0).replace('+00:00', 'UTC'),
    ],
    [
      'local time',
      at === undefined ? undefined : `${formatLocalTime(Date.parse(at))}, ${formatAge(at, nowMs)}`,
    ],
    ['revision', formatCount(revision)],
    ['history', history],
    ['made from', madeFrom],
    ['checked', check?.summary],
  ]);
}
