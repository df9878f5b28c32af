import { join } from 'node:path';
import { expect, test } from 'vitest';
import { memberPathsOf } from '../../../../src/etcd/data-directory/paths.ts';
import { isFoundedAlone, keepFoundedCluster } from '../../../../src/health/member-data/founded-alone.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

function isAlone({
  dataDir,
  name,
  peerUrl,
}: {
  dataDir: string;
  name: string;
  peerUrl: string;
}): Promise<boolean> {
  const own = { memberName: name, peerUrls: [peerUrl] };
  return isFoundedAlone(memberPathsOf({ dataDir }), own, new AbortController().signal);
}

test('data that was copied from another member was not founded by this host', async () => {
  await using etcd = await startEtcd();
  await etcd.stop();
  const { dataDir, name, peerUrl } = etcd;
  const respelled = peerUrl.replace('127.0.0.1', 'localhost');
  expect(await isAlone({ dataDir, name, peerUrl: respelled })).toBe(true);
  expect(await isAlone({ dataDir, name: 'other', peerUrl: respelled })).toBe(false);
  expect(await isAlone({ dataDir, name, peerUrl: 'http://127.0.0.1:1' })).toBe(false);
});

test('a cluster is founded alone until it has had another member', async () => {
  await using etcd = await startEtcd();
  await expect.poll(() => isAlone(etcd)).toBe(true);
  const [port = 0] = await freePorts(1);
  const added = await etcd.ctl('member', 'add', 'm2', '--learner', `--peer-urls=http://127.0.0.1:${port}`);
  await etcd.ctl('member', 'remove', /Member +(\w+) added/.exec(added)?.[1] ?? '');
  await etcd.stop();
  expect(await isAlone(etcd)).toBe(false);
});

test('a member that an operator restored by hand, or wants to keep, is not founded alone', async () => {
  await using directory = await temporaryDirectory();
  await using etcd = await startEtcd();
  const snapshot = join(directory.path, 'snapshot.db');
  await etcd.ctl('snapshot', 'save', snapshot);
  await etcd.stop();
  expect(await isAlone(etcd)).toBe(true);
  await keepFoundedCluster(memberPathsOf(etcd));
  expect(await isAlone(etcd)).toBe(false);

  await using restored = await startRestored(snapshot, { skipHashCheck: false });
  await restored.stop();
  expect(await isAlone(restored)).toBe(false);
});
