import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { collect } from '../../base/tasks/batches.ts';
import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/text/age.ts';
import { momentText } from '../../base/text/moment-text.ts';
import { timesOf, type TimeRange } from '../pieces/coverage.ts';
import { indexOfLink } from '../pieces/log-block.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain } from '../pieces/read-chain.ts';
import type { Route } from './point-bases.ts';
import { readMarks, type TimeReading } from './read-marks.ts';

/** What this host knows about its own clock and those of its peers. */
export interface Clocks {
  readonly self: string;
  readonly nowMs: number;
  /** The times that the clock of this host showed twice. */
  readonly repeated: readonly TimeRange[];
  /** The peers whose clocks differ from that of this host now. */
  readonly skewed: readonly string[];
}

interface AskedTime {
  readonly atMs: number;
  readonly clocks: Clocks;
}

/** A source can have several pieces for a time: of two uploaders, or after a step of its clock. */
const MAX_PIECES_READ = 4;

/**
 * Turns a time into an entry of the log, by the marks of this host if they can tell. Otherwise the
 * marks of all other sources must agree.
 *
 * @throws {AgentError} `LOG_GAP` if the time is not certain, or no piece with it can be read.
 */
export async function placeTime(
  { pieces }: Pick<Route<Piece>, 'pieces'>,
  asked: AskedTime,
  signal: AbortSignal,
): Promise<TimeReading> {
  const { atMs, clocks } = asked;
  if (includes(clocks.repeated, atMs)) throw uncertain(atMs, [shownTwice(clocks.self)]);
  const results: Result[] = [];
  const readings = (): TimeReading[] => results.filter(isReading);
  for (const source of new Set(pieces.map((piece) => piece.source))) {
    if (readings().some(({ clock }) => clock === clocks.self)) break;
    results.push(
      ...(await readSource(
        pieces.filter((piece) => piece.source === source),
        asked,
        signal,
      )),
    );
  }
  const [best] = readings().sort(
    (a, b) => Number(b.isFullyRecorded) - Number(a.isFullyRecorded) || b.index - a.index,
  );
  if (best === undefined)
    throw (
      results.find((each) => each instanceof AgentError) ??
      uncertain(
        atMs,
        results.filter((each) => typeof each === 'string'),
      )
    );
  const other = readings().find((each) => contradicts(each, best));
  if (other === undefined) return best;
  const differ = `the clocks of ${best.clock} and ${other.clock} give it different writes`;
  throw uncertain(atMs, [other.clock === best.clock ? shownTwice(best.clock) : differ]);
}

/** A reading, why a piece leaves the time uncertain, or why it cannot be read. */
type Result = TimeReading | string | AgentError;

function isReading(result: Result): result is TimeReading {
  return typeof result !== 'string' && !(result instanceof AgentError);
}

function contradicts(one: TimeReading, best: TimeReading): boolean {
  // A member that was behind explains an earlier entry in the marks of release 0.2.0.
  return one.isFullyRecorded && one.lastIndex < (indexOfLink(best.link) ?? 0);
}

async function readSource(
  pieces: readonly Piece[],
  asked: AskedTime,
  signal: AbortSignal,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const start of piecesAt(pieces, asked)) {
    const result = await readMarks([start, ...pieces], asked.atMs, signal).catch((error: unknown) =>
      asAgentError(error),
    );
    signal.throwIfAborted();
    const doubt = isReading(result) ? await doubtClock(result.clock, pieces, asked, signal) : undefined;
    results.push(doubt ?? result);
  }
  return results;
}

/** Returns the pieces that cover a time, or else the last one before it. */
function piecesAt(pieces: readonly Piece[], { atMs, clocks }: AskedTime): Piece[] {
  const covering = pieces.filter((piece) => includes([timesOf(piece) ?? []].flat(), atMs));
  // While a clock was far ahead, an idle piece claimed all times up to there.
  const credible = covering.filter(({ lastMs = 0 }) => lastMs <= clocks.nowMs + MAX_CLOCK_DIFFERENCE_MS);
  if (covering.length > 0) return (credible.length > 0 ? credible : covering).slice(-MAX_PIECES_READ);
  return pieces
    .filter(({ lastMs = Infinity }) => lastMs <= atMs)
    .sort((a, b) => b.lastIndex - a.lastIndex)
    .slice(0, 1);
}

/** Returns why the marks of an agent do not count. Its last block tells the steps of its clock. */
async function doubtClock(
  agent: string,
  pieces: readonly Piece[],
  { atMs, clocks }: AskedTime,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (clocks.skewed.includes(agent)) return `the clock of ${agent} differs from that of ${clocks.self}`;
  const lastIndex = pieces.reduce((highest, piece) => Math.max(highest, piece.lastIndex), 0);
  const runs = await collect(readChain(pieces, { afterIndex: lastIndex - 1, lastIndex }, signal)).catch(
    () => [],
  );
  return runs.some(({ clock, note }) => clock === agent && includes(note?.repeated ?? [], atMs))
    ? shownTwice(agent)
    : undefined;
}

function includes(ranges: readonly TimeRange[], atMs: number): boolean {
  return ranges.some(({ fromMs, toMs }) => fromMs <= atMs && atMs <= toMs);
}

function shownTwice(agent: string): string {
  return `the clock of ${agent} was set back, and showed it twice`;
}

function uncertain(atMs: number, reasons: readonly string[]): AgentError {
  const why = [...new Set(reasons)].join('; ') || 'no host has recorded times before and after it';
  const advice = 'Find the revision with `lifeboat changes`, and use `--revision`';
  return new AgentError('LOG_GAP', `the time ${momentText(atMs)} is not certain: ${why}. ${advice}`, {
    details: { isUncertain: true },
  });
}
