import { getEventListeners, once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, test } from 'vitest';
import { probeUrls } from '../../../../../src/recovery/restore/gate/probe-urls.ts';

test('a probe finds the open ports, and leaves no listener on its signal', async () => {
  await using server = createServer((socket) => {
    socket.destroy();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const open = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { signal } = new AbortController();

  expect(await probeUrls([open, 'http://127.0.0.1:1'], signal)).toEqual([open]);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
  expect(await probeUrls([open], AbortSignal.abort())).toEqual([]);
});
