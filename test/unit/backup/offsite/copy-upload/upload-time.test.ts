import { expect, test } from 'vitest';
import { uploadTimeMs, type UploadTurn } from '../../../../../src/backup/offsite/copy-upload/upload-time.ts';

const MINUTE_MS = 60_000;
const NOON_MS = Date.parse('2026-12-01T12:00:00Z');

function copyFrom(storedAtMs: number, sizeBytes = 0): UploadTurn['newestCopy'] {
  const at = new Date(storedAtMs).toISOString();
  return {
    sizeBytes: 10 * sizeBytes,
    stored: { at, sizeBytes, sha256: 'a'.repeat(64), encoding: ['zstd'], by: 'h1' },
  };
}

function turn(changes: Partial<UploadTurn>): UploadTurn {
  const defaults = { nowMs: NOON_MS, startedAtMs: NOON_MS, everyMs: 30 * MINUTE_MS, place: 0 };
  return { ...defaults, newestCopy: undefined, mayThrottle: false, ...changes };
}

test('the first host uploads when the newest copy has the configured age, and the others wait for it', () => {
  const newestCopy = copyFrom(NOON_MS - 10 * MINUTE_MS, 100_000_000);
  const times = [0, 1, 2].map((place) => uploadTimeMs(turn({ newestCopy, place })) - NOON_MS);
  expect(times).toEqual([20 * MINUTE_MS, 20 * MINUTE_MS + 40_000, 20 * MINUTE_MS + 80_000]);
});

test('the next host waits for a throttled upload of 1 GB, which takes up to seven minutes', () => {
  const newestCopy = copyFrom(NOON_MS - 30 * MINUTE_MS, 100_000_000);
  expect(uploadTimeMs(turn({ newestCopy, mayThrottle: true }))).toBe(NOON_MS);
  expect(uploadTimeMs(turn({ newestCopy, mayThrottle: true, place: 1 }))).toBe(NOON_MS + 440_000);
});

test('without a copy, the first host uploads immediately', () => {
  expect(uploadTimeMs(turn({}))).toBe(NOON_MS);
  expect(uploadTimeMs(turn({ place: 2 }))).toBe(NOON_MS + 40_000);
});

test('a copy from a clock that was years ahead does not stop the uploads', () => {
  expect(uploadTimeMs(turn({ newestCopy: copyFrom(Date.parse('2031-01-01')) }))).toBe(NOON_MS);
});
