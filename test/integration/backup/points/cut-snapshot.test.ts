import { expect, test } from 'vitest';
import { makePointSnapshot } from '../../../../src/backup/points/make-point-snapshot.ts';
import { replayLog } from '../../../../src/backup/points/replay-log.ts';
import { etcdGateway, type AnsweredKey } from '../../../support/etcd/etcd-gateway.ts';
import { putInTransactions } from '../../../support/etcd/put-many.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { NEVER, put, runsAfter, startRecording } from './recording.ts';

/** Buffers are compared slowly. */
function textsOf(keys: readonly AnsweredKey[]): string[] {
  return keys.map((key) => Object.values(key).join(' '));
}

test('a revision inside a snapshot becomes a snapshot, and its keys keep a lease', async () => {
  await using its = await startRecording();
  const etcd = etcdGateway(its.member);
  await putInTransactions(its.member, 1000, 2000);
  await etcd.compact(5);
  await its.call('lease/grant', { ID: 7, TTL: 600 });
  await its.call('kv/put', put('leased', { lease: 7 }));
  const revision = await etcd.revision();
  const keys = textsOf(await etcd.keysAt(revision));
  await etcd.revokeLease(7n);
  await putInTransactions(its.member, 500, 10);
  const base = await its.save();
  const cut = (cutAt: number): ReturnType<typeof makePointSnapshot> =>
    makePointSnapshot(its.context, { base, cutAt }, NEVER);

  const point = await cut(revision);

  expect(point).toMatchObject({ grade: 'hashed', revision, keyCount: 1001, leaseCount: 1 });
  expect(point.note).toContain(
    `leases and alarms are those of revision ${base.revision}. 1 lease(s) had ended`,
  );
  expect((await cut(revision)).id).toBe(point.id);
  await expect(cut(4)).rejects.toThrow(
    `has been compacted: snapshot ${base.id} has the revisions 5 to ${base.revision}`,
  );
  const replay = { base: point, runs: runsAfter(point, await its.piece()), target: 'end' } as const;
  await expect(replayLog(its.context, replay, NEVER)).rejects.toThrow('no log continues it');
  expect(await its.leftovers()).toEqual([]);
  await using restored = await startRestored(its.context.catalog.pathOf(point.id), { skipHashCheck: false });
  const again = etcdGateway(restored);
  expect(textsOf(await again.keysAt(revision))).toEqual(keys);
  await again.revokeLease(7n);
  // This changes every page of the tree.
  await again.change({ deletePrefix: Buffer.from('key-') });
  await again.compact(revision + 2);
  expect(await again.keysAt(revision + 2)).toEqual([]);
});
