import { execa } from 'execa';
import {
  chmod,
  mkdir,
  readdir,
  readFile,
  rename,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { SnapshotDirectory } from '../../../../src/backup/catalog/storage/snapshot-directory.ts';
import { collectFiles, type CollectedFiles } from '../../../../src/backup/take/collect-files.ts';
import type { SkippedResult, TakenResult } from '../../../../src/backup/take/take-snapshot.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { contentOf } from '../../../../src/formats/snapshot/included-files.ts';
import { parkedPathOf } from '../../../../src/host/supervisor/parked-manifest.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { mountShare, WHY_NO_SHARE } from '../../../support/host/hanging-share.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;
const SCHEDULED = { trigger: 'schedule', skipUnchanged: true } as const;

async function writeAll(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), text);
  }
}

function shown(root: string, { files, problems }: CollectedFiles) {
  return {
    files: Object.fromEntries(files.map((file) => [relative(root, file.path), contentOf(file).toString()])),
    problems: Object.fromEntries(problems.map(({ path, kind }) => [relative(root, path), kind])),
  };
}

async function collect(root: string, ...names: string[]) {
  const include = names.map((name) => join(root, name));
  return shown(root, await collectFiles({ include, directory: join(root, 'snapshots') }));
}

function idOf(taken: TakenResult | SkippedResult): string {
  if ('skipped' in taken) throw new Error('the snapshot was skipped');
  return taken.manifest.id;
}

test('links to files count as files, and what cannot be stored is named', async () => {
  await using directory = await temporaryDirectory();
  const root = directory.path;
  await writeAll(root, {
    'pki/ca.key': 'ca',
    'pki/.env': 'dot',
    'pki/etcd/ca.key': 'etcd',
    'pki/huge': '',
    'pki/line\nbreak': '',
    'other/target': 'target',
    'snapshots/files.json': '',
  });
  await truncate(join(root, 'pki/huge'), 2 ** 40);
  await symlink('../other/target', join(root, 'pki/link'));
  await symlink('nothing', join(root, 'pki/dangling'));
  await symlink('loop', join(root, 'pki/loop'));
  await symlink('..', join(root, 'pki/up'));
  await symlink('../other', join(root, 'pki/named'));
  await execa('mkfifo', [join(root, 'pki/pipe'), join(root, 'pipe')]);

  expect(await collect(root, 'pki/ca.key', 'pki', 'pki/named', 'absent', 'pipe', 'snapshots')).toEqual({
    files: {
      'pki/ca.key': 'ca',
      'pki/.env': 'dot',
      'pki/etcd/ca.key': 'etcd',
      'pki/link': 'target',
      'pki/named/target': 'target',
    },
    problems: {
      'pki/dangling': 'missing',
      'pki/huge': 'too-large',
      'pki/line\\nbreak': 'unreadable',
      'pki/loop': 'unreadable',
      'pki/up': 'unreadable',
      absent: 'missing',
      pipe: 'unreadable',
      snapshots: 'unreadable',
    },
  });
});

test.each(['manifests', 'manifests/etcd.yaml'])(
  'under a hold, %s gives the parked manifest its real name',
  async (entry) => {
    await using directory = await temporaryDirectory();
    const manifest = join(directory.path, 'manifests/etcd.yaml');
    await writeAll(directory.path, {
      'manifests/etcd.yaml': 'pod',
      'manifests/.etcd.yaml.lifeboat-kept-1': 'older',
      'manifests/.etcd.yaml.lifeboat-parked.partial': 'p',
      'manifests/.lifeboat-write-test': '',
    });
    await rename(manifest, parkedPathOf(manifest));
    await mkdir(manifest);

    expect(await collect(directory.path, entry)).toEqual({
      files: { 'manifests/etcd.yaml': 'pod' },
      problems: {},
    });
  },
);

