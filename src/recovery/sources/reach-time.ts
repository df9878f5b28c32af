import { logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { areInConflict } from '../../backup/pieces/log-block.ts';
import type { Piece } from '../../backup/pieces/log-source.ts';
import { readChain, type EntryRun } from '../../backup/pieces/read-chain.ts';
import type { RunsAfter } from '../../backup/points/check-ahead.ts';
import { chooseBase } from '../../backup/points/choose-point.ts';
import { makePointSnapshot } from '../../backup/points/make-point-snapshot.ts';
import { placeTime, type Clocks } from '../../backup/points/place-time.ts';
import type { Route } from '../../backup/points/point-bases.ts';
import type { TimeReading } from '../../backup/points/read-marks.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import { momentText } from '../../base/text/moment-text.ts';
import { isClockOff } from '../../health/assessment/members/clock-offset.ts';
import type { Source } from './choose-source.ts';
import type { Found } from './newest-point.ts';
import { bringHere, holdersOf } from './point-survey.ts';
import type { SourceTask } from './source-task.ts';
import { inCluster, usingBase } from './with-other-sources.ts';
import type { ChosenSurvey } from './within-history.ts';

const CLOCK_TIMEOUT_MS = 3000;

/**
 * Makes the snapshot of a time: first finds its entry in the marks, then a base up to that entry.
 *
 * @throws {AgentError} `LOG_GAP`, and the errors of `makePointSnapshot`.
 */
export async function reachTime(
  task: SourceTask,
  survey: ChosenSurvey,
  { route, refusal, atMs }: Extract<Source, { from: 'log to time' }>,
): Promise<Found> {
  const { points, onProgress, signal } = task;
  const clocks = await readClocks(task, survey);
  const reading = await inCluster(route, () => placeTime(route, { atMs, clocks }, signal)).catch(
    (error: unknown) => {
      throw refusal ?? error;
    },
  );
  const chosen = chooseBase(route, reading, atMs);
  if (chosen === undefined)
    throw (
      refusal ??
      new AgentError(
        'LOG_GAP',
        `by the clock of ${reading.clock}, no snapshot is from before ${momentText(atMs)}`,
      )
    );
  const manifest = await usingBase(chosen.manifest, async () => {
    const base = await bringHere(task, chosen.manifest, holdersOf(survey, chosen.manifest));
    if (chosen.index > reading.quietIndex) return base;
    if (chosen.index >= reading.index) {
      requireLink(base.history?.link, reading);
      return base;
    }
    const runs = endingAt(
      reading,
      readChain(route.pieces, { ...logStartOf(base), lastIndex: reading.index }, signal),
    );
    const point = {
      base,
      runs,
      target: { index: reading.index },
      runsAfter: runsOf(route, signal),
      atMs,
      onProgress,
    };
    return await makePointSnapshot(points, point, signal);
  });
  const hasUnplaced = chosen.index > reading.quietIndex && chosen.index >= reading.lastIndex;
  const warnings =
    clocks.skewed.length === 0
      ? []
      : [
          `The time is by the clock of ${reading.clock}. That of ${clocks.skewed.join(' and ')} differs: see \`lifeboat doctor\`.`,
        ];
  return {
    manifest,
    holders: [clocks.self],
    warnings,
    reading: hasUnplaced ? { ...reading, unplaced: undefined } : reading,
  };
}

export function runsOf({ pieces, lastIndex }: Route<Piece>, signal: AbortSignal): RunsAfter {
  return (afterIndex) => readChain(pieces, { afterIndex, lastIndex }, signal);
}

async function* endingAt(reading: TimeReading, runs: AsyncIterable<EntryRun>): AsyncGenerator<EntryRun> {
  for await (const run of runs) {
    if (run.entries.at(-1)?.index === reading.index) requireLink(run.link, reading);
    yield run;
  }
}

function requireLink(link: string | undefined, reading: TimeReading): void {
  if (areInConflict(link, reading.link))
    throw new AgentError(
      'REPLAY_MISMATCH',
      `entry ${reading.index} in the recorded times of ${reading.clock} is from another history than the snapshot`,
    );
}

async function readClocks(
  { planner, archive, signal }: SourceTask,
  { hosts }: ChosenSurvey,
): Promise<Clocks> {
  const { coordinator: self, call, clock } = planner;
  const peers = hosts.assessment.hosts.map(({ agent }) => agent).filter((agent) => agent !== self);
  const differs = await Promise.all(
    peers.map(async (peer) => {
      const sentAtMs = clock.now();
      const answer = await call(peer, 'host.clock', {}, { timeoutMs: CLOCK_TIMEOUT_MS, signal }).catch(
        () => undefined,
      );
      return (
        answer !== undefined &&
        isClockOff([{ sentAtMs, peerTimeMs: answer.nowMs, receivedAtMs: clock.now() }])
      );
    }),
  );
  return {
    self,
    nowMs: clock.now(),
    repeated: archive?.state.repeated ?? [],
    skewed: peers.filter((_, place) => differs[place]),
  };
}
