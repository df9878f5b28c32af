import { once } from 'node:events';
import { chmod, copyFile, mkdir, writeFile, readFile } from 'node:fs/promises';
import { request } from 'node:https';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { expect, test } from 'vitest';
import { type Clock, systemClock } from '../../../src/base/time/clock.ts';
import { fingerprintOf } from '../../../src/host/identity/known-agents.ts';
import { openMesh } from '../../../src/mesh/mesh.ts';
import { makeCertificates, renewCertificate } from '../../support/certificates.ts';
import { expectState, lastErrorOf, makeFleet, NEVER, stateOf, type Fleet } from './meshes.ts';
import { connectRaw, RAW_NONCE, rawHello, rawProof } from './raw-peer.ts';

test('agents with certificates from one CA authenticate each other', async () => {
  await using fleet = await makeFleet(['a', 'b', 'c'], true);
  const [a, b] = await Promise.all([fleet.open('a'), fleet.open('b'), fleet.open('c')]);
  await expectState(a, 'b', 'connected');
  await expectState(a, 'c', 'connected');
  await expectState(b, 'a', 'connected');

  expect(await a.request('b', 'm', 1, { signal: NEVER })).toMatchObject({ peer: 'a' });
  expect(await b.request('a', 'm', 1, { signal: NEVER })).toMatchObject({ peer: 'b' });
});

test('rejects an agent with the right name from another CA', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  const a = await fleet.open('a');
  const elsewhere = join(fleet.directory, 'elsewhere');
  await mkdir(elsewhere);
  const others = await makeCertificates(elsewhere, ['b']);
  const b = await fleet.open('b', { tls: { caFile: others.caFile, ...certOf(others, 'b') } });

  await expectState(a, 'b', 'refused');
  await expectState(b, 'a', 'refused');
  await expect(a.request('b', 'm', 1, { signal: NEVER })).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' });
});

test('rejects a certificate without the name of a peer', async () => {
  await using fleet = await makeFleet(['a', 'b', 'stranger'], true);
  await fleet.open('a', { peers: [{ name: 'b', url: fleet.urlOf('b') }] });
  const stranger = await fleet.open('stranger', { peers: [{ name: 'a', url: fleet.urlOf('a') }] });

  await expectState(stranger, 'a', 'refused');
  expect(lastErrorOf(stranger, 'a')).toMatch(/status 403: the certificate contains no peer.*DNS:stranger/);
});

test('rejects a server with the certificate of a different peer', async () => {
  await using fleet = await makeFleet(['a', 'b', 'c'], true);
  await fleet.open('c', { peers: [{ name: 'a', url: fleet.urlOf('a') }] });
  // a has the URL of c for b. The host in the URL matches the certificate of c.
  const a = await fleet.open('a', { peers: [{ name: 'b', url: fleet.urlOf('c') }] });

  await expectState(a, 'b', 'refused');
  expect(lastErrorOf(a, 'b')).toContain('the certificate does not contain the name b, only DNS:c');
});

test('rejects a peer whose name differs from its certificate', async () => {
  await using fleet = await makeFleet(['a', 'b', 'c'], true);
  await fleet.open('a');
  const certificate = fleet.certificates?.certs['b'];
  const socket = await rawTls(fleet, certificate);
  socket.write(upgradeRequest());
  const [answer] = (await once(socket, 'data')) as [Buffer];
  expect(answer.toString()).toContain('101 Switching Protocols');
  socket.write(maskedText(JSON.stringify({ ...hello, agent: 'c' })));
  const text = await untilEnd(socket);

  expect(text).toContain('PEER_REFUSED');
  expect(text).toContain('a expected b');
});

