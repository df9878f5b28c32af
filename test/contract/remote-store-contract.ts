import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { RemoteStore } from '../../src/backup/stores/remote/remote-store.ts';
import { createThrottle } from '../../src/base/threads/throttle.ts';
import { systemClock, type Clock } from '../../src/base/time/clock.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

export interface RemoteStoreFixture extends AsyncDisposable {
  /** Opens the same store, as another host does. */
  open(clock?: Clock): Promise<RemoteStore>;
  /** Lets all unfinished uploads begin earlier, by the clock of the store. Not every store allows this. */
  readonly ageUnfinishedUploads?: (hours: number) => Promise<void>;
}

interface Kind {
  readonly kind: string;
  /** Why this store cannot be tested here. */
  readonly skipped: string | undefined;
  readonly openFixture: () => Promise<RemoteStoreFixture>;
  /** Whether the store refuses to replace a file. Default: true. */
  readonly hasConditions?: boolean;
}

/** Larger than two parts of an upload. */
const FILE_BYTES = (20 << 20) + 77;
const ahead: Clock = { ...systemClock, now: () => systemClock.now() + 3_600_000 };
const { signal } = new AbortController();

async function contentOf(store: RemoteStore, name: string, startByte = 0): Promise<Buffer> {
  return await collect(store.read(name, { startByte }, signal));
}

async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const collected: Uint8Array[] = [];
  for await (const chunk of chunks) collected.push(chunk);
  return Buffer.concat(collected);
}

async function makeFile(directory: string, sizeBytes: number) {
  const path = join(directory, `file-${sizeBytes}`);
  const bytes = randomBytes(sizeBytes);
  await writeFile(path, bytes);
  return { path, bytes };
}

/** Uploads a file until the store has some of its bytes. */
async function beginUpload(store: RemoteStore, name: string, path: string): Promise<void> {
  const stop = new AbortController();
  const onBytes = (): void => {
    stop.abort(new Error('stopped by the test'));
  };
  await expect(store.uploadFile(name, path, { signal: stop.signal, onBytes })).rejects.toThrow('stopped by');
}

