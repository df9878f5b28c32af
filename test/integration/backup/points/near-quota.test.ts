import { expect, test } from 'vitest';
import { makePointSnapshot } from '../../../../src/backup/points/make-point-snapshot.ts';
import { etcdGateway } from '../../../support/etcd/etcd-gateway.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { dataOf, NEVER, put, runsAfter, startRecording } from './recording.ts';

const QUOTA_BYTES = 3 << 20;

test('a point fits the quota of its cluster, although the replay is ahead of the compactions', async () => {
  await using its = await startRecording([`--quota-backend-bytes=${QUOTA_BYTES}`]);
  const etcd = etcdGateway(its.member);
  await its.call('lease/grant', { ID: 7, TTL: 600 });
  await its.call('kv/put', put('leased', { lease: 7 }));
  const base = await its.save();
  for (let revision = 3; revision < 33; revision += 1) {
    await etcd.change({ put: Buffer.from('key'), value: Buffer.alloc(150_000, revision) });
    await etcd.compact(revision);
  }
  const last = await its.save();
  const runs = runsAfter(base, await its.piece());

  const point = await makePointSnapshot(
    its.context,
    { base, runs, target: { revision: last.revision } },
    NEVER,
  );

  expect(dataOf(point)).toMatchObject({ revision: last.revision, keyCount: 2, leaseCount: 1, alarms: [] });
  expect(point.sizeBytes).toBeLessThan(QUOTA_BYTES);
  await using restored = await startRestored(its.context.catalog.pathOf(point.id), { skipHashCheck: false });
  expect(await restored.ctl('put', 'key', 'new')).toBe('OK');
});
