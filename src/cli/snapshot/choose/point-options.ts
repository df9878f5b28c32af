import type { Command } from 'commander';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatAge } from '../../../base/text/age.ts';
import { formatCount } from '../../../base/text/units.ts';
import { historyId } from '../../../formats/cluster/history.ts';
import type { ReachedPoint, WantedPoint } from '../../../formats/log/point.ts';
import type { IdKind } from '../../../formats/methods/control.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { Session } from '../../session.ts';
import { formatLocalTime, givenMomentMs } from '../../terminal/given-moment.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import { formatFields, indent } from '../../terminal/table.ts';
import { warningPrinter } from '../../terminal/warning.ts';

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
    return /^(just )?now$/.test(at.trim())
      ? { by: 'now' }
      : { by: 'time', atMs: givenMomentMs('--at', at, nowMs) };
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
  const newest = `the newest point that can be proved ${isDefault ? '(the default with the log)' : 'in its history'}`;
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

/** Returns the name of a snapshot. For a point, the agent makes one, or has it from an earlier look. */
export async function snapshotFor(
  session: Session,
  which: string | WantedPoint,
  { signal = session.surroundings.stdoutGone, keysOnly = true } = {},
): Promise<string> {
  if (typeof which === 'string') return which;
  const { manifest, point } = await session.call(
    'snapshot.point',
    { point: which, identities: [], ...(which.by === 'revision' && keysOnly ? { keysOnly: true } : {}) },
    { signal },
  );
  session.note(['Point in time', ...indent(pointLines(point, session.surroundings.clock.now()))]);
  point.warnings.forEach(warningPrinter(session.surroundings.terminal));
  return manifest.id;
}

/** Adds the options with which a command takes a point in place of a snapshot. */
export function withPointOptions(command: Command): Command {
  return command
    .option('--at <time>', `use this point in place of a snapshot: ${TIME_FORMS}`)
    .option('--revision <n>', 'use this revision, from the log or from inside the snapshot')
    .option('--history <id>', HISTORY_OPTION);
}

/** Returns the named snapshot, or else the point. @throws {AgentError} `USAGE` */
export function snapshotOrPoint(
  session: Session,
  named: string | undefined,
  options: PointOptions,
): string | WantedPoint {
  const point = wantedPointOf(options, session.surroundings.clock.now(), named);
  const which = named ?? point;
  if (which === undefined) throw new AgentError('USAGE', 'name a snapshot, or use --at TIME or --revision N');
  return which;
}

/** Returns a snapshot that ends at `--revision`, for commands that use the whole file. */
export async function wholeSnapshotFor(
  session: Session,
  named: string | undefined,
  options: PointOptions,
): Promise<string> {
  const which = snapshotOrPoint(session, named, options);
  if (named !== undefined && options.revision !== undefined)
    throw new AgentError('USAGE', 'use either --revision or a snapshot');
  return await snapshotFor(session, which, { keysOnly: false });
}

/** Splits `[SNAPSHOT] LAST`. With a point, the snapshot can be missing. @throws {AgentError} `USAGE` */
export function withLastArgument(
  [first, second]: readonly (string | undefined)[],
  name: string,
  { at, revision, history }: PointOptions,
): { readonly named: string | undefined; readonly last: string } {
  if (second !== undefined) return { named: first, last: second };
  if (first !== undefined && (at ?? revision ?? history) !== undefined)
    return { named: undefined, last: first };
  throw new AgentError('USAGE', `name a snapshot and a ${name}, or a ${name} with --at TIME or --revision N`);
}
