import { randomBytes } from 'node:crypto';
import { readFile, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import type { RemoteSettings } from '../../../../../src/backup/stores/remote/remote-settings.ts';
import { RemoteCalls } from '../../../../../src/backup/stores/thread/remote-calls.ts';
import { MOUNTED } from '../../../../support/stores/directory-store-fixture.ts';
import { filesIn } from '../../../../support/stores/files-in-store.ts';
import { startS3Server, whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import { TcpProxy } from '../../../../support/tcp-proxy.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../../support/thread-programs.ts';

const program = await bundleRemoteThread();
const { signal } = new AbortController();
const skipped = whyNoS3Server();
const PART_BYTES = 8 << 20;

test('a copy is published with its manifest last, listed with its text, and downloaded', async () => {
  await using mounted = await temporaryDirectory(MOUNTED);
  await expectRoundTrip({ directory: { path: join(mounted.path, 'copies') } });
});

test.skipIf(skipped !== undefined)(`the same in a bucket ${skipped ?? ''}`, async () => {
  await using server = await startS3Server();
  await expectRoundTrip({ s3: server.settings });
});

test.skipIf(skipped !== undefined)(
  `after kill -9, an upload sends only the missing parts ${skipped ?? ''}`,
  async () => {
    await using server = await startS3Server();
    await using proxy = await new TcpProxy({ targetPort: server.port }).listen();
    await using directory = await temporaryDirectory();
    const [path, threadFile] = [join(directory.path, 'file'), join(directory.path, 'thread.cjs')];
    const bytes = randomBytes(6 * PART_BYTES);
    await writeFile(path, bytes);
    await writeFile(threadFile, program.code as string);
    const store = { s3: { ...server.settings, endpoint: proxy.url } };
    const files = { data: { name: 'data', path }, texts: [{ name: 'manifest.json', text: 'whole' }] };
    // Kills itself when the store has three parts.
    const killed = await execa(process.execPath, ['-e', KILL_AFTER_PARTS, threadFile], {
      input: JSON.stringify({ job: 'publish-files', params: { ...files, store } }),
      reject: false,
    });
    expect(killed.signal).toBe('SIGKILL');
    const calls = new RemoteCalls(program, store);
    expect(await filesIn(calls)).toEqual([]);
    const before = proxy.sentBytes;
    expect(await calls.publishFiles(files, { signal })).toEqual([true]);
    expect(proxy.sentBytes - before).toBeLessThan(3.1 * PART_BYTES);
    const to = join(directory.path, 'downloaded');
    await calls.downloadFile({ name: 'data', sizeBytes: bytes.length, to }, { signal });
    expect((await readFile(to)).equals(bytes)).toBe(true);
  },
);

test('an abort ends a session, and rejects its calls with the reason', async () => {
  await using mounted = await temporaryDirectory(MOUNTED);
  const [stop, reason] = [new AbortController(), new Error('the agent stops')];
  const work = new RemoteCalls(program, { directory: { path: mounted.path } }).inSession(
    stop.signal,
    async (session) => {
      await session.timeMs();
      stop.abort(reason);
      for (;;) await session.timeMs();
    },
  );
  await expect(work).rejects.toBe(reason);
});

const KILL_AFTER_PARTS = `
  const { Worker } = require('node:worker_threads');
  const { readFileSync } = require('node:fs');
  const worker = new Worker(process.argv[1], { workerData: JSON.parse(readFileSync(0, 'utf8')) });
  worker.on('message', ({ type, bytes, error }) => {
    if (type === 'error') console.error(error);
    if (type === 'bytes' && bytes >= ${3 * PART_BYTES}) process.kill(process.pid, 'SIGKILL');
  });
`;

async function expectRoundTrip(store: RemoteSettings): Promise<void> {
  await using directory = await temporaryDirectory();
  const [path, to] = [join(directory.path, 'file'), join(directory.path, 'downloaded')];
  const bytes = randomBytes(9_000_000);
  await writeFile(path, bytes);
  const calls = new RemoteCalls(program, store);
  const data = { name: 'snapshots/a/data', path };
  const texts = [{ name: 'snapshots/a/manifest.json', text: '{"id":"a"}' }];
  expect(await calls.publishFiles({ data, texts }, { signal })).toEqual([true]);
  expect(await calls.publishFiles({ data, texts }, { signal })).toEqual([false]);

  expect((await filesIn(calls)).map(({ name, sizeBytes }) => [name, sizeBytes])).toEqual([
    ['snapshots/a/data', bytes.length],
    ['snapshots/a/manifest.json', 10],
  ]);
  const read = await calls.inSession(signal, (session) => session.readText('snapshots/a/manifest.json'));
  expect(read).toEqual({ text: '{"id":"a"}' });

  const file = { name: 'snapshots/a/data', sizeBytes: bytes.length, to };
  await calls.downloadFile(file, { signal });
  await truncate(to, 5_000_000);
  await calls.downloadFile(file, { signal });
  expect((await readFile(to)).equals(bytes)).toBe(true);

  await calls.removeFiles(['snapshots/a/manifest.json', 'snapshots/a/data'], { signal });
  expect(await filesIn(calls)).toEqual([]);
  expect(await calls.removeUnfinishedUploads('', { signal })).toEqual([]);
}
