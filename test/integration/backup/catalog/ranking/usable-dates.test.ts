import { stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { UsableDates } from '../../../../../src/backup/catalog/ranking/usable-dates.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const START_MS = Date.parse('2026-11-23T15:00:00Z');
const AHEAD = '2028-01-01T00:00:00.000Z';

test.each([
  ['the time of its file', '2026-11-23T14:00:00.000Z', '2026-11-23T14:00:00.000Z'],
  ['the time when it was first seen, if its file has a future time too', AHEAD, '2026-11-23T15:00:00.000Z'],
])('the age of a snapshot dated in the future counts from %s', async (_case, fileTime, expected) => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'snapshot.db');
  await writeFile(path, '');
  await utimes(path, new Date(fileTime), new Date(fileTime));
  const modifiedMs = async (): Promise<number> => (await stat(path)).mtimeMs;
  let nowMs = START_MS;
  const dates = new UsableDates({ now: () => nowMs, sleep: () => Promise.resolve() });
  const snapshots = [sampleManifest({ kind: 'imported' }), sampleManifest({ takenAt: AHEAD })];

  expect(await dates.ofNewest(snapshots, modifiedMs)).toBe(expected);
  nowMs += 3_600_000;
  expect(await dates.ofNewest(snapshots, modifiedMs)).toBe(expected);
  expect(await dates.ofNewest(snapshots.slice(0, 1), modifiedMs)).toBeUndefined();
});
