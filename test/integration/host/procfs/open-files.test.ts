import { once } from 'node:events';
import { mkdir, open, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { processesUsing } from '../../../../src/host/procfs/open-files.ts';
import { runAsNobody } from '../../../support/host/run-as-nobody.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const PATIENT = { timeout: 10_000, interval: 20 };
const ROOT = process.getuid?.() === 0;

/** Starts a shell that keeps `path` open, in the mode of the redirection, until the scope ends. */
function holdOpen(path: string, redirection = '<>', wrapper: readonly string[] = []) {
  const script = `exec 5${redirection}"$1"; echo open; read -r _`;
  const [file = '', ...args]: string[] = [...wrapper, 'sh', '-c', script, 'sh', path];
  const child = execa(file, args, { reject: false, stdin: 'pipe' });
  return {
    pid: child.pid ?? 0,
    opened: once(child.stdout, 'data'),
    [Symbol.asyncDispose]: async (): Promise<void> => {
      child.kill('SIGKILL');
      await child;
    },
  };
}

test('processes are found by their open files, for reading and for writing', async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, 'etcd');
  await mkdir(join(dataDir, 'member'), { recursive: true });
  const path = join(dataDir, 'member', 'db');
  await writeFile(path, '');
  expect(await processesUsing([dataDir])).toEqual([]);

  await using writer = holdOpen(path);
  await using reader = holdOpen(path, '<');
  await Promise.all([writer.opened, reader.opened]);
  const users = await processesUsing([dataDir]);
  expect(users.find(({ pid }) => pid === writer.pid)).toMatchObject({ path, writing: true });
  expect(users.find(({ pid }) => pid === reader.pid)).toMatchObject({ path, writing: false });
  expect(users[0]?.command).toContain('sh -c');

  // A directory whose name only starts with the same text does not count.
  await mkdir(`${dataDir}-old`);
  expect(await processesUsing([`${dataDir}-old`, join(directory.path, 'absent')])).toEqual([]);
});

test('a process that opened a file for reading before it opened one for writing counts as a writer', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'db');
  await writeFile(path, '');

  await using both = holdOpen(path, '<"$1" 6<>');
  await both.opened;

  expect(await processesUsing([directory.path])).toMatchObject([{ pid: both.pid, writing: true }]);
});

test('this process does not count', async () => {
  await using directory = await temporaryDirectory();
  const file = await open(join(directory.path, 'db'), 'w');
  try {
    expect(await processesUsing([directory.path])).toEqual([]);
  } finally {
    await file.close();
  }
});

test('deleted files and files behind a link count', async () => {
  await using directory = await temporaryDirectory();
  const [dataDir, disk] = [join(directory.path, 'etcd'), join(directory.path, 'disk')];
  await mkdir(dataDir);
  await mkdir(disk);
  await symlink(disk, join(dataDir, 'wal'));
  await using deleted = holdOpen(join(dataDir, 'db'));
  await using linked = holdOpen(join(disk, '0.wal'));
  await Promise.all([deleted.opened, linked.opened]);
  await execa('rm', [join(dataDir, 'db')]);
  const pids = (await processesUsing([dataDir])).map(({ pid }) => pid);
  expect(pids.sort()).toEqual([deleted.pid, linked.pid].sort());
});

test('a zombie process does not count', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'db');
  // The inner shell exits and becomes a zombie, because its parent is now sleep(1), which never
  // waits for it.
  const script = 'sh -c "exec 5<>\\"$1\\"; echo \\$\\$" sh "$1" & exec sleep 100';
  const parent = execa('sh', ['-c', script, 'sh', path], { reject: false });
  try {
    const [line] = (await once(parent.stdout, 'data')) as [unknown];
    const zombie = String(line).trim();
    await expect.poll(async () => (await execa('ps', ['-o', 'stat=', zombie])).stdout, PATIENT).toMatch(/^Z/);
    expect(await processesUsing([directory.path])).toEqual([]);
  } finally {
    parent.kill('SIGKILL');
    await parent;
  }
});

