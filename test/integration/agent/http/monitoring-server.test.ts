import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { expect, test } from 'vitest';
import type { MonitoringView } from '../../../../src/agent/http/monitoring-request.ts';
import { openMonitoringServer, type MonitoringServer } from '../../../../src/agent/http/monitoring-server.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { freePorts } from '../../../support/free-port.ts';
import { silentLog } from '../../../support/silent-log.ts';

const PASSED = { check: 'state', passed: true, message: 'the journal can be written' };
const FAILED = { check: 'peers', passed: false, message: 'no link to h2' };

const VIEW: MonitoringView = {
  health: () => Promise.resolve([PASSED]),
  readiness: () => Promise.resolve([PASSED, FAILED]),
  metrics: () => Promise.resolve({ contentType: 'text/plain; version=0.0.4', text: 'up 1\n' }),
  page: new Map([['/', { contentType: 'text/html', body: Buffer.from('<h1>etcd</h1>') }]]),
  subscribe: () => () => undefined,
};

interface Opened extends AsyncDisposable {
  readonly url: string;
  readonly port: number;
  readonly server: MonitoringServer;
}

async function open(view: Partial<MonitoringView> = {}): Promise<Opened> {
  const [port = 0] = await freePorts(1);
  const server = await openMonitoringServer({
    listen: { host: '127.0.0.1', port },
    view: { ...VIEW, ...view },
    log: silentLog,
  });
  return {
    url: `http://127.0.0.1:${port}`,
    port,
    server,
    [Symbol.asyncDispose]: () => server.close(),
  };
}

async function answered(response: Promise<Response>): Promise<[number, string]> {
  const { status, text } = await response.then(async (got) => ({
    status: got.status,
    text: await got.text(),
  }));
  return [status, text];
}

/** Returns all data from a connection until the server closes it. */
async function untilClosed(socket: Socket): Promise<string> {
  let text = '';
  socket.on('data', (bytes) => {
    text += bytes.toString();
  });
  socket.on('error', () => undefined);
  await once(socket, 'close');
  return text;
}

test('returns ok for a passed probe, and each check with verbose', async () => {
  await using opened = await open();
  expect(await answered(fetch(`${opened.url}/healthz`))).toEqual([200, 'ok\n']);
  expect(await answered(fetch(`${opened.url}/healthz?verbose`))).toEqual([
    200,
    '[+]state: the journal can be written\nhealthz check passed\n',
  ]);
});

test('returns the failed checks as text or JSON', async () => {
  await using opened = await open();
  expect(await answered(fetch(`${opened.url}/readyz`))).toEqual([
    503,
    '[+]state: the journal can be written\n[-]peers: no link to h2\nreadyz check failed\n',
  ]);
  const wanted = JSON.stringify({ passed: false, checks: [PASSED, FAILED] });
  expect(await answered(fetch(`${opened.url}/readyz?format=json`))).toEqual([503, `${wanted}\n`]);
  const headers = { accept: 'application/json' };
  expect(await answered(fetch(`${opened.url}/readyz`, { headers }))).toEqual([503, `${wanted}\n`]);
});

test('disables caching of metrics and supports HEAD', async () => {
  await using opened = await open();
  const response = await fetch(`${opened.url}/metrics`);
  expect(response.headers.get('content-type')).toBe('text/plain; version=0.0.4');
  expect(response.headers.get('cache-control')).toBe('no-store');
  expect(await response.text()).toBe('up 1\n');
  const head = await fetch(`${opened.url}/metrics`, { method: 'HEAD' });
  expect([head.status, head.headers.get('content-length'), await head.text()]).toEqual([200, '5', '']);
});

test('rejects other paths and methods', async () => {
  await using opened = await open();
  for (const path of ['/metrics/', '/v1/status', '//metrics', '/metrics%2f']) {
    const { status } = await fetch(opened.url + path);
    expect([path, status]).toEqual([path, 404]);
  }
  const post = await fetch(`${opened.url}/metrics`, { method: 'POST', body: 'x' });
  expect([post.status, post.headers.get('allow')]).toEqual([405, 'GET, HEAD']);
});

test('rejects a request with a body and ignores the next request', async () => {
  await using opened = await open();
  const socket = connect(opened.port, '127.0.0.1');
  socket.write('GET /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 24\r\n\r\nGET /healthz HTTP/1.1\r\n\r\n');
  const text = await untilClosed(socket);
  expect(text).toMatch(/^HTTP\/1\.1 413 /);
  expect(text.match(/HTTP\/1\.1/g)).toHaveLength(1);
});

test('closes the connection after too long headers or invalid HTTP', async () => {
  await using opened = await open();
  const long = connect(opened.port, '127.0.0.1');
  long.write(`GET /metrics HTTP/1.1\r\nHost: x\r\nX-Long: ${'y'.repeat(20_000)}\r\n\r\n`);
  expect(await untilClosed(long)).toBe('');
  const other = connect(opened.port, '127.0.0.1');
  other.write('\u0016\u0003\u0001 hello\r\n\r\n');
  expect(await untilClosed(other)).toBe('');
  expect((await fetch(`${opened.url}/healthz`)).status).toBe(200);
});