test('rejects another certificate than the known one, although it has the name and comes from the CA', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  const known = fingerprintOf(await readFile(fleet.certificates?.certs['b']?.certFile ?? '', 'utf8'));
  const peer = { name: 'b', url: fleet.urlOf('b') };
  const other = await fleet.open('a', { peers: [{ ...peer, certificateSha256: '0'.repeat(64) }] });
  const b = await fleet.open('b');
  await expectState(other, 'b', 'refused');
  expect(lastErrorOf(other, 'b')).toContain(
    'b was reinstalled: it has another key than the one that a knows',
  );
  await expectState(b, 'a', 'refused');
  await other.close();

  await fleet.open('a', { peers: [{ ...peer, certificateSha256: known }] });
  await expectState(b, 'a', 'connected');
});

test('rejects a client without a certificate', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  await fleet.open('a');
  const ca = await readFile(fleet.certificates?.caFile ?? '');

  const asking = request(`https://127.0.0.1:${fleet.portOf('a')}/v1/files/x`, { ca, agent: false });
  asking.end();
  const [error] = (await once(asking, 'error')) as [NodeJS.ErrnoException];
  expect(error.code).toMatch(/ERR_SSL|ECONNRESET|EPIPE/);
});

test('rejects TLS versions before 1.2', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  await fleet.open('a');

  const socket = connect({
    host: '127.0.0.1',
    port: fleet.portOf('a'),
    minVersion: 'TLSv1',
    maxVersion: 'TLSv1.1',
    ciphers: 'DEFAULT@SECLEVEL=0',
    rejectUnauthorized: false,
  });
  const [error] = (await once(socket, 'error')) as [NodeJS.ErrnoException];
  expect(error.code).toMatch(/ERR_SSL|ECONNRESET|EPROTO/);
});

test('uses a renewed CA and certificates without a restart', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  const minute = steppedClock();
  const a = await fleet.open('a', { clock: minute.clock });
  const elsewhere = join(fleet.directory, 'elsewhere');
  await mkdir(elsewhere);
  const renewed = await makeCertificates(elsewhere, ['a', 'b']);
  const newFiles = { caFile: renewed.caFile, ...certOf(renewed, 'b') };
  const b = await fleet.open('b', { tls: newFiles });
  await expectState(b, 'a', 'refused');
  await expectState(a, 'b', 'refused');

  const { caFile = '', certs = {} } = fleet.certificates ?? {};
  await copyFile(renewed.caFile, caFile);
  await copyFile(certOf(renewed, 'a').certFile, certs['a']?.certFile ?? '');
  // During the renewal, certificate and key do not match. The listener keeps the old ones.
  await minute.pass();
  await copyFile(certOf(renewed, 'a').keyFile, certs['a']?.keyFile ?? '');
  await expectState(a, 'b', 'connected');
  await minute.pass();

  await expect.poll(() => b.request('a', 'm', 1, { signal: NEVER })).toMatchObject({ peer: 'b' });
  await expect.poll(() => a.links()[0]?.lastError).toBeUndefined();
});

test('a new CA ends the open links of peers that it does not accept', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  const minute = steppedClock();
  const a = await fleet.open('a', { clock: minute.clock });
  await fleet.open('b');
  await expectState(a, 'b', 'connected');
  const elsewhere = join(fleet.directory, 'elsewhere');
  await mkdir(elsewhere);
  const other = await makeCertificates(elsewhere, ['a']);
  const { caFile = '', certs = {} } = fleet.certificates ?? {};
  await copyFile(other.caFile, caFile);
  await copyFile(certOf(other, 'a').certFile, certs['a']?.certFile ?? '');
  await copyFile(certOf(other, 'a').keyFile, certs['a']?.keyFile ?? '');
  expect(stateOf(a, 'b')).toBe('connected');

  await minute.pass();
  await expectState(a, 'b', 'refused');
});