test.each([
  { count: 300, sizeBytes: 1, stored: 256 },
  { count: 5, sizeBytes: 500 << 10, stored: 4 },
])(
  'of $count files of $sizeBytes bytes, the first $stored are stored',
  async ({ count, sizeBytes, stored }) => {
    await using directory = await temporaryDirectory();
    const names = Array.from({ length: count }, (_, index) => `many/${1000 + index}`);
    await writeAll(directory.path, Object.fromEntries(names.map((name) => [name, 'x'.repeat(sizeBytes)])));

    const { files, problems } = await collect(directory.path, 'many');

    expect(Object.keys(files)).toEqual(names.slice(0, stored));
    expect(problems).toEqual(Object.fromEntries(names.slice(stored).map((name) => [name, 'too-large'])));
  },
);

test.skipIf(WHY_NO_SHARE !== '')(`a share that hangs costs only its own files${WHY_NO_SHARE}`, async () => {
  await using directory = await temporaryDirectory();
  await using share = await mountShare(directory.path);
  await writeAll(directory.path, { 'share/a': 'a', b: 'b' });
  share.hang();

  expect(await collect(directory.path, 'share/a', 'b')).toEqual({
    files: { b: 'b' },
    problems: { 'share/a': 'unreadable' },
  });
});

test('each snapshot has the files, and a changed file ends the skipping of unchanged data', async () => {
  await using member = await startEtcd();
  await using directory = await temporaryDirectory();
  const [key, later] = [join(directory.path, 'sa.key'), join(directory.path, 'later')];
  await writeFile(key, 'first', { mode: 0o640 });
  await using its = await backupOf(member, { keep: 1, settings: { include: [key, later] } });
  const { backup, catalog } = its;
  const storedWith = async (id: string) =>
    shown(directory.path, (await catalog.includedFiles(id)) ?? { files: [], problems: [] });
  const fileOf = (id: string): string => join(catalog.directory, id, 'files.json');

  const first = await backup.save(SCHEDULED, NEVER);
  expect(first).toMatchObject({ included: { count: 1, problems: [{ path: later, kind: 'missing' }] } });
  expect(await catalog.includedFiles('latest')).toMatchObject({
    agent: 'host-a',
    snapshotId: idOf(first),
    files: [{ mode: 0o640, uid: process.getuid?.() }],
  });
  expect((await stat(fileOf(idOf(first)))).mode & 0o777).toBe(0o600);
  expect(await backup.save(SCHEDULED, NEVER)).toHaveProperty('skipped');

  await writeFile(key, 'rotated');
  expect((await storedWith(idOf(await backup.save(SCHEDULED, NEVER)))).files).toEqual({
    'sa.key': 'rotated',
  });
  expect(await readdir(catalog.directory)).not.toContain(idOf(first));
  await chmod(key, 0o600);
  const damaged = idOf(await backup.save(SCHEDULED, NEVER));
  await writeFile(fileOf(damaged), (await readFile(fileOf(damaged), 'utf8')).replace('cm90', 'cm91'));
  await expect(catalog.includedFiles(damaged)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  expect(await catalog.verify(damaged, NEVER)).toMatchObject({ grade: 'hashed' });
  const repaired = idOf(await backup.save(SCHEDULED, NEVER));

  // The older snapshot has more than a new one would.
  await rm(key);
  expect(await backup.save(SCHEDULED, NEVER)).toHaveProperty('skipped');
  await writeFile(later, 'later');
  expect(await storedWith(idOf(await backup.copy({ trigger: 'restore' }, NEVER)))).toEqual({
    files: { later: 'later' },
    problems: { 'sa.key': 'missing' },
  });
  // The files of this host need not belong to the data of an imported file.
  const imported = await catalog.importFile(catalog.pathOf(repaired), {}, NEVER);
  expect(await catalog.includedFiles(imported.id)).toBeUndefined();
});

test('a start removes included files that a crash left unfinished', async () => {
  await using directory = await temporaryDirectory();
  const id = '20261123T143000Z-h1-r1-abcdef';
  await writeAll(join(directory.path, id), {
    'manifest.json': '',
    'files.json': '',
    'files.json.partial': '',
  });

  await (await SnapshotDirectory.open(directory.path, { clock: systemClock })).close();

  expect((await readdir(join(directory.path, id))).sort()).toEqual(['files.json', 'manifest.json']);
});
