import { chmod, lchown, mkdir, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { compareContent, createFile, createLink } from '../../../../src/cli/files/host-files.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const KEY = Buffer.from('key');

test('of several commands at the same time, one writes the file, and no temporary one stays', async () => {
  await using directory = await temporaryDirectory();
  const [parent, path] = [join(directory.path, 'a/b'), join(directory.path, 'a/b/ca.key')];
  const texts = ['one', 'two', 'three', 'four'];
  const results = await Promise.all(texts.map((text) => createFile(path, Buffer.from(text), 0o600)));
  expect(results.toSorted()).toEqual(['different', 'different', 'different', 'written']);
  expect(await readFile(path, 'utf8')).toBe(texts[results.indexOf('written')]);
  await writeFile(join(parent, `.lifeboat-sa.key-${'0'.repeat(16)}.partial`), 'of a killed command');
  await createFile(join(parent, 'sa.key'), KEY, 0o600);
  expect(await readdir(parent)).toEqual(['ca.key', 'sa.key']);
  expect([(await stat(parent)).mode & 0o777, (await stat(path)).mode & 0o777]).toEqual([0o755, 0o600]);
});

test('a directory, a pipe and a link to nothing are different, and stay', async () => {
  await using directory = await temporaryDirectory();
  const at = (name: string): string => join(directory.path, name);
  await mkdir(at('directory'));
  await execa('mkfifo', [at('pipe')]);
  await symlink(at('nothing'), at('link'));
  for (const name of ['directory', 'pipe', 'link'])
    expect(await createFile(at(name), KEY, 0o600)).toBe('different');
  expect(await readdir(directory.path)).toEqual(['directory', 'link', 'pipe']);
});

test('only a link that no other user can change is followed', async () => {
  await using directory = await temporaryDirectory();
  const at = (name: string): string => join(directory.path, name);
  for (const name of ['real', 'shared']) await mkdir(at(name));
  await chmod(at('shared'), 0o777);
  await symlink('shared/../real', at('own'));
  await symlink(at('real'), at('shared/link'));
  await symlink(at('shared/link'), at('indirect'));
  await symlink('loop', at('loop'));
  const refused = ['shared/link', 'indirect', 'loop'];
  if (process.geteuid?.() === 0) {
    await symlink(at('real'), at('foreign'));
    await lchown(at('foreign'), 65_534, 65_534);
    refused.push('foreign');
  }
  for (const name of refused)
    await expect(createFile(at(`${name}/new/key`), KEY, 0o600)).rejects.toMatchObject({
      code: 'PATH_FORBIDDEN',
    });
  expect(await readdir(at('real'))).toEqual([]);
  expect(await createFile(at('own/key'), KEY, 0o600)).toBe('written');
  expect(await compareContent(at('real/key'), KEY)).toBe('equal');
});

test('a new link leads to its directory, and replaces nothing', async () => {
  await using directory = await temporaryDirectory();
  const link = join(directory.path, 'kubernetes/pki');
  expect([await createLink(link, 'ssl'), await createLink(link, 'ssl')]).toEqual([true, false]);
  await createFile(join(link, 'ca.key'), KEY, 0o600);
  expect(await readdir(join(link, '../ssl'))).toEqual(['ca.key']);
});