test('does not start with the certificate of another agent', async () => {
  await using fleet = await makeFleet(['a', 'b'], true);
  const files = { caFile: fleet.certificates?.caFile ?? '', ...fleet.certificates?.certs['b'] };
  const tls = { certFile: '', keyFile: '', ...files };

  await expect(fleet.open('a', { tls })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining('does not contain the name a') as string,
  });
  await expect(fleet.open('a', { tls: { ...tls, keyFile: tls.caFile } })).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
  });
  await expect(fleet.open('a', { tls: { ...tls, caFile: '/nowhere/ca' } })).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
  });
  await renewCertificate(fleet.directory, 'a');
  expect((await fleet.open('a')).port).toBe(fleet.portOf('a'));
});

test('agents with different secrets reject each other and connect after the file is fixed', async () => {
  await using fleet = await makeFleet(['a', 'b']);
  const otherSecret = join(fleet.directory, 'other');
  await writeFile(otherSecret, 'another secret of 16 bytes or more', { mode: 0o600 });
  const a = await fleet.open('a');
  const b = await fleet.open('b', { secretFile: otherSecret });
  await expectState(a, 'b', 'refused');
  await expectState(b, 'a', 'refused');
  expect(lastErrorOf(a, 'b')).toMatch(/secret/);

  await copyFile(fleet.secretFile, otherSecret);
  await expectState(a, 'b', 'connected');
});

test('a byte order mark in the secret of one agent does not keep two agents apart', async () => {
  await using fleet = await makeFleet(['a', 'b', 'c']);
  const secretFile = join(fleet.directory, 'marked');
  await writeFile(secretFile, `\uFEFF${await readFile(fleet.secretFile, 'utf8')}`, { mode: 0o600 });
  const [, b] = await Promise.all([fleet.open('a'), fleet.open('b', { secretFile }), fleet.open('c')]);
  await expectState(b, 'a', 'connected');
  await expectState(b, 'c', 'connected');
});

test('an agent proves its secret with the byte order mark, as release 0.1.0 expects', async () => {
  await using fleet = await makeFleet(['a', 'b']);
  const secret = '\uFEFFa secret of 16 bytes or more';
  await writeFile(fleet.secretFile, secret);
  await fleet.open('a');
  await using peer = await connectRaw(fleet.urlOf('a'));
  peer.send(rawHello('b'));
  const { nonce, proof } = await peer.next();
  const transcript = ['b', 'a', RAW_NONCE, String(nonce)];
  expect(proof).toBe(rawProof(secret, ['acceptor', ...transcript]));
  peer.send({ kind: 'proof', proof: rawProof(secret, ['dialler', ...transcript]) });
  expect(await peer.next()).toEqual({ kind: 'welcome' });
});

test('rejects a secret that is too short or readable by every user', async () => {
  await using fleet = await makeFleet(['a', 'b']);
  const short = join(fleet.directory, 'short');
  await writeFile(short, 'fifteen bytes..\n', { mode: 0o600 });
  await expect(fleet.open('a', { secretFile: short })).rejects.toThrow('contains 15 bytes');
  await chmod(fleet.secretFile, 0o644);
  await expect(fleet.open('a')).rejects.toThrow('has mode 644');
  await expect(fleet.open('a', { secretFile: '/nowhere/secret' })).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
  });
});

test.each([
  ['listens beyond loopback without TLS', { listen: { host: '0.0.0.0', port: 1 } }, 'found 0.0.0.0'],
  ['listens on a host name', { listen: { host: 'localhost', port: 1 } }, 'found localhost'],
  [
    'dials beyond loopback without TLS',
    { peers: [{ name: 'b', url: 'ws://10.0.0.1:1' }] },
    'found ws://10.0.0.1:1',
  ],
  ['has no TLS and a wss URL', { peers: [{ name: 'b', url: 'wss://127.0.0.1:1' }] }, 'must start with ws://'],
  ['is its own peer', { peers: [{ name: 'a', url: 'ws://127.0.0.1:1' }] }, 'is this agent'],
  [
    'has a peer with the name localhost',
    { peers: [{ name: 'localhost', url: 'ws://127.0.0.1:1' }] },
    'must not have the name localhost',
  ],
])('does not start an agent that %s', async (_what, overrides, message) => {
  await using fleet = await makeFleet(['a', 'b']);
  const opening = openMesh(fleet.optionsOf('a', overrides));
  await expect(opening).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringContaining(message) as string,
  });
});

