import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parseToken } from '../../../../src/mesh/invitation/token-text.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { makeFirstHost, type Host } from './host.ts';

// What a client can do that is no known agent.

type Files = Pick<ConnectionOptions, 'cert' | 'key'>;

/** Makes a self-signed certificate with these extensions. */
async function selfSigned(directory: string, extensions: readonly string[]): Promise<Files> {
  const [config, cert, key] = ['cnf', 'crt', 'key'].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ];
  const text = [
    '[req]',
    'distinguished_name = dn',
    'prompt = no',
    'x509_extensions = e',
    '[dn]',
    'CN = x',
    '[e]',
  ];
  await writeFile(config, `${[...text, ...extensions].join('\n')}\n`);
  const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  await execa('openssl', [
    'req',
    '-x509',
    '-days',
    '2',
    '-config',
    config,
    ...newKey,
    '-keyout',
    key,
    '-out',
    cert,
  ]);
  return { cert: await readFile(cert), key: await readFile(key) };
}

async function connectTo({ address }: Host, files: Files = {}): Promise<TLSSocket> {
  const [host = '', port = ''] = address.split(':');
  const socket = connect({ host, port: Number(port), rejectUnauthorized: false, ...files });
  await once(socket, 'secureConnect');
  return socket;
}

/** Sends raw bytes and returns everything that the host answers. */
async function send(host: Host, bytes: string, files?: Files): Promise<string> {
  const socket = await connectTo(host, files);
  let text = '';
  socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  const closed = once(socket, 'close');
  socket.on('error', () => undefined);
  socket.write(bytes);
  await closed;
  return text;
}

function post(body: string, sizeBytes = Buffer.byteLength(body)): string {
  return `POST /v1/join HTTP/1.1\r\nHost: x\r\nContent-Length: ${sizeBytes}\r\n\r\n${body}`;
}

const ONLY_AN_AGENT = ['basicConstraints = critical, CA:FALSE', 'keyUsage = critical, digitalSignature'];

test('a client without a known certificate gets no answer except to the request to join', async () => {
  await using host = await makeFirstHost();
  await using directory = await temporaryDirectory();
  const stranger = await selfSigned(directory.path, [...ONLY_AN_AGENT, 'subjectAltName = DNS:h1']);
  const upgrade = [
    'Connection: Upgrade',
    'Upgrade: websocket',
    'Sec-WebSocket-Version: 13',
    'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
  ].join('\r\n');
  for (const files of [undefined, stranger]) {
    for (const path of ['/', '/v1/files/x', '/v1/mesh', '/v1/join/', '/v1/join?x', '/metrics']) {
      expect(await send(host, `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`, files)).toMatch(/^HTTP\/1.1 403 /);
      expect(
        await send(host, `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n`, files),
      ).toMatch(/^HTTP\/1.1 403 /);
      expect(await send(host, `GET ${path} HTTP/1.1\r\nHost: x\r\n${upgrade}\r\n\r\n`, files)).toMatch(
        /^HTTP\/1.1 403 /,
      );
    }
    expect(await send(host, 'GET /v1/join HTTP/1.1\r\nHost: x\r\n\r\n', files)).toMatch(/^HTTP\/1.1 403 /);
  }
  expect(await send(host, post('{}'))).toContain('a POST request with a client certificate is required');
});

test('a request to join has a small limit, and a time limit', async () => {
  await using host = await makeFirstHost();
  await using directory = await temporaryDirectory();
  const stranger = await selfSigned(directory.path, [...ONLY_AN_AGENT, 'subjectAltName = DNS:h9']);

  expect(await send(host, post('x'.repeat(3000)), stranger)).toContain('more than 2048 bytes');
  expect(await send(host, post('{"secret":'), stranger)).toMatch(/^HTTP\/1.1 403 /);
  expect(await send(host, post('{"secret":"x"}'), stranger)).toContain('invalid request to join');
  // The rest of the body never arrives.
  expect(await send(host, post('{', 100), stranger)).toMatch(/^(HTTP\/1.1 408 .*)?/);
  expect(host.audited).toEqual([]);
});

test('even with a valid token, a certificate with the subject of a known one is refused', async () => {
  await using host = await makeFirstHost();
  await using directory = await temporaryDirectory();
  const joinAs = async (name: string): Promise<string> => {
    const { token } = await host.list.invite({ replacesKey: false }, 'root');
    const body = { secret: parseToken(token).secret, name, url: `wss://${name}:7400` };
    const files = await selfSigned(directory.path, [...ONLY_AN_AGENT, `subjectAltName = DNS:${name}`]);
    return await send(host, post(JSON.stringify(body)), files);
  };
  expect(await joinAs('h8')).toMatch(/^HTTP\/1.1 200 /);
  expect(await joinAs('h9')).toContain('its certificate has the subject of another one');
});

test.each([
  [
    'that also has the name of a known agent',
    [...ONLY_AN_AGENT, 'subjectAltName = DNS:h9, DNS:h1'],
    'its only name',
  ],
  ['of another agent', [...ONLY_AN_AGENT, 'subjectAltName = DNS:h1'], 'its only name must be h9'],
  [
    'of a CA',
    ['basicConstraints = critical, CA:TRUE', 'subjectAltName = DNS:h9'],
    'can sign other certificates',
  ],
  [
    'that OpenSSL accepts as one of a CA although it is not marked so',
    ['keyUsage = critical, digitalSignature, keyCertSign', 'subjectAltName = DNS:h9'],
    'can sign other certificates',
  ],
])('even with a valid token, a certificate %s is refused', async (_what, extensions, reason) => {
  await using host = await makeFirstHost();
  await using directory = await temporaryDirectory();
  const { token } = await host.list.invite({ replacesKey: false }, 'root');
  const known = host.list.text;
  const body = { secret: parseToken(token).secret, name: 'h9', url: 'wss://10.0.0.9:7400' };

  const answer = await send(host, post(JSON.stringify(body)), await selfSigned(directory.path, extensions));

  expect(answer).toMatch(/^HTTP\/1.1 403 /);
  expect(answer).toContain(reason);
  expect(host.list.text).toBe(known);
});
