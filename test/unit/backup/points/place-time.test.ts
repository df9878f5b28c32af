import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { ClockSteps } from '../../../../src/backup/archive/clock-steps.ts';
import { encodeBlock, linkAfter, linkIn } from '../../../../src/backup/pieces/log-block.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { encodeHeader, extendedBy, type PieceExtent } from '../../../../src/backup/pieces/piece-file.ts';
import { readChain } from '../../../../src/backup/pieces/read-chain.ts';
import { placeTime, type Clocks } from '../../../../src/backup/points/place-time.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { BlockNote } from '../../../../src/formats/log/log-piece.ts';
import { CLUSTER_ID, sampleEntry } from '../../../support/log/sample-pieces.ts';

const { signal } = new AbortController();

/** Look N finds entry N, at second `at`. The member was last current at second `current`. */
function pieceOf(agent: string, looks: readonly { at: number; current?: number }[], history = 'a'): Piece {
  const parts = [encodeHeader({ version: 1, clusterId: CLUSTER_ID, agent })];
  let [extent, link, completeBeforeMs]: [PieceExtent?, string?, number?] = [];
  for (const [place, { at, current = at }] of looks.entries()) {
    const entries = [sampleEntry(place + 1, history)];
    const note: BlockNote = { checkpoints: [], link, completeBeforeMs, completeMs: current * 1000 };
    const block = encodeBlock(entries, {
      afterMs: extent?.lastMs,
      atMs: at * 1000,
      revisionAtMost: place + 1,
      previousDigest: undefined,
      note,
    });
    [extent, link, completeBeforeMs] = [extendedBy(extent, block), linkIn(block), current * 1000];
    parts.push(block.bytes);
  }
  const source = { name: agent, list: () => Promise.resolve([]), read: () => Readable.from(parts) };
  return { firstIndex: 1, lastIndex: 1, ...extent, name: agent, clusterId: CLUSTER_ID, sizeBytes: 1, source };
}

function steady(agent: string, from = 100): Piece {
  return pieceOf(
    agent,
    [0, 3, 6, 9, 12].map((seconds) => ({ at: from + seconds })),
  );
}

const SLOW = pieceOf(
  'h1',
  [100, 104, 108, 112, 116].map((at) => ({ at, current: 100 })),
);

function place(pieces: Piece[], second: number, clocks: Partial<Clocks> = {}) {
  return placeTime(
    { pieces },
    { atMs: second * 1000, clocks: { self: 'h1', nowMs: 200_000, repeated: [], skewed: [], ...clocks } },
    signal,
  );
}

test('a write between the same two looks as the time is left out, and named', async () => {
  expect(await place([steady('h1')], 103)).toMatchObject({ index: 2, unplaced: undefined });
  expect(await place([steady('h1')], 104)).toMatchObject({ index: 2, unplaced: { writes: 1, revision: 3 } });
  expect(await place([SLOW], 104)).toMatchObject({ index: 2, unplaced: { writes: 3, revision: 5 } });
});

test('the own clock counts, whatever a peer says', async () => {
  expect(await place([steady('h1'), steady('h2', 94)], 103)).toMatchObject({ index: 2, clock: 'h1' });
});

test('a member that was behind leaves the time to peers whose clocks agree', async () => {
  await expect(place([SLOW], 109)).rejects.toThrow('the member on h1 was not known to have all writes');
  expect(await place([SLOW, steady('h2')], 109)).toMatchObject({ index: 4, clock: 'h2' });
  await expect(place([SLOW, steady('h2')], 109, { skewed: ['h2'] })).rejects.toThrow('clock of h2 differs');
  await expect(place([SLOW, steady('h2'), steady('h3', 106)], 109)).rejects.toThrow('clocks of h2 and h3');
});

test('only the times that a clock really showed twice are refused', async () => {
  let [wallMs, monotonicMs] = [0, 0];
  const steps = new ClockSteps({ ...systemClock, now: () => wallMs, monotonicMs: () => monotonicMs });
  const show = (wall: number, monotonic: number): void => {
    [wallMs, monotonicMs] = [wall * 1000, monotonic * 1000];
    steps.check();
  };
  show(90, 0);
  show(5000, 1);
  show(92, 2);
  show(108, 18);
  show(106, 19);
  const { repeated } = steps;
  await expect(place([steady('h1')], 107, { repeated })).rejects.toThrow('showed it twice');
  for (const second of [103, 112])
    expect((await place([steady('h1')], second, { repeated })).clock).toBe('h1');
});

test('a base is not continued by the entries of another history', async () => {
  const range = { afterIndex: 2, link: linkAfter(undefined, [sampleEntry(2, 'b')]), lastIndex: 3 };
  await expect(collect(readChain([steady('h1')], range, signal))).rejects.toMatchObject({
    details: { isOtherStart: true },
  });
  const fitting = pieceOf('h2', [{ at: 1 }, { at: 2 }, { at: 3 }], 'b');
  expect(await collect(readChain([steady('h1'), fitting], range, signal))).toMatchObject([{ clock: 'h2' }]);
});
