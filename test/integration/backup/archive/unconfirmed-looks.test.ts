import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/clock.ts';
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