test.skipIf(!ROOT)(
  'a process that sees the files under another path, as in a container, counts (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const [dataDir, inside] = [join(directory.path, 'etcd'), join(directory.path, 'inside')];
    await mkdir(dataDir);
    await mkdir(inside);
    await writeFile(join(dataDir, 'db'), '');
    const mounted = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      `mount --bind ${dataDir} ${inside} && exec "$@"`,
      'sh',
    ];
    await using contained = holdOpen(join(inside, 'db'), '<>', mounted);
    await contained.opened;
    expect((await processesUsing([dataDir])).map(({ pid }) => pid)).toEqual([contained.pid]);
  },
);

describe.skipIf(!ROOT)('in another mount namespace (needs root)', () => {
  /** As in a container, the mount point is no directory of the host. */
  const mounting = (from: string, to: string): string[] => {
    const script = `set -e; mkdir -p ${from}/member; cd ${from}; mount -t tmpfs none ${dirname(to)}
      mkdir ${to}; mount --no-canonicalize --bind . ${to}; exec "$@"`;
    return ['unshare', '--mount', 'sh', '-c', script, 'sh'];
  };

  test.each(['member/db', 'member', '.'])(
    'our file counts under any path, and no other file under our path, also after the removal of %s',
    async (removed) => {
      await using directory = await temporaryDirectory();
      const at = (...names: string[]): string => join(directory.path, ...names);
      await using samePath = holdOpen(at('ours/member/db'), '<>', mounting(at('ours'), at('ours')));
      await using otherPath = holdOpen(at('inside/member/db'), '<>', mounting(at('ours'), at('inside')));
      await using neighbour = holdOpen(at('ours/member/db'), '<>', mounting(at('theirs'), at('ours')));
      await Promise.all([samePath.opened, otherPath.opened, neighbour.opened]);
      const pids = async () => new Set((await processesUsing([at('ours/member')])).map(({ pid }) => pid));
      expect(await pids()).toEqual(new Set([samePath.pid, otherPath.pid]));

      for (const name of ['ours', 'theirs']) await rm(at(name, removed), { recursive: true });
      expect(await pids()).toEqual(new Set([samePath.pid, otherPath.pid]));
    },
  );

  test('an etcd that may not be looked at counts by its flag, and its mounts show another directory', async () => {
    await using directory = await temporaryDirectory();
    await execa('chmod', ['755', directory.path]);
    const [ours, theirs] = [join(directory.path, 'ours'), join(directory.path, 'theirs')];
    const withFlag = ['sh', '-c', `exec "$@" --data-dir=${ours}`, 'sh'];
    await using member = holdOpen('/dev/null', '<', [...mounting(ours, ours), ...withFlag]);
    await using neighbour = holdOpen('/dev/null', '<', [...mounting(theirs, ours), ...withFlag]);
    await Promise.all([member.opened, neighbour.opened]);
    const users = await seenByNobody(ours);
    expect(users.find(({ pid }) => pid === member.pid)).not.toHaveProperty('isElsewhere');
    expect(users.find(({ pid }) => pid === neighbour.pid)).toMatchObject({ isElsewhere: true });
  });
});

test.skipIf(!ROOT)(
  'an etcd that may not be looked at counts unless it names another directory (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const dataDir = join(directory.path, 'data');
    // A shell with the name etcd, which accepts the flags of etcd.
    const program = join(directory.path, 'etcd');
    await execa('cp', ['/bin/sh', program]);
    const wait = ['-c', 'read -r _', 'etcd'];
    const hidden = execa(program, wait, { reject: false, stdin: 'pipe' });
    const same = execa(program, [...wait, '--data-dir', dataDir], { reject: false, stdin: 'pipe' });
    const other = execa(program, [...wait, '--data-dir=/elsewhere'], { reject: false, stdin: 'pipe' });
    try {
      await execa('chmod', ['755', directory.path]);
      const pids = (await seenByNobody(dataDir)).map(({ pid }) => pid);
      expect(pids).toEqual(expect.arrayContaining([hidden.pid, same.pid]));
      expect(pids).not.toContain(other.pid);
    } finally {
      for (const child of [hidden, same, other]) child.kill('SIGKILL');
      await Promise.all([hidden, same, other]);
    }
  },
);