test('drops connections above the limit and serves the others', async () => {
  await using opened = await open();
  const room = await Promise.all(
    Array.from({ length: 132 }, async () => {
      const socket = connect(opened.port, '127.0.0.1');
      await once(socket, 'connect');
      return socket;
    }),
  );
  expect(await untilClosed(connect(opened.port, '127.0.0.1'))).toBe('');
  const [first] = room;
  first?.write('GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
  expect(first && (await untilClosed(first))).toMatch(/^HTTP\/1\.1 200 /);
  for (const socket of room) socket.destroy();
});

test('returns status 503 with the error code if the data is unavailable', async () => {
  await using opened = await open({
    metrics: () => Promise.reject(new AgentError('TIMED_OUT', 'looking took longer than 8000 ms')),
  });
  expect(await answered(fetch(`${opened.url}/metrics`))).toEqual([
    503,
    'TIMED_OUT: looking took longer than 8000 ms\n',
  ]);
});

test('reports a port that is in use, and close frees the port', async () => {
  const opened = await open({ metrics: () => new Promise(() => undefined) });
  const again = { listen: { host: '127.0.0.1', port: opened.port }, view: VIEW, log: silentLog };
  await expect(openMonitoringServer(again)).rejects.toMatchObject({
    code: 'MONITORING_UNAVAILABLE',
    message: expect.stringContaining(`127.0.0.1:${opened.port}`) as string,
  });
  // Also while a client waits for a response that never arrives.
  const waiting = fetch(`${opened.url}/metrics`).catch(() => 'cut');
  await fetch(`${opened.url}/healthz`);
  await opened.server.close();
  expect(await waiting).toBe('cut');
  await (await openMonitoringServer(again)).close();
});

test('serves the page with a strict policy', async () => {
  await using opened = await open();
  const response = await fetch(opened.url);
  expect(await response.text()).toBe('<h1>etcd</h1>');
  expect(response.headers.get('content-security-policy')).toContain("default-src 'none'; script-src 'self';");
});

test('sends events to each viewer, and refuses more than 100', async () => {
  const viewers = new Set<(data: string) => void>();
  await using opened = await open({
    subscribe: (viewer) => {
      viewers.add(viewer);
      viewer('"latest"');
      return () => {
        viewers.delete(viewer);
      };
    },
  });
  const closing = new AbortController();
  const url = `${opened.url}/events`;
  const streams = await Promise.all(
    Array.from({ length: 100 }, () => fetch(url, { signal: closing.signal })),
  );
  expect(await answered(fetch(url))).toEqual([503, 'too many viewers are connected\n']);
  // Probes still get a connection.
  expect(await answered(fetch(`${opened.url}/healthz`))).toEqual([200, 'ok\n']);
  for (const viewer of viewers) viewer('"new"');
  expect(await untilText(streams[99], '"new"')).toBe('data: "latest"\n\ndata: "new"\n\n');

  closing.abort();
  await expect.poll(() => viewers.size).toBe(0);
});

test('a client that does not wait for responses is disconnected, and keeps no place of a viewer', async () => {
  await using opened = await open();
  const socket = connect(opened.port, '127.0.0.1');
  socket.on('error', () => undefined);
  socket.write('GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(150));
  await untilClosed(socket);
  const response = await fetch(`${opened.url}/events`);
  expect(response.status).toBe(200);
  await response.body?.cancel();
});

test('a web site cannot read the page under its own name', async () => {
  await using opened = await open();
  for (const path of ['/', '/events']) {
    const socket = connect(opened.port, '127.0.0.1');
    socket.write(`GET ${path} HTTP/1.1\r\nHost: evil.example\r\n\r\n`);
    expect(await untilClosed(socket)).toMatch(/^HTTP\/1\.1 403 /);
  }
});

test('a viewer that does not read gets only the newest event afterwards', async () => {
  let send: (data: string) => void = () => undefined;
  await using opened = await open({
    subscribe: (viewer) => {
      send = viewer;
      return () => undefined;
    },
  });
  const response = await fetch(`${opened.url}/events`);
  const large = 'x'.repeat(1024 * 1024);
  for (let event = 1; event <= 100; event += 1) send(`${large}${event}`);
  const text = await untilText(response, 'x100\n');
  expect(text.split('data: ').length).toBeLessThan(50);
});

async function untilText(response: Response | undefined, end: string): Promise<string> {
  let text = '';
  const decoder = new TextDecoder();
  for await (const chunk of response?.body ?? []) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    if (text.includes(end)) return text;
  }
  throw new Error(`the stream ended without ${end}: ${text.slice(-100)}`);
}
