import { readdir } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Catalog } from '../../../../src/backup/catalog/catalog.ts';
import { SnapshotDirectory } from '../../../../src/backup/catalog/storage/snapshot-directory.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { fillEtcd } from '../../../support/etcd/fill-etcd.ts';
import { mountShare, WHY_NO_SHARE } from '../../../support/host/hanging-share.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { testVerifier } from '../../../support/thread-programs.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;

test.skipIf(WHY_NO_SHARE !== '').each(['copying', 'verifying', 'publishing'])(
  `a share that hangs while a snapshot is %s fails that snapshot only${WHY_NO_SHARE}`,
  async (when) => {
    await using member = await startEtcd();
    await using scratch = await temporaryDirectory();
    await using share = await mountShare(scratch.path);
    const directory = join(share.path, 'snapshots');
    const snapshots = await SnapshotDirectory.open(directory, { clock: systemClock });
    const retention = { keep: { last: 1 }, keepReceived: 1 };
    const settings = { agent: 'host-a', clock: systemClock, verifier: testVerifier, retention };
    const catalog = new Catalog(snapshots, settings);
    // Long enough for a thread to start on a busy machine.
    await using its = await backupOf(member, { catalog, settings: { stallMs: 8000 } });
    await using elsewhere = await backupOf(member);
    await fillEtcd(its.etcd, 8);
    await its.backup.save({ trigger: 'manual' }, NEVER);

    const saving = its.backup.save({ trigger: 'manual' }, NEVER, ({ phase }) => {
      if (phase === when) share.hang();
    });

    const unresponsive = {
      code: 'DIRECTORY_UNRESPONSIVE',
      message: expect.stringContaining(`${directory} on ${hostname()}`) as string,
      hint: expect.stringContaining(`findmnt --target ${directory}`) as string,
    };
    await expect(saving).rejects.toMatchObject(unresponsive);
    // Neither another snapshot nor retention waits for the share.
    await expect(its.backup.save({ trigger: 'manual' }, NEVER)).rejects.toMatchObject(unresponsive);
    await expect(catalog.removeExpired()).rejects.toMatchObject(unresponsive);
    expect(await elsewhere.backup.save({ trigger: 'manual' }, NEVER)).toHaveProperty('manifest');

    share.respond();
    await expect.poll(() => catalog.list().catch(() => [])).not.toEqual([]);
    const { manifest } = (await its.backup.save({ trigger: 'manual' }, NEVER)) as {
      manifest: { id: string };
    };
    // Retention has removed the others, and no incomplete file remains.
    expect((await readdir(directory)).sort()).toEqual([manifest.id, 'incoming', 'lock'].sort());
    await snapshots.close();
  },
  // Each case waits several times until the share counts as hanging.
  120_000,
);
