import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, afterAll, expect, test } from 'vitest';
import { requireUnpacked } from '../../../../../src/backup/catalog/import-export/packed-file.ts';
import { asAgentError } from '../../../../../src/base/errors/agent-error.ts';
import { startEtcd } from '../../../../support/etcd/etcd-process.ts';
import { openTestCatalog } from '../../../../support/open-catalog.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
let directory: { path: string } & AsyncDisposable;
let snapshot: Buffer;

const shell = (command: string) => execa('sh', ['-c', command], { cwd: directory.path });

beforeAll(async () => {
  directory = await temporaryDirectory();
  await using etcd = await startEtcd();
  await etcd.ctl('put', 'a', 'b');
  await etcd.ctl('snapshot', 'save', join(directory.path, 's'));
  snapshot = await readFile(join(directory.path, 's'));
});

afterAll(async () => {
  await directory[Symbol.asyncDispose]();
});

test.each(['gzip', 'zstd'])(
  'imports a snapshot that is packed with %s, whatever its name is',
  async (program) => {
    await using place = await openTestCatalog();
    await shell(`${program} -c s > 'of ${program}.db'`);
    const { id, grade } = await place.catalog.importFile(join(directory.path, `of ${program}.db`), {}, NEVER);
    expect(grade).toBe('hashed');
    expect((await readFile(place.catalog.pathOf(id))).equals(snapshot)).toBe(true);
  },
);

test.each([
  ['xz', 'xz -c s'],
  ['bzip2', 'bzip2 -c s'],
  ['lz4', 'lz4 -c s'],
  ['tar', 'tar -c s'],
  ['tar', 'tar -cz s'],
])('refuses a file that is packed with %s (%s), with a command that unpacks it', async (packing, pack) => {
  await using place = await openTestCatalog();
  await shell(`${pack} > "it's packed"`);
  const path = join(directory.path, "it's packed");
  const { code, message } = asAgentError(
    await place.catalog.importFile(path, {}, NEVER).catch((error: unknown) => error),
  );
  expect([code, message]).toEqual(['FILE_PACKED', expect.stringContaining(`is packed with ${packing}.`)]);
  await shell(`mkdir -p out && cd out && ${/`(.*)`/.exec(message)?.[1] ?? 'false'}`);
  expect(
    (await readFile(join(directory.path, 'out', packing === 'tar' ? 's' : 'snapshot.db'))).equals(snapshot),
  ).toBe(true);
});

test('commands that only read a snapshot name the packing of any format', async () => {
  await shell('gzip -c s > s.gz');
  const path = join(directory.path, 's.gz');
  await expect(requireUnpacked(path)).rejects.toMatchObject({
    code: 'FILE_PACKED',
    message: expect.stringContaining(`\`gzip -dc ${path} > snapshot.db\``) as string,
  });
  await expect(requireUnpacked(join(directory.path, 's'))).resolves.toBeUndefined();
});
