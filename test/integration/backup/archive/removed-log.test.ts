import { rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { startMembers } from '../../../support/etcd/etcd-members.ts';
import { etcdctl } from '../../../support/etcd/etcd-process.ts';
import { followMember, keysIn } from '../../../support/log/followed-member.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test('the only member is followed to its last write after a wipe, and not into the next cluster', async () => {
  await using cluster = await startMembers(1);
  await using directory = await temporaryDirectory();
  const member = cluster.member(0);
  await using followed = followMember(member, directory.path, { isOnlyMember: () => true });
  const put = (key: string) => etcdctl(member.endpoint, ['put', key, '-']);
  await followed.catchUp();
  const { origin } = followed.archive.state.chain ?? {};

  await rm(member.dataDir, { recursive: true });
  await put('key-removed');
  await followed.catchUp();
  await put('key-last');
  await cluster.kill();
  cluster.start(member);
  await cluster.untilHealthy();
  await put('key-other');
  await followed.catchUp();

  const pieces = (await followed.pieces()).filter((piece) => piece.origin === origin);
  expect(await keysIn(followed.archive.source, pieces)).toEqual(['key-removed', 'key-last']);
  expect(followed.archive.state.chain?.origin).not.toBe(origin);
});
