import { mkdir, readlink, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { localIdentity } from '../../../../src/etcd/data-directory/local-identity.ts';
import { EmptyStartGuard } from '../../../../src/recovery/start-guard/empty-start-guard.ts';
import { markChanged, reasonNotToStart } from '../../../../src/recovery/start-guard/start-guard.ts';
import { StartMarks, updateWalLink, walLinkPath } from '../../../../src/recovery/start-guard/start-marks.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
const OTHER = 'cdf818194e3a8c32';

test('after an operation on the host, etcd starts only on complete data of a known cluster', async () => {
  await using etcd = await startEtcd();
  await using state = await temporaryDirectory();
  const places = { dataDir: etcd.dataDir };
  const clusterId = (await localIdentity(places, NEVER))?.clusterId ?? '';
  await etcd.stop();
  const why = (known: string | undefined, isHeld = false) =>
    reasonNotToStart({
      directories: places,
      stateDir: state.path,
      history: { ...(known === undefined ? {} : { clusterId: known }), generations: [] },
      isHeld: () => Promise.resolve(isHeld),
      emptyStart: new EmptyStartGuard({
        directories: places,
        memberName: 'm1',
        peerUrls: [],
        peers: [],
        own: () => Promise.resolve(known === undefined ? undefined : `this host was in cluster ${known}`),
      }),
    });
  expect(await why(undefined)).toBeUndefined();
  expect(await why(OTHER)).toBeUndefined();

  await markChanged(state.path);
  expect(await why(clusterId)).toBeUndefined();
  expect(await why(OTHER)).toContain(`belongs to cluster ${clusterId}, which is unknown on this host`);
  // The agent was stopped before it knew the cluster.
  expect(await why(undefined)).toBeUndefined();
  // An operation that starts it knows what it put there.
  expect(await why(OTHER, true)).toBeUndefined();

  const [wal, db] = [join(etcd.dataDir, 'member', 'wal'), join(etcd.dataDir, 'member', 'snap', 'db')];
  await rename(wal, `${wal}.away`);
  expect(await why(clusterId)).toBe(
    `the write-ahead log in ${wal} is missing, but this host was in cluster ${clusterId}`,
  );
  await rename(`${wal}.away`, wal);
  await rename(db, `${db}.away`);
  expect(await why(clusterId)).toContain('has no database');
  await rm(join(etcd.dataDir, 'member'), { recursive: true });
  expect(await why(clusterId)).toContain('is missing, but this host was in cluster');
  // A new host without peers.
  expect(await why(undefined)).toBeUndefined();
});

test('the link follows a moved data directory, and leftovers of a crash do not prevent it', async () => {
  await using directory = await temporaryDirectory();
  const stateDir = directory.path;
  await writeFile(`${walLinkPath(stateDir)}.partial`, '');
  for (const name of ['one', 'two']) {
    await mkdir(join(stateDir, name));
    expect(await updateWalLink(stateDir, { dataDir: join(stateDir, name) })).toBe(true);
    expect(await updateWalLink(stateDir, { dataDir: join(stateDir, name) })).toBe(false);
    expect(await readlink(walLinkPath(stateDir))).toBe(join(stateDir, name, 'member/snap') + '/../wal');
  }
});

test('a damaged mark forbids a start without data, until the agent sees a member', async () => {
  await using state = await temporaryDirectory();
  const marks = new StartMarks({ dataDir: join(state.path, 'etcd') }, { stateDir: state.path });
  await marks.guardStart();
  expect(await marks.evidenceOfData()).toBeUndefined();
  const path = join(state.path, 'guard-start');
  await writeFile(path, '{"clusterId":"cd');
  await marks.guardStart();
  expect(await marks.evidenceOfData()).toContain(`${path} cannot be used`);
  await marks.recordData({ clusterId: OTHER, memberId: OTHER });
  expect(await marks.evidenceOfData()).toContain(`this host had member ${OTHER}`);
});