/** What every remote store must do. */
export function describeRemoteStore({ kind, skipped, openFixture, hasConditions = true }: Kind): void {
  const name = skipped === undefined ? kind : `${kind} (skipped: ${skipped})`;
  describe.skipIf(skipped !== undefined)(`remote store: ${name}`, () => {
    test('a small file is stored once, and the first content stays', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      expect(await store.putIfAbsent('snapshots/a/manifest.json', Buffer.from('first'), signal)).toBe(true);
      expect(await store.putIfAbsent('snapshots/a/manifest.json', Buffer.from('second'), signal)).toBe(false);
      expect((await contentOf(store, 'snapshots/a/manifest.json')).toString()).toBe('first');
    });

    test('of several hosts that store the same name at the same time, one succeeds', async () => {
      await using fixture = await openFixture();
      const hosts = await Promise.all(Array.from({ length: 8 }, () => fixture.open()));
      const stored = await Promise.all(
        hosts.map((store, index) => store.putIfAbsent('owner', Buffer.from(`host ${index}`), signal)),
      );
      const winners = stored.flatMap((isStored, index) => (isStored ? [`host ${index}`] : []));
      expect(winners.length).toBeLessThanOrEqual(hasConditions ? 1 : hosts.length);
      expect(winners).toContain((await contentOf(await fixture.open(), 'owner')).toString());
    });

    test('an uploaded file has all bytes, and can be read in parts', async () => {
      await using fixture = await openFixture();
      await using directory = await temporaryDirectory();
      const { path, bytes } = await makeFile(directory.path, FILE_BYTES);
      const store = await fixture.open();
      const progress: number[] = [];
      const onBytes = (sent: number): void => {
        progress.push(sent);
      };
      await store.uploadFile('snapshots/a/data', path, { signal, onBytes });
      expect((await contentOf(store, 'snapshots/a/data')).equals(bytes)).toBe(true);
      expect(progress.at(-1)).toBe(FILE_BYTES);
      const range = store.read('snapshots/a/data', { startByte: 9_000_000, lengthBytes: 5 }, signal);
      expect(await collect(range)).toEqual(bytes.subarray(9_000_000, 9_000_005));
      expect((await contentOf(store, 'snapshots/a/data', FILE_BYTES - 3)).equals(bytes.subarray(-3))).toBe(
        true,
      );
    });

    test('a throttled upload stores the same bytes', async () => {
      await using fixture = await openFixture();
      await using directory = await temporaryDirectory();
      const { path, bytes } = await makeFile(directory.path, FILE_BYTES);
      const store = await fixture.open();
      await store.uploadFile('data', path, { signal, throttle: createThrottle(true) });
      expect((await contentOf(store, 'data')).equals(bytes)).toBe(true);
    });

    test('an empty file can be uploaded and read', async () => {
      await using fixture = await openFixture();
      await using directory = await temporaryDirectory();
      const { path } = await makeFile(directory.path, 0);
      const store = await fixture.open();
      await store.uploadFile('empty', path, { signal });
      expect(await contentOf(store, 'empty')).toHaveLength(0);
    });

    test('an interrupted upload is not listed, and the next one completes it', async () => {
      await using fixture = await openFixture();
      await using directory = await temporaryDirectory();
      const { path, bytes } = await makeFile(directory.path, FILE_BYTES);
      const store = await fixture.open();
      await beginUpload(store, 'snapshots/a/data', path);
      expect(await store.list('', signal)).toEqual([]);
      await store.uploadFile('snapshots/a/data', path, { signal });
      expect((await contentOf(store, 'snapshots/a/data')).equals(bytes)).toBe(true);
      await fixture.ageUnfinishedUploads?.(25);
      expect(await store.removeUnfinishedUploads('', signal)).toEqual([]);
    });

    test('a stored file is not sent again', async () => {
      await using fixture = await openFixture();
      await using directory = await temporaryDirectory();
      const { path } = await makeFile(directory.path, 1000);
      const store = await fixture.open();
      await store.uploadFile('data', path, { signal });
      const [before] = await store.list('data', signal);
      await store.uploadFile('data', path, { signal });
      expect(await store.list('data', signal)).toEqual([before]);
    });

    test('unfinished uploads are removed after a day, by the clock of the store', async ({ skip }) => {
      await using fixture = await openFixture();
      const { ageUnfinishedUploads = () => skip('the time of an upload cannot be changed') } = fixture;
      await using directory = await temporaryDirectory();
      const { path } = await makeFile(directory.path, FILE_BYTES);
      await beginUpload(await fixture.open(), 'snapshots/a/data', path);
      const farAhead: Clock = { ...systemClock, now: () => systemClock.now() + 48 * 3_600_000 };
      await ageUnfinishedUploads(23);
      expect(await (await fixture.open(farAhead)).removeUnfinishedUploads('', signal)).toEqual([]);
      await ageUnfinishedUploads(25);
      expect(await (await fixture.open(farAhead)).removeUnfinishedUploads('other/', signal)).toEqual([]);
      // A server can complete a part after the abort, which makes the upload new again.
      await expect
        .poll(async () => {
          await ageUnfinishedUploads(25);
          return await (await fixture.open(farAhead)).removeUnfinishedUploads('', signal);
        })
        .toEqual(['snapshots/a/data']);
      expect(await (await fixture.open()).removeUnfinishedUploads('', signal)).toEqual([]);
    });

    test('a list has the files of a prefix, sorted, with size and time', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      for (const file of ['b/2', 'a/1', 'b/1', 'bc']) {
        await store.putIfAbsent(file, Buffer.from(file), signal);
      }
      const listed = await store.list('b/', signal);
      expect(listed.map(({ name: file, sizeBytes }) => [file, sizeBytes])).toEqual([
        ['b/1', 3],
        ['b/2', 3],
      ]);
      expect(Math.abs((listed[0]?.storedAtMs ?? 0) - systemClock.now())).toBeLessThan(60_000);
      expect((await store.list('', signal)).map(({ name: file }) => file)).toEqual([
        'a/1',
        'b/1',
        'b/2',
        'bc',
      ]);
      expect(await store.list('none', signal)).toEqual([]);
    });

    test('a file can be removed, more than once', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      await store.putIfAbsent('a/b/c', Buffer.from('x'), signal);
      await store.putIfAbsent('a/d', Buffer.from('x'), signal);
      await store.remove('a/b/c', signal);
      await store.remove('a/b/c', signal);
      expect((await store.list('', signal)).map(({ name: file }) => file)).toEqual(['a/d']);
    });

    test('several hosts can remove the same files at the same time', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      const names = Array.from({ length: 40 }, (_, index) => `snapshots/${index >> 1}/file-${index}`);
      for (const name of names) await store.putIfAbsent(name, Buffer.from(name), signal);
      const removeAll = async (): Promise<void> => {
        for (const name of names) await store.remove(name, signal);
      };
      await Promise.all(Array.from({ length: 8 }, removeAll));
      expect(await store.list('', signal)).toEqual([]);
    });

    test('a missing file has its own error', async () => {
      await using fixture = await openFixture();
      await expect(contentOf(await fixture.open(), 'missing')).rejects.toMatchObject({
        code: 'REMOTE_FILE_UNKNOWN',
      });
    });

    test('the difference between the clocks is known', async () => {
      await using fixture = await openFixture();
      expect(Math.abs(await (await fixture.open()).clockOffsetMs(signal))).toBeLessThan(60_000);
      expect(Math.abs((await (await fixture.open(ahead)).clockOffsetMs(signal)) + 3_600_000)).toBeLessThan(
        60_000,
      );
    });

    test('three hosts can check their access at the same time, and nothing piles up', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      for (const id of ['a', 'b']) await store.putIfAbsent(`snapshots/${id}/data`, Buffer.from(id), signal);
      const hosts = await Promise.all(Array.from({ length: 3 }, () => fixture.open()));
      await Promise.all(hosts.map((host) => host.checkAccess(signal, { mayWrite: true })));
      expect(await store.list('snapshots/', signal)).toHaveLength(2);
      expect((await store.list('', signal)).length).toBeLessThanOrEqual(3);
      await fixture.ageUnfinishedUploads?.(25);
      expect(await store.removeUnfinishedUploads('', signal)).toEqual([]);
    });

    test('the check of a host that only reads stores nothing', async () => {
      await using fixture = await openFixture();
      const store = await fixture.open();
      expect(await store.checkAccess(signal, { mayWrite: false })).toBeUndefined();
      expect(await store.list('', signal)).toEqual([]);
    });

    test('an aborted call ends with the reason', async () => {
      await using fixture = await openFixture();
      const aborted = AbortSignal.abort(new Error('no longer wanted'));
      await expect((await fixture.open()).list('', aborted)).rejects.toThrow('no longer wanted');
    });

    test('a name cannot lead out of the store', async () => {
      await using fixture = await openFixture();
      const outside = (await fixture.open()).putIfAbsent('../outside', Buffer.from('x'), signal);
      await expect(outside).rejects.toMatchObject({ code: 'INTERNAL' });
    });
  });
}
