import { expect, test } from 'vitest';
import type { ArchiveOptions } from '../../../../src/backup/archive/archive.ts';
import { markedTimes, stretchesOf } from '../../../../src/backup/pieces/coverage.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { followMember } from '../../../support/log/followed-member.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { until } from '../../../support/until.ts';

test('takes back the idle time since the last answer of a member that turns out to be down', async () => {
  await using directory = await temporaryDirectory();
  await using etcd = await startEtcd();
  await etcd.ctl('put', 'key-a', '1');
  let nowMs = 100_000;
  const clock = {
    now: () => nowMs,
    sleep: (_ms: number, signal: AbortSignal) => systemClock.sleep(10, signal),
  };
  await using member = followMember(etcd, directory.path, { clock });
  const endMs = async (): Promise<number | undefined> => (await member.pieces()).at(-1)?.lastMs;
  await member.catchUp();
  await etcd.stop('SIGKILL');

  nowMs = 102_000;
  await until('a look that does not ask the member', async () => (await endMs()) === nowMs);
  await member.look();
  expect(await endMs()).toBe(100_000);
});

test('covers no idle time until a member that was away has shown that it has all entries', async () => {
  await using directory = await temporaryDirectory();
  await using etcd = await startEtcd();
  await using first = followMember(etcd, directory.path, { now: () => 100_000 });
  await first.catchUp();
  await first.archive.close();

  // As on a member that waits for a raft snapshot, only the linearizable read gets no answer.
  let isBehind = true;
  const behind: ArchiveOptions['etcd'] = {
    status: (signal) => first.client.status(signal),
    range: async (request, signal) => {
      if (isBehind) await systemClock.sleep(60_000, signal);
      return await first.client.range(request, signal);
    },
  };
  await using member = followMember(etcd, directory.path, { now: () => 200_000, etcd: behind });
  const endMs = async (): Promise<number | undefined> => (await member.pieces()).at(-1)?.lastMs;
  await member.look();
  expect([member.archive.state.problem, await endMs()]).toEqual([
    'the member has not caught up with its leader',
    100_000,
  ]);

  isBehind = false;
  await member.catchUp();
  expect(await endMs()).toBe(200_000);
});

test.each(['ETCD_TIMEOUT', 'CANCELLED'] as const)(
  'the first entries of a member that catches up cover no time, if its read fails with %s',
  async (code) => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    await using first = followMember(etcd, directory.path, { now: () => 100_000 });
    await first.catchUp();
    await first.archive.close();

    let nowMs = 200_000;
    const behind: ArchiveOptions['etcd'] = {
      status: (signal) => first.client.status(signal),
      range: (request, signal) =>
        nowMs === 200_000
          ? Promise.reject(new AgentError(code, 'no read'))
          : first.client.range(request, signal),
    };
    await etcd.ctl('put', 'key-a', '1');
    await using member = followMember(etcd, directory.path, { now: () => nowMs, etcd: behind });
    await member.look();
    // The cluster can have committed this write long before the member gets it.
    await etcd.ctl('put', 'key-b', '1');
    nowMs = 204_000;
    await member.catchUp();

    const covered = stretchesOf(await member.pieces()).flatMap(markedTimes);
    expect(covered.filter(({ toMs }) => toMs > 200_000)).toEqual([{ fromMs: 204_000, toMs: 204_000 }]);
  },
);
