import { once } from 'node:events';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { waitForPeersToStop } from '../../../../src/recovery/restore/runner/operation-context.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { freePorts } from '../../../support/free-port.ts';

interface OtherMember extends AsyncDisposable {
  readonly peerUrl: string;
  readonly server: Server;
  readonly seen: { connections: number };
}

/** Simulates another member: a server that accepts connections on its peer port. */
async function otherMember(): Promise<OtherMember> {
  const seen = { connections: 0 };
  const server = createServer((socket) => {
    seen.connections += 1;
    socket.resume();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const peerUrl = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    peerUrl,
    server,
    seen,
    [Symbol.asyncDispose]: async () => {
      if (server.listening) await once(server.close(), 'close');
    },
  };
}

const { signal } = new AbortController();

test('the leader stops after the last other member has stopped', async () => {
  await using etcd = await startEtcd();
  await using other = await otherMember();
  const client = connectEtcd({ endpoint: etcd.endpoint, requestTimeoutMs: 3000 });
  let mayStop = false;
  const waiting = waitForPeersToStop(
    { etcd: client, otherPeerUrls: [other.peerUrl], clock: systemClock },
    signal,
  ).then(() => {
    mayStop = true;
  });
  await expect.poll(() => other.seen.connections).toBeGreaterThan(2);
  expect(mayStop).toBe(false);
  await once(other.server.close(), 'close');
  await waiting;
  client.close();
});

test('the leader stops after the time limit if its peers keep running', async () => {
  await using etcd = await startEtcd();
  await using other = await otherMember();
  const client = connectEtcd({ endpoint: etcd.endpoint, requestTimeoutMs: 3000 });
  let nowMs = 0;
  const clock = {
    now: () => nowMs,
    sleep: (ms: number) => {
      nowMs += ms;
      return Promise.resolve();
    },
  };
  await waitForPeersToStop({ etcd: client, otherPeerUrls: [other.peerUrl], clock }, signal);
  expect(other.seen.connections).toBeGreaterThan(0);
  client.close();
});

test('a leader that responds late also waits', async () => {
  await using etcd = await startEtcd();
  await using other = await otherMember();
  const client = connectEtcd({ endpoint: etcd.endpoint, requestTimeoutMs: 3000 });
  process.kill(etcd.pid, 'SIGSTOP');
  const waiting = waitForPeersToStop(
    { etcd: client, otherPeerUrls: [other.peerUrl], clock: systemClock },
    signal,
  );
  await sleep(600);
  process.kill(etcd.pid, 'SIGCONT');
  await expect.poll(() => other.seen.connections).toBeGreaterThan(0);
  await once(other.server.close(), 'close');
  await waiting;
  client.close();
});

test('an unreachable member stops at once', async () => {
  await using other = await otherMember();
  const [port] = await freePorts(1);
  const client = connectEtcd({ endpoint: `http://127.0.0.1:${port ?? 0}`, requestTimeoutMs: 3000 });
  await waitForPeersToStop({ etcd: client, otherPeerUrls: [other.peerUrl], clock: systemClock }, signal);
  expect(other.seen.connections).toBe(0);
  client.close();
});
