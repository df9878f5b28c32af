import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { withinTime } from '../../../../src/base/time/within-time.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { earlySteps, findEarlyProblems } from '../../../../src/health/doctor/early-checks.ts';
import { agentSection } from '../../../../src/host/config/sections/agent.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';

const never = new AbortController().signal;

async function problemsOf(
  endpoint: string,
  otherSnapshotUsers: readonly string[] | Promise<never> = [],
): Promise<Record<string, string>> {
  const etcd = connectEtcd({ endpoint, requestTimeoutMs: 5000 });
  const config = {
    agent: agentSection.parse({ name: 'h1' }),
    etcd: {
      memberName: 'm1',
      endpoint,
      peerUrls: ['http://127.0.0.1:2380'],
      dataDir: '/var/lib/etcd',
      requestTimeoutSeconds: 5,
    },
    supervisor: {
      kind: 'command' as const,
      start: ['/a'],
      stop: ['/b'],
      status: ['/c'],
      timeoutSeconds: 5,
      stopTimeoutSeconds: 5,
      startTimeoutSeconds: 5,
    },
    snapshots: {
      directory: '/srv/snapshots',
      keep: { last: 3 },
      include: [],
      copies: 2,
      stallSeconds: 60,
      compareHashUpToMiB: 1,
    },
  };
  const host = { config, etcd, otherSnapshotUsers: () => Promise.resolve(otherSnapshotUsers) };
  const found = await findEarlyProblems(earlySteps(host), never);
  etcd.close();
  return Object.fromEntries(found.map(({ id, status, hint = '' }) => [id, `${status} ${hint}`]));
}

test('finds nothing on a sound etcd, and nothing on one that does not respond', async () => {
  const etcd = await startEtcd();
  expect(await problemsOf(etcd.endpoint)).toEqual({});
  await etcd[Symbol.asyncDispose]();
  expect(await problemsOf(etcd.endpoint)).toEqual({});
});

test('finds other agents in the snapshot directory', async () => {
  await using etcd = await startEtcd();
  expect(await problemsOf(etcd.endpoint, ['process 7 on h2'])).toEqual({
    'snapshots.shared': expect.stringMatching(/^fail Set `snapshots.directory`/) as string,
  });
});

test('a check without an answer is a warning that names the command that waits', async () => {
  await using etcd = await startEtcd();
  const limit = { clock: systemClock, timeoutMs: 1, what: 'the check' };
  expect(await problemsOf(etcd.endpoint, withinTime(new Promise<never>(() => undefined), limit))).toEqual({
    'snapshots.shared': expect.stringMatching(/^warn Run `lifeboat doctor`/) as string,
  });
});
