import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import type { OnStepBytes } from '../../../../src/base/tasks/repeatable-step.ts';
import { removeSetAside, sweepStaging } from '../../../../src/recovery/restore/old-data/set-aside.ts';
import { STAGING_ROOT } from '../../../../src/recovery/restore/operation/layout.ts';
import { OPERATION } from '../../../support/control-samples.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { restoringHost, runPhases, stageByHand, stepHost, treeOf } from './step-host.ts';

// etcd and its data belong to the user nobody here. The agent, which is this process, is root.

const ROOT_ONLY = process.getuid?.() !== 0;
const NOBODY = '65534:65534';

/** Runs a shell script as the user of etcd. */
async function asNobody(script: string, ...args: readonly string[]): Promise<void> {
  const user = ['--reuid=65534', '--regid=65534', '--clear-groups'];
  await execa('setpriv', [...user, 'sh', '-euc', script, 'sh', ...args], { cwd: '/' });
}

/** A directory that only root may change, with the names that a restore uses in a data directory. */
async function makePrecious(root: string): Promise<string> {
  const path = join(root, 'precious');
  await mkdir(join(path, 'snap'), { recursive: true });
  await writeFile(join(path, 'shadow'), 'root:secret');
  await writeFile(join(path, 'snap', '0.wal'), 'precious');
  return path;
}

async function openTo(path: string, ...owned: readonly string[]): Promise<void> {
  await execa('chmod', ['755', path]);
  for (const one of owned) await execa('chown', ['-R', NOBODY, one]);
}

test.skipIf(ROOT_ONLY)(
  'an agent that runs as root follows no link that the user of etcd plants during a restore (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const root = directory.path;
    const context = await restoringHost(root);
    await using _etcd = context.supervisor;
    const { dataDir, member } = context.layout;
    const theirs = join(root, 'theirs');
    await mkdir(theirs);
    await openTo(root, dataDir, theirs);
    await openTo(join(root, 'host'));
    const precious = await makePrecious(root);
    const before = await treeOf(precious);
    const snapshot = {
      ...context.snapshot,
      place: async (path: string, signal: AbortSignal, onBytes: OnStepBytes) => {
        const script =
          'mkdir -p "$2/$4/data"; ln -s "$3" "$2/$4/data/member"; mv "$1" "$1.gone"; ln -s "$2" "$1"';
        await asNobody(script, join(dataDir, STAGING_ROOT), theirs, precious, OPERATION);
        await context.snapshot.place(path, signal, onBytes);
      },
    };

    await runPhases({ ...context, snapshot }, ['preparing', 'stopping', 'confirming', 'committing']);

    expect(await treeOf(precious)).toEqual(before);
    expect((await treeOf(member))['snap/db']).toMatch(/^100600 65534:65534 /);
  },
);

test.skipIf(ROOT_ONLY)(
  'an agent that runs as root removes nothing behind a link that the user of etcd planted (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const root = directory.path;
    const [dataDir, setAside] = [join(root, 'data'), join(root, 'data', `member.before-${OPERATION}`)];
    await mkdir(setAside, { recursive: true });
    await openTo(root, dataDir);
    const precious = await makePrecious(root);
    const before = await treeOf(precious);
    await asNobody('ln -s "$1" "$2"', precious, join(dataDir, STAGING_ROOT));

    const refusal = { code: 'PATH_FORBIDDEN', message: expect.stringContaining(dataDir) as string };
    await expect(sweepStaging([dataDir], [])).rejects.toMatchObject(refusal);
    await expect(removeSetAside(setAside)).rejects.toMatchObject(refusal);

    expect(await treeOf(precious)).toEqual(before);
  },
);

test.skipIf(ROOT_ONLY)(
  'an agent that runs as root moves no log through a link that the user of etcd planted (needs root)',
  async () => {
    await using directory = await temporaryDirectory();
    const root = directory.path;
    const context = await stepHost({ root, found: 'stopped', separateWal: true });
    const { dataDir, wal } = context.layout;
    if (wal === undefined) throw new Error('no WAL directory');
    await stageByHand(context);
    await openTo(root, dataDir, wal.dir);
    await execa('chown', ['-R', '0:0', join(dataDir, STAGING_ROOT), join(wal.dir, STAGING_ROOT)]);
    const precious = await makePrecious(root);
    const before = await treeOf(precious);
    await asNobody('ln -s "$1" "$2"', precious, wal.setAside);

    await expect(runPhases(context, ['stopping', 'confirming', 'committing'])).rejects.toMatchObject({
      message: expect.stringContaining(wal.setAside) as string,
    });

    expect(await treeOf(precious)).toEqual(before);
  },
);