test('without TLS, an agent with peers requires a secret', async () => {
  await using fleet = await makeFleet(['a']);
  const { secretFile: _, ...options } = fleet.optionsOf('a');
  const peers = [{ name: 'b', url: 'ws://127.0.0.1:1' }];
  await expect(openMesh({ ...options, peers })).rejects.toThrow('need a file with a shared secret');

  const alone = await openMesh(options);
  expect(alone.links()).toEqual([]);
  await expect(connectRaw(`ws://127.0.0.1:${alone.port}`)).rejects.toThrow('403');
  await alone.close();
});

test('reports a peer URL that leads to the agent itself', async () => {
  await using fleet = await makeFleet(['a', 'b']);
  const a = await fleet.open('a', { peers: [{ name: 'b', url: fleet.urlOf('a') }] });

  await expectState(a, 'b', 'refused');
  expect(lastErrorOf(a, 'b')).toContain('a connected to itself');
  expect(stateOf(a, 'b')).toBe('refused');
});

const hello = {
  kind: 'hello',
  protocol: { oldest: 1, newest: 1 },
  journalId: 'raw',
  release: '9',
  nonce: 'ab'.repeat(32),
};

function certOf(
  certificates: { certs: Readonly<Record<string, { certFile: string; keyFile: string }>> },
  name: string,
): { certFile: string; keyFile: string } {
  return certificates.certs[name] ?? { certFile: '', keyFile: '' };
}

async function rawTls(
  fleet: Fleet,
  files: { certFile: string; keyFile: string } | undefined,
): Promise<TLSSocket> {
  const socket = connect({
    host: '127.0.0.1',
    port: fleet.portOf('a'),
    ca: await readFile(fleet.certificates?.caFile ?? ''),
    cert: await readFile(files?.certFile ?? ''),
    key: await readFile(files?.keyFile ?? ''),
  });
  await once(socket, 'secureConnect');
  return socket;
}

function upgradeRequest(): string {
  return [
    'GET /v1/mesh HTTP/1.1',
    'Host: a',
    'Connection: Upgrade',
    'Upgrade: websocket',
    'Sec-WebSocket-Version: 13',
    'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
    '\r\n',
  ].join('\r\n');
}

/** One masked text frame of 126 to 65,535 bytes, with a mask of zeros. */
function maskedText(text: string): Buffer {
  const payload = Buffer.from(text);
  const head = Buffer.from([0x81, 0x80 | 126, 0, 0, 0, 0, 0, 0]);
  head.writeUInt16BE(payload.length, 2);
  return Buffer.concat([head, payload]);
}

async function untilEnd(socket: TLSSocket): Promise<string> {
  let text = '';
  socket.on('data', (bytes: Buffer) => {
    text += bytes.toString('latin1');
  });
  await once(socket, 'end');
  socket.destroy();
  return text;
}

/** The system clock, except that sleeps of a minute or more end when the test calls `pass`. */
function steppedClock(): { clock: Clock; pass(): Promise<void> } {
  const waiting = new Set<() => void>();
  return {
    clock: {
      now: () => systemClock.now(),
      sleep: async (ms, signal) => {
        if (ms < 60_000) {
          await systemClock.sleep(ms, signal);
          return;
        }
        signal?.throwIfAborted();
        await new Promise<void>((resolve, reject) => {
          waiting.add(resolve);
          signal?.addEventListener('abort', () => {
            reject(signal.reason as Error);
          });
        });
      },
    },
    pass: async () => {
      const sleepers = [...waiting];
      waiting.clear();
      for (const wake of sleepers) wake();
      // A refused peer adds another sleeper.
      await expect.poll(() => waiting.size).toBeGreaterThan(0);
    },
  };
}