test.skipIf(!ROOT)(
  'a process of a user who cannot use the data does not count because of its name (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    await execa('chmod', ['755', directory.path]);
    const program = join(directory.path, 'etcd');
    await execa('cp', ['/bin/sh', program]);
    const asStranger = [
      '--reuid=65533',
      '--regid=65533',
      '--clear-groups',
      program,
      '-c',
      'read -r _',
      'etcd',
    ];
    const options = { reject: false, stdin: 'pipe' } as const;
    const unnamed = execa('setpriv', asStranger, options);
    const named = execa('setpriv', [...asStranger, '--data-dir', directory.path], options);
    try {
      const isSeen = async (): Promise<boolean> => {
        const { stdout } = await execa('ps', ['-o', 'comm=', '-p', `${unnamed.pid ?? 0},${named.pid ?? 0}`]);
        return stdout === 'etcd\netcd';
      };
      await expect.poll(isSeen, PATIENT).toBe(true);
      const pids = (await seenByNobody(directory.path)).map(({ pid }) => pid);
      expect(pids).not.toContain(unnamed.pid);
      expect(pids).not.toContain(named.pid);
      await execa('chown', ['65533', directory.path]);
      const owned = (await seenByNobody(directory.path)).map(({ pid }) => pid);
      expect(owned).toEqual(expect.arrayContaining([unnamed.pid, named.pid]));
    } finally {
      for (const child of [unnamed, named]) child.kill('SIGKILL');
      await Promise.all([unnamed, named]);
    }
  },
);

test.skipIf(!ROOT)(
  'a process of any name that may not be looked at counts by its lock (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    await execa('chmod', ['755', directory.path]);
    const path = join(directory.path, 'db');
    await writeFile(path, '');
    await using stranger = holdOpen(path, '<>', ['flock', '--no-fork', path]);
    await stranger.opened;
    // The result may include other etcd processes of this machine.
    expect(await seenByNobody(directory.path)).toContainEqual(
      expect.objectContaining({ pid: stranger.pid, writing: true }),
    );
  },
);

test.skipIf(!ROOT)('where /proc hides other users, nobody is never the answer (needs root)', async () => {
  await using directory = await temporaryDirectory();
  for (const option of ['hidepid=2', 'hidepid=1', 'subset=pid']) {
    const mounted = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      `mount -t proc -o ${option} proc /proc && exec "$@"`,
      'sh',
    ];
    await expect(seenByNobody(directory.path, mounted)).rejects.toThrow('PROCESSES_HIDDEN');
  }
});

/** The result of `processesUsing` for a user who cannot read other users' open files. */
async function seenByNobody(path: string, wrapper: readonly string[] = []): Promise<{ pid: number }[]> {
  await using directory = await temporaryDirectory();
  const outfile = join(directory.path, 'list-processes.mjs');
  await build({
    stdin: {
      contents: `import { processesUsing } from './src/host/procfs/open-files.ts';
        try { console.log(JSON.stringify(await processesUsing([process.argv[2]]))); }
        catch (error) { console.log(error.code); }`,
      resolveDir: fileURLToPath(new URL('../../../..', import.meta.url)),
    },
    bundle: true,
    platform: 'node',
    format: 'esm',
    // Bundled packages call require().
    banner: { js: "import { createRequire } from 'node:module'; const require = createRequire('/');" },
    outfile,
  });
  const { stdout } = await runAsNobody(outfile, [path], wrapper);
  if (!stdout.startsWith('[')) throw new Error(stdout);
  return JSON.parse(stdout) as { pid: number }[];
}
