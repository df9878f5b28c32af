import { expect, test } from 'vitest';
import {
  decidePieceRetention,
  localBasesOf,
  type LocalBase,
  type RetentionFacts,
} from '../../../../src/backup/archive/piece-retention.ts';
import { chooseForRoom, decideRetention } from '../../../../src/backup/catalog/retention/retention.ts';
import type { PieceSummary } from '../../../../src/formats/log/log-piece.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const HOUR_MS = 3_600_000;
const clusterId = '00000000000000aa';

/** The piece of an hour has 100 entries and 10 bytes. */
function piece(hour: number, changes: Partial<PieceSummary> = {}): PieceSummary {
  const [afterMs, lastMs] = [hour * HOUR_MS, (hour + 1) * HOUR_MS];
  const extent = {
    firstIndex: 100 * hour + 1,
    lastIndex: 100 * hour + 100,
    afterMs,
    firstMs: afterMs + 1,
    lastMs,
  };
  return { clusterId, name: `p${hour}`, ...extent, sizeBytes: 10, ...changes };
}

/** A snapshot in the middle of an hour. */
function base(hour: number): LocalBase {
  return {
    id: `b${hour}`,
    clusterId,
    index: 100 * hour + 50,
    revision: 1,
    takenAtMs: (hour + 0.5) * HOUR_MS,
  };
}

function hours(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, n) => from + n);
}

function decide(pieceHours: number[], baseHours: number[], changes: Partial<RetentionFacts> = {}) {
  const { expired, baseIds, needsBase } = decidePieceRetention({
    pieces: pieceHours.map((hour) => piece(hour)),
    bases: baseHours.map(base),
    newest: 'p9',
    windowMs: 4 * HOUR_MS,
    maxSizeBytes: 1000,
    nowMs: 10 * HOUR_MS,
    ...changes,
  });
  return { expired: expired.map(({ name }) => name).join(' '), baseIds: baseIds.join(' '), needsBase };
}

test('the pieces begin with the newest base before the window', () => {
  expect(decide(hours(0, 9), [1, 3, 7, 8])).toEqual({
    expired: 'p0 p1 p2',
    baseIds: 'b3 b7',
    needsBase: false,
  });
});

test('pieces before the oldest base go, also inside the window', () => {
  expect(decide(hours(6, 9), [8])).toMatchObject({ expired: 'p6 p7', baseIds: 'b8' });
});

test('pieces without a base stay for the window, and the newest ones need a snapshot', () => {
  expect(decide(hours(3, 9), [])).toEqual({ expired: 'p3 p4', baseIds: '', needsBase: true });
  expect(decide([5, 6, 8, 9], [5])).toEqual({ expired: '', baseIds: 'b5', needsBase: true });
});

test('an earlier chain and its base go when it has left the window', () => {
  const other = { clusterId: '00000000000000bb' };
  const facts = { pieces: [piece(6, other), piece(9)], bases: [{ ...base(6), ...other }, base(9)] };
  expect(decide([], [], facts)).toMatchObject({ expired: '', baseIds: 'b6 b9' });
  expect(decide([], [], { ...facts, nowMs: 12 * HOUR_MS })).toMatchObject({ expired: 'p6', baseIds: 'b9' });
});

test('an idle cluster keeps its newest piece and its base, and takes no snapshot', () => {
  expect(decide([8, 9], [9], { nowMs: 99 * HOUR_MS })).toEqual({
    expired: 'p8',
    baseIds: 'b9',
    needsBase: false,
  });
});

test('the size removes the oldest pieces, and a new base is due before the last one is lost', () => {
  expect(decide(hours(0, 9), [0, 6], { maxSizeBytes: 50 })).toEqual({
    expired: 'p0 p1 p2 p3 p4',
    baseIds: 'b6',
    needsBase: true,
  });
  expect(decide([8, 9], [], { maxSizeBytes: 1 }).expired).toBe('p8');
});

test.each([
  { name: 'keeps one snapshot', isScheduled: true },
  { name: 'has no schedule', isScheduled: false },
])('the window is covered and bounds the pieces on a host that $name', ({ isScheduled }) => {
  let [pieces, bases]: [readonly PieceSummary[], LocalBase[]] = [[], []];
  for (const hour of hours(0, 200)) {
    const limits = {
      windowMs: 24 * HOUR_MS,
      maxSizeBytes: 1e6,
      newest: `p${hour}`,
      nowMs: (hour + 1) * HOUR_MS,
    };
    const { kept, baseIds, needsBase } = decidePieceRetention({
      ...limits,
      pieces: [...pieces, piece(hour)],
      bases,
    });
    pieces = kept;
    if (isScheduled || needsBase) bases = [...bases.filter(({ id }) => baseIds.includes(id)), base(hour)];
    expect(pieces.length).toBeGreaterThanOrEqual(Math.min(hour + 1, 24));
    expect(pieces.length).toBeLessThanOrEqual(isScheduled ? 38 : 52);
    expect(bases.length).toBeLessThanOrEqual(5);
  }
});

test('only a verified snapshot of committed entries is a base', () => {
  const good = sampleManifest({ consistentIndex: 7 });
  const logEnd = { term: 2, index: 7, committedRevision: 41 };
  const others = [
    sampleManifest(),
    { ...good, grade: 'raw' },
    { ...good, endsHistory: true },
    { ...good, logEnd },
  ] as const;
  expect(localBasesOf([good, ...others])).toMatchObject([{ id: good.id, index: 7 }]);
  // etcd 3.4 before its first write.
  expect(localBasesOf([sampleManifest({ revision: 1 })])).toMatchObject([{ index: 0 }]);
});

test('retention of snapshots keeps a base, and gives it up last for a new snapshot', () => {
  const all = [3, 2, 1].map((n) => sampleManifest({ id: `s${n}`, revision: n, sizeBytes: 10 }));
  const rule = { keep: { last: 2 }, keepReceived: 1, logBases: ['s1'] };
  expect(decideRetention(all, rule).at(-1)).toMatchObject({ isKept: true, reasons: ['base of the log'] });
  expect(chooseForRoom(all, { ...rule, missingBytes: 10 })).toEqual(['s2']);
  expect(chooseForRoom(all, { ...rule, missingBytes: 20 })).toEqual(['s2', 's1']);
});

test('the pieces after a base in use stay beyond the window, unless their log still grows', () => {
  const isInUse = (id: string) => id === 'b1';
  expect(decide(hours(0, 3), [1], { isInUse }).expired).toBe('p0');
  expect(decide(hours(0, 3), [1]).expired).toBe('p0 p1 p2 p3');
  expect(decide(hours(0, 9), [1, 3], { isInUse }).expired).toBe('p0 p1 p2');
});
