import { execa } from 'execa';
import { mkdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { mountShare, WHY_NO_SHARE, type Share } from '../../support/host/hanging-share.ts';
import { fill, mountSmallDisk } from '../../support/host/small-disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, plan, refused, save, type Scene } from '../restore-scene.ts';

/** One host. The log of its etcd is on the share. */
async function openOn({ path }: Share): Promise<{ scene: Scene; walDir: string }> {
  const walDir = join(path, 'wal');
  await mkdir(walDir, { mode: 0o700 });
  const scene = await openHealthyScene({
    hosts: 1,
    overrides: () => ({ etcd: { walDir } }),
    etcdFlags: ['--wal-dir', walDir],
  });
  return { scene, walDir };
}

function naming(path: string): string {
  return expect.stringContaining(`${path} on ${hostname()}`) as string;
}

test.skipIf(WHY_NO_SHARE !== '')(
  `broken disks below the log of etcd and the state directory are named with path, host and command${WHY_NO_SHARE}`,
  async () => {
    await using scratch = await temporaryDirectory();
    await using share = await mountShare(scratch.path);
    const { scene, walDir } = await openOn(share);
    await using _scene = scene;
    const host = scene.lab.host(0);
    await save(scene, host);

    await execa('mount', ['--bind', walDir, walDir]);
    await execa('mount', ['-o', 'remount,bind,ro', walDir]);
    expect(await refused(scene, host, 'restore', 'plan', '--discard-current')).toMatchObject({
      code: 'FILE_SYSTEM_READ_ONLY',
      message: expect.stringContaining(walDir) as string,
      hint: expect.stringContaining('findmnt --target') as string,
    });
    await execa('umount', [walDir]);

    const made = await plan(scene, host, '--discard-current');
    const operations = join(host.directory, 'state', 'operations');
    await mkdir(operations, { recursive: true, mode: 0o700 });
    {
      await using _disk = await mountSmallDisk(operations, 1);
      await fill(operations);
      const failure = await refused(scene, host, 'restore', 'run', '--confirm', made.hash);
      expect(failure).toMatchObject({
        code: 'NO_SPACE',
        message: expect.stringContaining(`on ${hostname()}: the file system is full`) as string,
        hint: expect.stringContaining(`df -h ${host.directory}`) as string,
      });
    }

    share.hang();
    const unresponsive = { code: 'DIRECTORY_UNRESPONSIVE', message: naming(walDir) };
    expect(await refused(scene, host, 'snapshot', 'save')).toMatchObject(unresponsive);
    const { hosts } = await scene.lab.ask(host, 'doctor', { all: false });
    const check = hosts[0]?.checks.find(({ id }) => id === 'data.directory');
    expect(check).toMatchObject({ status: 'fail', hint: expect.stringContaining(walDir) as string });
    expect((await scene.lab.ask(host, 'status', {})).agent).toBe(host.name);
    share.respond();
  },
);
