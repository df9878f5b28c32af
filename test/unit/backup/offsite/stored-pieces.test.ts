import { Readable } from 'node:stream';
import { describe, expect, test } from 'vitest';
import { ChainUpload } from '../../../../src/backup/offsite/log-upload/chain-upload.ts';
import { collectBlocks } from '../../../../src/backup/offsite/log-upload/collect-blocks.ts';
import { mergeFacts } from '../../../../src/backup/offsite/log-upload/stored-facts.ts';
import { expirePieces, type StoredBase } from '../../../../src/backup/offsite/retention/expire-pieces.ts';
import { findDoubtful, type StoredPiece } from '../../../../src/backup/offsite/stored-log/list-pieces.ts';
import {
  parsePieceName,
  pieceNameOf,
  startOfNames,
} from '../../../../src/backup/offsite/stored-log/piece-names.ts';
import { encodeBlock, type LogBlock } from '../../../../src/backup/pieces/log-block.ts';
import { isRemoteName } from '../../../../src/backup/stores/remote/remote-name.ts';
import type { StoredFacts } from '../../../../src/formats/offsite/log-upload.ts';
import { CLUSTER_ID } from '../../../support/log/sample-pieces.ts';

const { signal } = new AbortController();
const HOUR_MS = 3_600_000;

/** Entry N was written and stored at hour N. */
function piece(firstIndex: number, lastIndex = firstIndex, changes: Partial<StoredPiece> = {}): StoredPiece {
  const endMs = lastIndex * HOUR_MS;
  const times = { afterMs: (firstIndex - 1) * HOUR_MS, firstMs: firstIndex * HOUR_MS, lastMs: endMs, endMs };
  const place = {
    name: `${firstIndex}-${lastIndex}`,
    clusterId: CLUSTER_ID,
    sizeBytes: 1,
    storedAtMs: endMs,
  };
  return { firstIndex, lastIndex, revisionAtMost: lastIndex, ...times, ...place, ...changes };
}

function facts(by: string, ...ranges: (readonly [number, number])[]): StoredFacts {
  return { by, ranges: ranges.map(([firstIndex, lastIndex]) => ({ firstIndex, lastIndex })) };
}

/** The request is a put, or a range. */
function block(index: number, { isWrite = true, atMs = index * 500 } = {}): LogBlock {
  const request = Buffer.from([isWrite ? 0x22 : 0x1a, 0]);
  return encodeBlock([{ index, term: 2, request }], {
    afterMs: (index - 1) * 500,
    atMs,
    previousDigest: undefined,
  });
}

function hostWith(blocks: readonly LogBlock[], stored: StoredFacts): ChainUpload {
  const blocksAfter = (_chain: unknown, index: number): AsyncIterable<LogBlock> =>
    Readable.from(blocks.filter(({ lastIndex }) => lastIndex > index));
  const upload = new ChainUpload({ clusterId: CLUSTER_ID }, { blocksAfter });
  upload.lastIndex = blocks.at(-1)?.lastIndex ?? 0;
  upload.learn(stored);
  return upload;
}

