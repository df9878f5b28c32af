import { expect, test } from 'vitest';
import { coveredTimes } from '../../../../src/backup/pieces/coverage.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { readChain } from '../../../../src/backup/pieces/read-chain.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import { sampleEntry, samplePiece } from '../../../support/log/sample-pieces.ts';

async function read(pieces: Piece[], afterIndex: number, lastIndex: number) {
  const entries = [];
  for await (const run of readChain(pieces, { afterIndex, lastIndex }, new AbortController().signal))
    entries.push(...run.entries);
  return entries;
}

const entriesFrom = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, n) => sampleEntry(first + n));

const flipAt = (at: number) => (bytes: Buffer) => bytes.fill(bytes.readUInt8(at) ^ 1, at, at + 1);

test('pieces of several hosts, with other borders, give each entry once', async () => {
  const pieces = [samplePiece(1, 10), samplePiece(21, 30), samplePiece(6, 25, { blockEntries: 4 })];
  expect(await read(pieces, 4, 28)).toEqual(entriesFrom(5, 28));
});

test('a missing piece is a gap that names the first missing entry', async () => {
  await expect(read([samplePiece(1, 10), samplePiece(12, 20)], 0, 20)).rejects.toMatchObject({
    code: 'LOG_GAP',
    details: { lastIndex: '10' },
  });
});

test('no changed byte and no cut gives a wrong entry, and another piece takes over', async () => {
  const { sizeBytes } = samplePiece(1, 9);
  for (let at = 0; at < sizeBytes; at += 1) {
    for (const alter of [flipAt(at), (bytes: Buffer) => bytes.subarray(0, at)]) {
      const pieces = [samplePiece(1, 9, { alter }), samplePiece(1, 9, { blockEntries: 2 })];
      expect(await read(pieces, 0, 9)).toEqual(entriesFrom(1, 9));
    }
  }
  await expect(read([samplePiece(1, 9, { alter: flipAt(sizeBytes - 1) })], 0, 9)).rejects.toThrow(
    /has entry 7: memory, 1-9: .*SHA-256/,
  );
});

test.each([11, 9])('a piece of another history that begins with entry %i is not joined', async (first) => {
  const pieces = [samplePiece(1, 10), samplePiece(first, 20, { history: 'b' })];
  await expect(read(pieces, 0, 20)).rejects.toThrow('its entry 10 is from another history');
});

const seconds = (pieces: Piece[], ...indices: number[]) =>
  coveredTimes(
    pieces,
    indices.map((index) => ({ index, takenAtMs: index * 1000 })),
  ).map(({ fromMs, toMs }) => [fromMs / 1000, toMs / 1000]);

test('a time is covered from a base until the first gap', () => {
  const pieces = [samplePiece(2, 10), samplePiece(11, 20), samplePiece(31, 40)];
  expect(seconds(pieces)).toEqual([]);
  expect(seconds(pieces, 5, 25)).toEqual([[5, 20]]);
  expect(seconds(pieces, 5, 30)).toEqual([
    [5, 20],
    [30, 40],
  ]);
});

test('a snapshot of an earlier history is no base, although the chain has its index', () => {
  expect(coveredTimes([samplePiece(11, 20)], [{ index: 15, takenAtMs: 9000 }])).toEqual([]);
});

test('an idle time is covered, and a pause of the agent only if another host followed the log', () => {
  const afterIdle = { ...samplePiece(11, 20), afterMs: 90_000, firstMs: 90_500, lastMs: 99_000 };
  expect(seconds([samplePiece(2, 10), afterIdle], 5)).toEqual([[5, 99]]);
  const paused = [samplePiece(2, 10), samplePiece(11, 30, { blockEntries: 10 })];
  expect(seconds(paused, 5)).toEqual([
    [5, 10],
    [20, 30],
  ]);
  expect(seconds([...paused, samplePiece(8, 22)], 5)).toEqual([[5, 30]]);
});

test('a piece that is put first gives the marks, also if the list has it again', async () => {
  // A member that was away finds all entries in one late look.
  const [late, current] = [samplePiece(1, 9, { blockEntries: 9 }), samplePiece(1, 9)];
  const runs = readChain(
    [current, late, current],
    { afterIndex: 0, lastIndex: 9 },
    new AbortController().signal,
  );
  expect((await collect(runs)).map(({ atMs }) => atMs)).toEqual([3000, 6000, 9000]);
});
