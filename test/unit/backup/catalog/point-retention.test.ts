import { expect, test } from 'vitest';
import { findLatest } from '../../../../src/backup/catalog/ranking/find-latest.ts';
import {
  chooseExpired,
  chooseForRoom,
  findEndedHistory,
} from '../../../../src/backup/catalog/retention/retention.ts';
import { summarize } from '../../../../src/backup/catalog/storage/catalog-summary.ts';
import { MADE_FOR_POINT } from '../../../../src/formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const RULE = { keep: { last: 1 }, keepReceived: 1 };

function atHour(hour: number): string {
  return new Date(Date.UTC(2026, 10, 1, hour)).toISOString();
}

function taken(hour: number): SnapshotManifest {
  return sampleManifest({ id: `taken${hour}`, revision: 10, takenAt: atHour(hour) });
}

/** Made at this hour, with more data than any taken snapshot. */
function point(hour: number, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const verifications = [{ grade: 'hashed', at: atHour(hour), by: `${MADE_FOR_POINT}x` } as const];
  const made = { id: `point${hour}`, revision: 20, takenAt: atHour(0), trigger: 'import' } as const;
  return sampleManifest({ ...made, verifications, ...changes });
}

test('a point takes no slot, and goes a day after it was made', () => {
  expect(chooseExpired([point(5), taken(28)], RULE)).toEqual([]);
  expect(chooseExpired([point(5), taken(30)], RULE)).toEqual(['point5']);
  expect(chooseExpired([point(5, { receivedFrom: 'b' }), taken(30)], RULE)).toEqual(['point5']);
  expect(chooseExpired([point(5, { pin: { at: atHour(5), reason: 'audit' } }), taken(30)], RULE)).toEqual([]);
  expect(chooseExpired([point(5), taken(30)], { ...RULE, protect: new Set(['point5']) })).toEqual([]);
});

test('only the five points that were made last stay, and none if the space is needed', () => {
  expect(chooseExpired([...[3, 1, 6, 2, 5, 4].map((hour) => point(hour)), taken(7)], RULE)).toEqual([
    'point1',
  ]);
  expect(chooseForRoom([point(5), taken(6)], { ...RULE, missingBytes: 1 })).toEqual(['point5']);
});

test('a point is not the latest snapshot, not a fresh one, and ends no history', async () => {
  const manifests = [point(5), taken(6)];
  const summary = await summarize(
    { manifests, unusable: [] },
    { nowMs: 0, dateOf: () => Promise.resolve(undefined) },
  );
  expect([findLatest(manifests, 'here').id, summary.newestVerified?.id]).toEqual(['taken6', 'taken6']);
  expect(findEndedHistory(manifests, taken(6))).toEqual([]);
  expect(() => findLatest([point(5)], 'here')).toThrow(
    'all verified snapshots here are points in time. Name one, such as point5',
  );
});
