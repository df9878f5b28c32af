import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeFile } from './meshes.ts';
import { expectArrived, makeScene, MIB, rawGet } from './transfer-scene.ts';

test.each([
  ['by ticket', false],
  ['by certificate', true],
])('downloads a file with mode 0600, authenticated %s', async (_how, withTls) => {
  await using scene = await makeScene({ sizeBytes: 3 * MIB + 17, withTls });
  const seen: number[] = [];
  await scene.download({ onBytes: (bytes: number) => seen.push(bytes) });

  await expectArrived(scene);
  expect((await stat(scene.toPath)).mode & 0o777).toBe(0o600);
  expect(await scene.files()).toEqual(['copy']);
  expect(seen.at(-1)).toBe(scene.file.sizeBytes);
  expect(seen).toEqual(seen.toSorted((one, other) => one - other));
});

test('downloads an empty file', async () => {
  await using scene = await makeScene({ sizeBytes: 0 });
  await scene.download();
  expect((await stat(scene.toPath)).size).toBe(0);
});

test('resumes a transfer after a lost connection', async () => {
  await using scene = await makeScene({
    sizeBytes: 5 * MIB,
    proxy: { faultOf: (transfer) => (transfer === 0 ? { cutAfterBytes: 2 * MIB } : {}) },
  });
  await scene.download();

  await expectArrived(scene);
  const ranges = [...scene.requests().matchAll(/Range: bytes=(\d+)-/g)].map(([, from]) => Number(from));
  expect(ranges).toHaveLength(1);
  expect(ranges[0]).toBeGreaterThan(MIB);
  expect(scene.requests().match(/GET \/v1\/files/g)).toHaveLength(2);
});

test('keeps the received part after a failure, and the next call requests only the rest', async () => {
  await using scene = await makeScene({
    sizeBytes: 5 * MIB,
    // The first try transfers a part, all later ones transfer nothing.
    proxy: { faultOf: (transfer) => ({ cutAfterBytes: transfer === 0 ? 2 * MIB : 0 }) },
  });
  const failure = await scene.download().catch((error: unknown) => error);
  expect(failure).toMatchObject({ code: 'TRANSFER_FAILED', retryable: true });
  const kept = (await stat(`${scene.toPath}.partial`)).size;
  expect(failure).toMatchObject({ details: { keptBytes: kept, sizeBytes: 5 * MIB } });
  expect(kept).toBeGreaterThan(MIB);
  expect(await scene.files()).toEqual(['copy.partial']);

  await scene.serveDirectly();
  const seen: number[] = [];
  await scene.download({ onBytes: (bytes: number) => seen.push(bytes) });
  expect(seen[0]).toBeGreaterThan(kept);
  await expectArrived(scene);
});

test('does not try again if another peer can continue the download', async () => {
  await using scene = await makeScene({
    sizeBytes: 5 * MIB,
    proxy: { faultOf: () => ({ cutAfterBytes: 2 * MIB }) },
  });
  await expect(scene.download({ endsAtFirstFailure: true })).rejects.toMatchObject({
    code: 'TRANSFER_FAILED',
  });
  expect(scene.requests().match(/GET \/v1\/files/g)).toHaveLength(1);
  expect((await stat(`${scene.toPath}.partial`)).size).toBeGreaterThan(MIB);
});

test('restarts a download if the existing part belongs to another file', async () => {
  await using scene = await makeScene({ sizeBytes: 2 * MIB });
  const other = await makeFile(join(scene.fleet.directory, 'other'), MIB, 77);
  await writeFile(`${scene.toPath}.partial`, other.bytes);
  await scene.download();

  await expectArrived(scene);
});

test('discards an existing part that is longer than the file', async () => {
  await using scene = await makeScene({ sizeBytes: MIB });
  await writeFile(`${scene.toPath}.partial`, Buffer.alloc(MIB + 1));
  await scene.download();

  await expectArrived(scene);
});

test('does not resume if the file has changed', async () => {
  await using scene = await makeScene({
    sizeBytes: 3 * MIB,
    proxy: { faultOf: () => ({ cutAfterBytes: 2 * MIB }) },
  });
  const onBytes = (): void => {
    scene.offer({ ...scene.file, sha256: 'f'.repeat(64) });
  };
  await expect(scene.download({ onBytes })).rejects.toMatchObject({
    code: 'STORAGE_ABSENT',
    message: expect.stringContaining(
      `status 412 for f-1: the file has the SHA-256 ${'f'.repeat(64)}`,
    ) as string,
  });
  expect(await scene.files()).toEqual(['copy.partial']);
});

