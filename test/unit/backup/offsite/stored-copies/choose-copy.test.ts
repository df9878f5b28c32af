import { expect, test } from 'vitest';
import {
  chooseCopy,
  findLatestCopy,
  findNewerUnusable,
} from '../../../../../src/backup/offsite/stored-copies/choose-copy.ts';
import type { CopyManifest } from '../../../../../src/formats/offsite/copy-manifest.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const STORED: CopyManifest['stored'] = {
  sizeBytes: 10,
  sha256: 'a'.repeat(64),
  encoding: ['zstd', 'age'],
  by: 'h1',
  at: '2026-12-01T10:00:00.000Z',
};

const OWN = { lineage: () => 'own' as const, recipients: [] };

function chooseLatest(...asked: Parameters<typeof findLatestCopy>) {
  return findLatestCopy(...asked).manifest;
}

function copyOf(changes: Parameters<typeof sampleManifest>[0], signatureProblem?: string) {
  const manifest = { ...sampleManifest(changes), stored: STORED };
  return { manifest, storedAtMs: 0, ...(signatureProblem === undefined ? {} : { signatureProblem }) };
}

test('the latest copy is verified and signed', () => {
  const copies = [
    copyOf({ id: 'a', grade: 'raw' }),
    copyOf({ id: 'b' }, 'it is not signed'),
    copyOf({ id: 'c' }),
  ];
  expect(chooseLatest({ copies, unusable: [] }, OWN).id).toBe('c');
  expect(() => chooseLatest({ copies: copies.slice(0, 2), unusable: [] }, OWN)).toThrow(
    'none of the 2 copies',
  );
  expect(() =>
    chooseCopy({ copies, unusable: [{ id: 'd', state: 'damaged', problem: 'the file is missing' }] }, 'd'),
  ).toThrow('the file is missing');
});

test('the history of a host decides before the data of other clusters', () => {
  const empty = copyOf({ id: 'empty', revision: 3, clusterId: 'new' });
  const lost = copyOf({ id: 'lost', revision: 9000, clusterId: 'old', takenAt: '2026-01-01T00:00:00.000Z' });
  const listed = { copies: [empty, lost], unusable: [] };
  const owner = {
    ...OWN,
    claim: { file: { version: 1 as const, createdAt: STORED.at, clusterIds: ['new'] } },
  };
  const found = findLatestCopy(listed, {
    ...owner,
    lineage: ({ clusterId }) => (clusterId === 'new' ? 'own' : 'foreign'),
  });
  expect([found.manifest.id, found.choice.higher?.id]).toEqual(['empty', 'lost']);
  expect(chooseLatest(listed, { ...OWN, lineage: () => 'foreign' }).id).toBe('lost');
});

test('new hosts that have the first ID of a restored cluster fetch its newest copy', () => {
  const first = copyOf({ id: 'first', revision: 533, clusterId: 'a', takenAt: '2026-01-01T00:00:00.000Z' });
  const restored = copyOf({ id: 'restored', revision: 1_000_001_561, clusterId: 'b' });
  const listed = { copies: [first, restored], unusable: [] };
  const hostWith = (clusterIds: string[]): Parameters<typeof chooseLatest>[1] => ({
    lineage: ({ clusterId }) => (clusterId === 'a' ? 'own' : 'foreign'),
    claim: { file: { version: 1, createdAt: STORED.at, clusterIds } },
    records: () => ({ clusterId: 'a', generations: [], present: [], ended: [] }),
    recipients: [],
  });
  expect(chooseLatest(listed, hostWith([])).id).toBe('restored');
  expect(chooseLatest(listed, hostWith(['a'])).id).toBe('first');
});

test('a newer copy that is damaged or not signed is named, and names that are no ID are ignored', () => {
  const idOf = (day: number): string => `202611${day}T143000Z-h1-r42-0a1b2c`;
  const latest = copyOf({ id: idOf(20) });
  const copies = [latest, copyOf({ id: idOf(21) }, 'it is not signed')];
  const damagedOf = (id: string) => ({ id, state: 'damaged', problem: 'the file is missing' });
  expect(findNewerUnusable({ copies, unusable: [damagedOf('z')] }, latest.manifest)).toBe(idOf(21));
  expect(findNewerUnusable({ copies, unusable: [damagedOf(idOf(22))] }, latest.manifest)).toBe(idOf(22));
  expect(
    findNewerUnusable({ copies: [latest], unusable: [damagedOf(idOf(19))] }, latest.manifest),
  ).toBeUndefined();
});

test('a disputed copy is fetched only by its ID', () => {
  const memberId = '0000000000000001';
  const disputed = copyOf({
    id: '20261123T150000Z-h1-r50-0a1b2d',
    memberId,
    alarms: [{ memberId, alarm: 'CORRUPT' }],
  });
  const { id } = disputed.manifest;
  const listed = { copies: [disputed, copyOf({})], unusable: [] };

  const latest = chooseLatest(listed, OWN);

  expect([latest.id, findNewerUnusable(listed, latest), chooseCopy(listed, id).id]).toEqual([
    sampleManifest().id,
    id,
    id,
  ]);
  expect(() => chooseLatest({ copies: [disputed], unusable: [] }, OWN)).toThrow(
    `lifeboat snapshot fetch ${id}`,
  );
});
