import { lstat, mkdir, readdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ManifestFile } from '../../../../src/host/supervisor/parked-manifest.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const edit = (text: string): string => `${text}, edited`;

async function openFile() {
  const scratch = await temporaryDirectory();
  const file = new ManifestFile(join(scratch.path, 'etcd.yaml'), silentLog);
  return { ...scratch, file, read: (name: string) => readFile(join(scratch.path, name), 'utf8') };
}

describe('a parked manifest', () => {
  test('cannot be written again, and returns with its mode, also if each call is repeated', async () => {
    await using lab = await openFile();
    await writeFile(lab.file.path, 'old', { mode: 0o640 });
    await lab.file.block();
    await lab.file.block();
    await expect(writeFile(lab.file.path, 'new')).rejects.toMatchObject({ code: 'EISDIR' });

    await lab.file.putBack(edit);
    await lab.file.putBack(edit);
    expect(await readdir(lab.path)).toEqual(['etcd.yaml']);
    expect(await lab.read('etcd.yaml')).toBe('old, edited');
    expect((await stat(lab.file.path)).mode & 0o777).toBe(0o640);
  });

  test('stays absent if it was absent', async () => {
    await using lab = await openFile();
    await lab.file.block();
    await lab.file.putBack(edit);
    expect(await readdir(lab.path)).toEqual([]);
  });

  test('stays a symbolic link', async () => {
    await using lab = await openFile();
    await mkdir(join(lab.path, 'real'));
    await writeFile(join(lab.path, 'real/etcd'), 'old');
    await symlink('real/etcd', lab.file.path);
    await lab.file.block();
    await lab.file.putBack(edit);
    expect((await lstat(lab.file.path)).isSymbolicLink()).toBe(true);
    expect(await lab.read('real/etcd')).toBe('old, edited');
  });

  test('is kept beside a newer one, which counts', async () => {
    await using lab = await openFile();
    await writeFile(lab.file.path, 'old');
    await lab.file.park();
    await writeFile(lab.file.path, 'new');
    await lab.file.putBack(edit);
    expect(await lab.read('etcd.yaml')).toBe('new, edited');
    expect(await lab.read('.etcd.yaml.lifeboat-kept-1')).toBe('old');
  });

  test('returns although a file was copied into the directory in its place', async () => {
    await using lab = await openFile();
    await writeFile(lab.file.path, 'old');
    await lab.file.block();
    await writeFile(join(lab.file.path, 'copy'), 'new');
    await lab.file.putBack(edit);
    expect(await lab.read('etcd.yaml')).toBe('old, edited');
    expect(await lab.read('.etcd.yaml.lifeboat-kept-1/copy')).toBe('new');
  });
});