test('detects a flipped bit and deletes the file', async () => {
  await using scene = await makeScene({
    sizeBytes: 2 * MIB,
    proxy: {
      change: (bytes) => {
        const changed = Buffer.from(bytes);
        if (bytes.length > 4096) changed[4000] = (changed[4000] ?? 0) ^ 1;
        return changed;
      },
    },
  });
  await expect(scene.download()).rejects.toMatchObject({ code: 'STORAGE_CORRUPTED' });
  expect(await scene.files()).toEqual([]);
});

test('rejects a file with an unexpected length before the transfer', async () => {
  await using scene = await makeScene({ sizeBytes: MIB });
  const { sha256 } = scene.file;
  await expect(scene.download({ expected: { sizeBytes: MIB - 1, sha256 } })).rejects.toMatchObject({
    code: 'STORAGE_CORRUPTED',
    message: expect.stringContaining(`announces ${MIB} bytes`) as string,
  });
  expect(await scene.files()).toEqual([]);
});

test('reports a file that is shorter than recorded', async () => {
  await using scene = await makeScene({ sizeBytes: MIB });
  scene.offer({ ...scene.file, sizeBytes: MIB + 1 });
  const expected = { sizeBytes: MIB + 1, sha256: scene.file.sha256 };
  await expect(scene.download({ expected })).rejects.toMatchObject({
    code: 'TRANSFER_FAILED',
    message: expect.stringContaining('status 500') as string,
  });
});

test('rejects unknown files, paths as IDs, and unknown peers', async () => {
  await using scene = await makeScene({ sizeBytes: 10 });
  await expect(scene.download({ fileId: 'unknown' })).rejects.toMatchObject({ code: 'STORAGE_ABSENT' });
  await expect(scene.download({ fileId: '../copy' })).rejects.toMatchObject({ code: 'STORAGE_ABSENT' });
  await expect(scene.download({ peer: 'x' })).rejects.toMatchObject({ code: 'PEER_UNKNOWN' });
});

test('keeps the received part after a cancellation', async () => {
  await using scene = await makeScene({ sizeBytes: 8 * MIB });
  const caller = new AbortController();
  const onBytes = (bytes: number): void => {
    if (bytes > 2 * MIB) caller.abort(new Error('enough'));
  };
  await expect(scene.download({ signal: caller.signal, onBytes })).rejects.toMatchObject({
    code: 'CANCELLED',
  });
  expect((await stat(`${scene.toPath}.partial`)).size).toBeGreaterThan(2 * MIB);
});

test('rejects a second download to the same path', async () => {
  await using scene = await makeScene({ sizeBytes: MIB });
  const first = scene.download();
  await expect(scene.download()).rejects.toMatchObject({ code: 'TRANSFER_FAILED' });
  await first;
  await expectArrived(scene);
});

test('stops after the stall time and keeps the received part', async () => {
  await using scene = await makeScene({
    sizeBytes: 5 * MIB,
    // Long enough for a busy machine to send the first bytes.
    ownLimits: { stallMs: 750 },
    proxy: { faultOf: (transfer) => ({ silentAfterBytes: transfer === 0 ? 2 * MIB : 0 }) },
  });
  await expect(scene.download()).rejects.toMatchObject({
    code: 'TRANSFER_FAILED',
    message: expect.stringMatching(/no data for 750 ms; kept \d+ of 5242880 bytes/) as string,
  });
  expect((await stat(`${scene.toPath}.partial`)).size).toBeGreaterThan(MIB);
});

test('waits for a peer that has reached its transfer limit', async () => {
  await using scene = await makeScene({ sizeBytes: 64 * MIB, limits: { maxTransfers: 1 } });
  // A client that does not read occupies the only slot.
  const holder = await rawGet(scene.fleet, scene.a, '/v1/files/f-1');
  expect(holder.statusCode).toBe(200);
  const refused = await rawGet(scene.fleet, scene.a, '/v1/files/f-1');
  expect(refused.statusCode).toBe(503);
  expect(refused.headers['retry-after']).toBe('1');
  refused.destroy();
  const downloading = scene.download();
  await expect.poll(() => scene.located()).toBe(1);
  holder.destroy();
  await downloading;

  expect((await stat(scene.toPath)).size).toBe(64 * MIB);
});
