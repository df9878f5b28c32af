import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { compareEnd } from '../../../../../src/backup/archive/compare-end.ts';
import {
  collectBlocks,
  MAX_PIECE_BYTES,
} from '../../../../../src/backup/offsite/log-upload/collect-blocks.ts';
import { LogUploader } from '../../../../../src/backup/offsite/log-upload/log-uploader.ts';
import type { OffsiteContext } from '../../../../../src/backup/offsite/store/offsite-context.ts';
import { entriesOf } from '../../../../../src/backup/pieces/log-block.ts';
import { passNothing } from '../../../../../src/base/tasks/crash-point.ts';
import { repeat } from '../../../../../src/base/tasks/repeat.ts';
import { systemClock, type Clock } from '../../../../../src/base/time/clock.ts';
import { makeRecipients } from '../../../../support/age-recipients.ts';
import { startEtcd } from '../../../../support/etcd/etcd-process.ts';
import { followMember, keysIn, type FollowedMember } from '../../../../support/log/followed-member.ts';
import { silentLog } from '../../../../support/silent-log.ts';
import { s3Error, startS3Front, type Habits } from '../../../../support/stores/s3-front.ts';
import { whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { until } from '../../../../support/until.ts';
import { openLog, openLogHost, pieceNamesIn } from '../log-hosts.ts';
import { openCalls, openTestStore } from '../signed-copies.ts';

const { signal } = new AbortController();
const keys = await makeRecipients();
const noServer = whyNoS3Server();

interface Running extends AsyncDisposable {
  readonly uploader: LogUploader;
  /** Waits until the store has all writes so far. */
  complete(): Promise<void>;
}

/** Starts the uploads of a host without peers. Its waits are short. */
function startUploader(host: OffsiteContext, member: FollowedMember, isStray = false): Running {
  const uploader = new LogUploader({
    ...host,
    identity: { ...host.identity, peers: [] },
    archive: member.archive,
    etcd: member.client,
    everyMs: 20,
    place: 0,
    pass: passNothing,
    log: silentLog,
    call: () => Promise.reject(new Error('this host has no peers')),
    compare: (end) => compareEnd(member.archive, end, signal),
    isStray: () => Promise.resolve(isStray),
  });
  const stopping = new AbortController();
  const clock: Clock = {
    now: Date.now,
    sleep: (ms, closing) => systemClock.sleep(Math.min(ms, 20), closing),
  };
  const ended = repeat(uploader.job, { clock, log: silentLog }, stopping.signal).ended.then(() =>
    uploader.close(),
  );
  return {
    uploader,
    complete: async () => {
      const nowMs = Date.now();
      await member.catchUp();
      await until('a complete store', () => Promise.resolve((uploader.state.completeAtMs ?? 0) >= nowMs));
    },
    [Symbol.asyncDispose]: async () => {
      stopping.abort();
      await ended;
    },
  };
}

test.skipIf(noServer !== undefined)(
  `each piece is one request, an idle cluster has none, and a backlog follows an outage ${noServer ?? ''}`,
  async () => {
    await using store = await openTestStore('S3');
    await using etcd = await startEtcd();
    await using directory = await temporaryDirectory();
    await using member = followMember(etcd, directory.path);
    if (store.server === undefined) throw new Error('no server');
    const habits: Habits = { onlyNew: true };
    await using front = await startS3Front(store.server.port, habits);
    const calls = openCalls({ s3: { ...store.server.settings, prefix: 'prod', endpoint: front.endpoint } });
    const host = await openLogHost({ ...store.openHost('h1'), store: calls }, [keys.recipients.classic]);
    const written: string[] = [];
    const write = async (sizeBytes = 10): Promise<void> => {
      written.push(`key-${written.length}`);
      await member.client.put(
        { key: Buffer.from(`${written.at(-1)}/`), value: randomBytes(sizeBytes) },
        signal,
      );
    };
    {
      await using first = startUploader(host, member);
      await write();
      await first.complete();
      front.requests.length = 0;
      for (const check of [
        ['endpoint', 'health'],
        ['alarm', 'list'],
        ['user', 'list'],
      ])
        await etcd.ctl(...check);
      await first.complete();
      expect(front.requests).toEqual([]);
      await write();
      await first.complete();
      expect(front.requests).toEqual([expect.stringMatching(/^PUT .*\/prod\/log\//)]);

      habits.answer = s3Error(403, 'AccessDenied');
      const lostAtMs = Date.now();
      for (let count = 0; count < 6; count += 1) await write(1 << 20);
      await member.catchUp();
      await until('a problem', () => Promise.resolve(first.uploader.state.problem !== undefined));
      expect(first.uploader.state.problem?.message).toMatch(/^REMOTE_REFUSED/);
      expect(first.uploader.state.completeAtMs).toBeLessThanOrEqual(lostAtMs);
      delete habits.answer;
      await first.complete();
      expect(first.uploader.state).toMatchObject({ uploader: 'h1', problem: undefined });
    }
    const before = await pieceNamesIn(store);
    await using restarted = startUploader(host, member);
    await write();
    await restarted.complete();
    expect(await pieceNamesIn(store)).toHaveLength(before.length + 1);
    const log = openLog(host, [keys.identities.classic]);
    const pieces = await log.list({}, signal);
    expect(restarted.uploader.state.stored?.firstIndex).toBe(pieces[0]?.firstIndex);
    expect(await keysIn(log, pieces)).toEqual(written);
    expect(Math.max(...pieces.map(({ sizeBytes }) => sizeBytes))).toBeLessThan(1.01 * MAX_PIECE_BYTES);
  },
);

test('a stray uploads nothing, and no password leaves the host unencrypted', async () => {
  await using store = await openTestStore('directory');
  await using etcd = await startEtcd();
  await using directory = await temporaryDirectory();
  await using member = followMember(etcd, directory.path);
  await etcd.ctl('user', 'add', 'ann:key-secret');
  await etcd.ctl('put', 'key-a', 'value');
  await member.catchUp();
  const host = await openLogHost(store.openHost('h1'), []);
  await using stray = startUploader(host, member, true);
  await expect.poll(() => stray.uploader.state.withheld?.reason).toBe('stray');
  expect(await pieceNamesIn(store)).toEqual([]);
  await using plain = startUploader(host, member);
  const isOld = (await member.client.status(signal)).version.startsWith('3.4.');
  expect((await member.client.clusterVersion(signal))?.startsWith('3.4.')).toBe(isOld);
  await until('a decision', () =>
    Promise.resolve((plain.uploader.state.withheld ?? plain.uploader.state.stored) !== undefined),
  );
  expect(plain.uploader.state.withheld?.reason).toBe(isOld ? 'passwords' : undefined);
  const log = openLog(host);
  const pieces = await log.list({}, signal);
  expect(pieces.length === 0 ? [] : await keysIn(log, pieces)).toEqual(isOld ? [] : ['key-a']);
  const { chain = { clusterId: '' } } = member.archive.state;
  // The same entries, as they are on a host after its upgrade.
  const { blocks } = await collectBlocks(member.archive.blocksAfter(chain, 0, signal), {
    beforeIndex: Infinity,
    isEncrypted: false,
  });
  expect(blocks.flatMap(entriesOf).filter(({ request }) => request?.includes('key-secret'))).toEqual([]);
});
