import { expect, test } from 'vitest';
import { findLatest } from '../../../../src/backup/catalog/ranking/find-latest.ts';
import {
  chooseExpired,
  chooseForRoom,
  findEndedHistory,
} from '../../../../src/backup/catalog/retention/retention.ts';
import { withVerification } from '../../../../src/backup/catalog/verify/grade.ts';
import { chooseMissingCopy } from '../../../../src/backup/peers/choose-copy.ts';
import { isDisputed, withContradiction } from '../../../../src/formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const at = '2026-11-23T15:00:00.000Z';
const RULE = { keep: { last: 2 }, keepReceived: 1 };

function sound(revision: number): SnapshotManifest {
  return sampleManifest({ id: `20261123T143000Z-h1-r${revision}-000000`, revision });
}

function disputed(revision: number): SnapshotManifest {
  return withContradiction(sound(revision), { found: 'it differs', at });
}

test('a later verification does not end a dispute', () => {
  expect(isDisputed(withVerification(disputed(5), { grade: 'booted', at }))).toBe(true);
  expect(withContradiction(disputed(5), undefined)).toEqual(sound(5));
});

test('latest passes over disputed snapshots, and names the newest one if there are no others', () => {
  expect(findLatest([disputed(6), sound(5)], 'here')).toEqual(sound(5));
  expect(() => findLatest([disputed(6), disputed(5)], 'here')).toThrow(
    `repeat the command with ${sound(6).id}`,
  );
});

test('disputed snapshots push out only each other', () => {
  const all = [disputed(9), disputed(8), disputed(7), sound(6), sound(5), sound(4)];
  expect(chooseExpired(all, RULE)).toEqual([sound(4).id, sound(7).id]);
  expect(chooseForRoom(all, { ...RULE, missingBytes: 4 * sound(1).sizeBytes })).not.toContain(sound(6).id);
});

test('a disputed snapshot expires after a repair, and its revision proves no loss', () => {
  expect(chooseExpired([sound(9), sound(8), disputed(7)], RULE)).toEqual([sound(7).id]);
  expect(findEndedHistory([disputed(9), sound(8)], sound(8))).toEqual([]);
});

test('peers copy the newest undisputed snapshot, also to the host with a disputed one of the same revision', () => {
  const hosts = [
    { agent: 'h1', snapshots: [sound(5)] },
    { agent: 'h2', snapshots: [disputed(6), { ...disputed(5), id: 'other' }] },
  ];
  expect(chooseMissingCopy(hosts, 'h2', { copies: 1, lineage: () => 'own' })?.manifest).toEqual(sound(5));
});