describe('the name of a piece', () => {
  const [endMs, large] = [Date.parse('2026-12-27T00:47:09Z'), 10 ** 15 - 1];

  test.each([
    { origin: 'a'.repeat(64), afterMs: endMs - 9, firstMs: endMs - 5, lastMs: endMs, revisionAtMost: large },
    {},
  ])('has its summary, and sorts by its end', (known) => {
    const summary = { clusterId: CLUSTER_ID, firstIndex: large - 1, lastIndex: large, endMs, ...known };
    const name = pieceNameOf(summary, '0123abcd');
    expect(name).toMatch(/^log\/20261227T0040Z\//);
    expect(isRemoteName(name)).toBe(true);
    expect(parsePieceName(name)).toEqual({ ...summary, name });
    expect([startOfNames(endMs) < name, name < startOfNames(endMs + 1)]).toEqual([true, true]);
    expect(parsePieceName(name.replace('T0040Z', 'T0050Z'))).toBeUndefined();
  });
});

test('a list checks the ends, overlaps and false times, and not the pieces between', () => {
  const names = (pieces: readonly StoredPiece[]): string[] => findDoubtful(pieces, 0).map(({ name }) => name);
  const run = [1, 2, 3, 4, 5, 6, 7].map((index) => piece(index));
  expect(names(run)).toEqual(['1-1', '7-7']);
  expect(names([...run, piece(4, 6)])).toContain('4-6');
  expect(names([...run, piece(4, 4, { name: 'other', origin: 'a' })])).toContain('other');
  expect(names(run.with(3, piece(4, 4, { lastMs: 9 * HOUR_MS })))).toContain('4-4');
  expect(names(run.with(3, piece(4, 4, { revisionAtMost: 1 })))).toContain('4-4');
});

describe('the next upload', () => {
  test('waits for a write, but not after entries that this host has missed', async () => {
    const quiet = hostWith([block(5), block(6, { isWrite: false })], facts('h1', [1, 5]));
    expect([await quiet.findLack(signal), quiet.safeIndex]).toEqual([undefined, 6]);
    for (const blocks of [[block(6, { isWrite: false }), block(7)], [block(8, { isWrite: false })]])
      expect(await hostWith(blocks, facts('h1', [1, 5])).findLack(signal)).toMatchObject({ afterIndex: 5 });
  });

  test('fills a gap that the uploader had, if this host can', async () => {
    const stored = facts('h1', [1, 5], [8, 9]);
    const all = [6, 7, 8, 9].map((index) => block(index));
    expect(await hostWith(all, stored).findLack(signal)).toEqual({ afterIndex: 5, beforeIndex: 8 });
    expect(await hostWith(all.slice(2), stored).findLack(signal)).toBeUndefined();
  });

  test.each([
    ['a gap', [block(1), block(2), block(4)], Infinity, true],
    ['a pause', [block(1), block(2), block(3, { atMs: 60_000 })], Infinity, true],
    ['what the store has', [block(1), block(2), block(3)], 3, false],
  ])('ends before %s', async (_, blocks, beforeIndex, hasMore) => {
    const collected = await collectBlocks(Readable.from(blocks), { beforeIndex, isEncrypted: true });
    expect(collected).toEqual({ blocks: blocks.slice(0, 2), hasMore });
  });

  test('is that of one host, in whichever order two hosts hear of each other', () => {
    for (const other of [facts('h2', [4, 9]), facts('h2', [4, 7])]) {
      const one = facts('h1', [1, 7]);
      expect(mergeFacts(one, other)).toEqual(mergeFacts(other, one));
      expect(mergeFacts(one, other)).toMatchObject({ by: 'h2', ranges: [{ firstIndex: 1 }] });
    }
  });
});

describe('the expiry of pieces', () => {
  function expire(
    pieces: readonly StoredPiece[],
    bases: readonly (number | StoredBase)[],
    hour: number,
  ): unknown {
    const all = bases.map((index) =>
      typeof index === 'number'
        ? { id: `${index}`, clusterId: CLUSTER_ID, index, takenAtMs: index * HOUR_MS }
        : index,
    );
    const { expired, baseIds } = expirePieces(pieces, all, hour * HOUR_MS);
    return { expired: expired.map(({ firstIndex }) => firstIndex), bases: [...baseIds] };
  }
  const run = (...indices: number[]): StoredPiece[] => indices.map((index) => piece(index));

  test('keeps the last base before the window, and the next one', () => {
    expect(expire(run(1, 2, 3, 4, 5, 6, 7), [0, 2, 6, 7], 5)).toEqual({ expired: [1, 2], bases: ['2', '6'] });
  });

  test('keeps a base for each stretch in the window', () => {
    expect(expire(run(1, 3, 4, 5, 8, 9), [0, 3, 7], 5)).toEqual({ expired: [1, 3], bases: ['3', '7'] });
  });

  test('keeps the last writes of a cluster that has stopped, until another one stores its log', () => {
    expect(expire(run(1, 2, 3), [0, 2], 99)).toEqual({ expired: [1, 2], bases: ['2'] });
    const next = piece(100, 100, { clusterId: 'f'.repeat(16) });
    expect(expire([...run(1, 2, 3), next], [0, 2], 99)).toEqual({ expired: [1, 2, 3], bases: [] });
  });

  test('does not follow the index of a copy from an earlier history', () => {
    const earlier = { id: 'earlier', clusterId: CLUSTER_ID, index: 4, takenAtMs: 0 };
    expect(expire(run(1, 2, 3, 4, 5), [earlier], 5)).toMatchObject({ expired: [] });
  });
});
