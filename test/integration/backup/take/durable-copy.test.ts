import { readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { expect, test } from 'vitest';
import { removeLeftovers } from '../../../../src/backup/catalog/storage/remove-leftovers.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { fillEtcd } from '../../../support/etcd/fill-etcd.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { backupOf } from './backup-of.ts';

const NEVER = new AbortController().signal;

test.each([
  ['copied', 'pinned-copy', true],
  ['streamed', 'stream', false],
] as const)(
  'a restart after a snapshot was %s, but not verified, continues it',
  async (_how, method, canCopy) => {
    await using member = await startEtcd();
    await using its = await backupOf(member, { isMemberRunning: () => Promise.resolve(canCopy) });
    await fillEtcd(its.etcd, 6);
    const { clusterId, memberId, revision } = await its.etcd.status(NEVER);
    const agent = new AbortController();
    const durable: unknown[] = [];

    const saving = its.backup.save(
      {
        trigger: 'manual',
        onDurable: (copy) => {
          durable.push(copy);
          agent.abort();
        },
      },
      agent.signal,
    );
    await expect(saving).rejects.toThrow();
    expect(durable).toEqual([{ method, sizeBytes: expect.any(Number) as number }]);
    expect(await its.catalog.list()).toEqual([]);

    expect(await removeLeftovers(its.catalog.directory, systemClock)).toEqual([]);
    const [taken] = await its.backup.finish(NEVER);

    expect(taken?.manifest).toMatchObject({ method, grade: 'hashed', clusterId, memberId, revision });
    expect(await its.catalog.list()).toHaveLength(1);
    expect(await its.backup.finish(NEVER)).toEqual([]);
    const path = its.catalog.pathOf(taken?.manifest.id ?? '');
    expect(await readdir(dirname(path))).toEqual(['manifest.json', 'snapshot.db']);
    await using restored = await startRestored(path, { skipHashCheck: false });
    expect(await restored.ctl('endpoint', 'status', '-w', 'json')).toContain(`"revision":${revision},`);
  },
);
