import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Mesh } from '../../../src/mesh/mesh.ts';
import { silentLog } from '../../support/silent-log.ts';
import { expectState, makeFile, makeFleet, NEVER, stateOf, type Fleet } from './meshes.ts';
import { connectRaw, joinRaw, rawHello, rawProof, RAW_NONCE } from './raw-peer.ts';

const SECRET = 'a secret of the test, long enough';
const NAMES = { agent: 'b', other: 'a' };

let fleet: Fleet;
let mesh: Mesh;
let asked: string[];
let refusals: unknown[];
let file: Awaited<ReturnType<typeof makeFile>>;

beforeEach(async () => {
  asked = [];
  refusals = [];
  fleet = await makeFleet(['a', 'b', 'c']);
  file = await makeFile(join(fleet.directory, 'file'), 100_000);
  mesh = await fleet.open('a', {
    limits: { maxFrameBytes: 4096, helloTimeoutMs: 150, maxUnauthenticated: 8 },
    locateFile: () => Promise.resolve(file),
    log: { ...silentLog, warn: (fields) => void refusals.push(fields) },
    onRequest: (peer, method) => {
      asked.push(`${peer} ${method}`);
      return Promise.resolve('answer');
    },
  });
});

afterEach(async () => {
  await fleet[Symbol.asyncDispose]();
});

describe('before the end of the greeting', () => {
  test('rejects a request', async () => {
    await using peer = await connectRaw(fleet.urlOf('a'));
    peer.send({ kind: 'request', id: 1, method: 'restore.commit', params: {}, timeoutMs: 1000 });

    expect(await peer.next()).toMatchObject({ kind: 'failure', code: 'FRAME_INVALID' });
    expect(await peer.closed).toMatchObject({ code: 1008 });
    expect(asked).toEqual([]);
  });

  test('rejects a request directly after the hello', async () => {
    await using peer = await connectRaw(fleet.urlOf('a'));
    peer.send(rawHello('b'));
    peer.send({ kind: 'request', id: 1, method: 'restore.commit', params: {}, timeoutMs: 1000 });

    expect(await peer.next()).toMatchObject({ kind: 'hello' });
    expect(await peer.next()).toMatchObject({ kind: 'failure', code: 'FRAME_INVALID' });
    expect(asked).toEqual([]);
  });

  test('rejects unknown names and the name of the agent itself', async () => {
    await using stranger = await connectRaw(fleet.urlOf('a'));
    stranger.send(rawHello('mallory'));
    expect(await stranger.next()).toMatchObject({
      code: 'PEER_REFUSED',
      message: expect.stringContaining('"mallory"') as string,
    });

    await using mirror = await connectRaw(fleet.urlOf('a'));
    mirror.send(rawHello('a'));
    expect(await mirror.next()).toMatchObject({
      code: 'PEER_REFUSED',
      message: expect.stringContaining('itself') as string,
    });
  });

  test('rejects proofs that are missing, reflected, or from another secret or name', async () => {
    for (const make of [
      (theirs: string): string =>
        rawProof('another secret altogether', ['dialler', 'b', 'a', RAW_NONCE, theirs]),
      (): undefined => undefined,
      (_nonce: string, reflected: string): string => reflected,
      (theirs: string): string => rawProof(SECRET, ['dialler', 'c', 'a', RAW_NONCE, theirs]),
    ]) {
      await using peer = await connectRaw(fleet.urlOf('a'));
      peer.send(rawHello('b'));
      const hello = await peer.next();
      peer.send({
        kind: 'proof',
        proof: make(String(hello['nonce']), String(hello['proof'])),
      });
      expect(await peer.next()).toMatchObject({ kind: 'failure', code: 'PEER_REFUSED' });
      expect(await peer.closed).toMatchObject({ code: 1008 });
    }
    expect(stateOf(mesh, 'b')).toBe('connecting');
  });

  test('rejects a proof from an earlier greeting', async () => {
    await using first = await connectRaw(fleet.urlOf('a'));
    first.send(rawHello('b'));
    const nonce = String((await first.next())['nonce']);
    const proof = rawProof(SECRET, ['dialler', 'b', 'a', RAW_NONCE, nonce]);
    await using second = await connectRaw(fleet.urlOf('a'));
    second.send(rawHello('b'));
    expect((await second.next())['nonce']).not.toBe(nonce);
    second.send({ kind: 'proof', proof });

    expect(await second.next()).toMatchObject({ kind: 'failure', code: 'PEER_REFUSED' });
  });

  test('disconnects silent clients on TCP, HTTP and WebSocket after the greeting timeout', async () => {
    const silent = connect(fleet.portOf('a'), '127.0.0.1');
    const halfRequest = connect(fleet.portOf('a'), '127.0.0.1', () => {
      halfRequest.write('GET / HTTP/1.1\r\nHos');
    });
    await using peer = await connectRaw(fleet.urlOf('a'));

    expect(await peer.closed).toMatchObject({ code: 1008 });
    await Promise.all([ended(silent), ended(halfRequest)]);
    expect(stateOf(mesh, 'b')).toBe('connecting');
  });

  test('rejects an agent without a common protocol version', async () => {
    await using peer = await connectRaw(fleet.urlOf('a'));
    peer.send(rawHello('b', { protocol: { oldest: 7, newest: 9 } }));

    expect(await peer.next()).toMatchObject({
      code: 'PROTOCOL_MISMATCH',
      message: 'a supports protocol 1 to 4, but b (release 9) supports 7 to 9',
    });
  });

  test('rejects browsers and unknown paths', async () => {
    const origin = { headers: { Origin: 'http://evil.example' } };
    await expect(connectRaw(fleet.urlOf('a'), origin)).rejects.toThrow('403');
    await expect(connectRaw(`${fleet.urlOf('a')}/other`)).rejects.toThrow('404');
  });
});

describe('after the greeting', () => {
  test('reports unknown and invalid frames, ignores unknown fields, and keeps the link open', async () => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    peer.send({ kind: 'gossip', id: 4 });
    expect(await peer.next()).toMatchObject({ kind: 'failure', id: 4, code: 'METHOD_UNKNOWN' });
    peer.send({ no: 'kind' });
    expect(await peer.next()).toMatchObject({ kind: 'failure', code: 'METHOD_UNKNOWN' });
    peer.send({ kind: 'request', id: 5, method: '', timeoutMs: 1000 });
    expect(await peer.next()).toMatchObject({ kind: 'failure', id: 5, code: 'FRAME_INVALID' });
    peer.send({ kind: 'request', id: 6, method: 'm', timeoutMs: 1e12 });
    expect(await peer.next()).toMatchObject({ kind: 'failure', id: 6, code: 'FRAME_INVALID' });
    peer.send(rawHello('c'));
    expect(await peer.next()).toMatchObject({ kind: 'failure', code: 'FRAME_INVALID' });
    expect(asked).toEqual([]);

    peer.send({ kind: 'request', id: 7, method: 'm', timeoutMs: 1000, addedLater: true });
    expect(await peer.next()).toEqual({ kind: 'response', id: 7, result: 'answer' });
    expect(asked).toEqual(['b m']);
  });

  test('ignores unexpected and invalid responses', async () => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    peer.send({ kind: 'response', id: 99, result: 1 });
    peer.send({ kind: 'response', id: 'x' });
    peer.send({ kind: 'failure', id: 99, code: 'NEWER', message: 'm', details: {}, retryable: true });
    peer.send({ kind: 'failure' });
    peer.send({ kind: 'cancel', id: 99 });
    peer.send({ kind: 'cancel' });
    peer.send({ kind: 'request', id: 1, method: 'm', timeoutMs: 1000 });

    expect(await peer.next()).toEqual({ kind: 'response', id: 1, result: 'answer' });
  });

  test('converts errors with unknown codes or invalid details', async () => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    await expectState(mesh, 'b', 'connected');
    const answers = [
      { code: 'NEWER_CODE', message: 'words', details: { a: 1 }, retryable: true },
      { code: 'NO_SPACE', message: 'x'.repeat(3000), details: { deep: { er: 1 } }, retryable: true },
      { code: 7 },
    ];
    const wanted = [
      {
        code: 'PEER_REFUSED',
        message: 'b: NEWER_CODE: words',
        details: { a: 1, code: 'NEWER_CODE', retryable: true },
      },
      { code: 'NO_SPACE', details: { answeredBy: 'b' } },
      { code: 'FRAME_INVALID' },
    ];
    for (const [at, answer] of answers.entries()) {
      const asking = mesh.request('b', 'm', 1, { signal: NEVER });
      peer.send({ kind: 'failure', id: (await peer.next())['id'], ...answer });
      await expect(asking).rejects.toMatchObject(wanted[at] ?? {});
    }
  });

  test.each([
    ['a frame that is too large', 'x'.repeat(5000), 1009],
    ['a frame that is not JSON', '{"kind":', 1007],
    ['a binary frame', Buffer.from('{}'), 1003],
  ])('%s closes the link', async (_what, message, code) => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    await expectState(mesh, 'b', 'connected');
    peer.socket.send(message);

    expect(await peer.closed).toMatchObject({ code });
    await expectState(mesh, 'b', 'connecting');
  });

  test('rejects a duplicate request ID while the first request is running', async () => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    const request = { kind: 'request', id: 1, method: 'm', timeoutMs: 1000 };
    peer.send(request);
    peer.send(request);

    const kinds = [(await peer.next())['kind'], (await peer.next())['kind']];
    expect(kinds.sort()).toEqual(['failure', 'response']);
    expect(asked).toEqual(['b m']);
  });

  test('rejects a second agent with the name of a connected peer, but accepts a reconnect', async () => {
    await using first = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    await using impostor = await connectRaw(fleet.urlOf('a'));
    impostor.send(rawHello('b', { journalId: 'another' }));
    expect(await impostor.next()).toMatchObject({
      code: 'PEER_REFUSED',
      message: expect.stringContaining('two agents use the name b') as string,
    });

    await using again = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    expect(await first.closed).toMatchObject({ reason: 'b opened another link' });
    const asking = mesh.request('b', 'm', 1, { signal: NEVER });
    again.send({ kind: 'response', id: (await again.next())['id'], result: 'from the new link' });
    expect(await asking).toBe('from the new link');
  });

  test('200 silent strangers affect neither links, nor new connections, nor downloads', async () => {
    await using peer = await joinRaw(fleet.urlOf('a'), NAMES, SECRET);
    const other = await fleet.open('c');
    const strangers = Array.from({ length: 200 }, () => connect(fleet.portOf('a'), '127.0.0.1'));
    const gone = strangers.map(ended);

    peer.send({ kind: 'request', id: 1, method: 'm', timeoutMs: 1000 });
    expect(await peer.next()).toMatchObject({ result: 'answer' });
    await expectState(other, 'a', 'connected');
    const toPath = join(fleet.directory, 'copy');
    await other.download({ peer: 'a', fileId: 'file', toPath, expected: file, signal: NEVER });
    await Promise.all(gone);
    expect(refusals).toHaveLength(1);
    expect(refusals[0]).toMatchObject({ from: [expect.stringContaining('127.0.0.1: ') as string] });
  });
});

async function ended(socket: Socket): Promise<void> {
  socket.on('error', () => undefined);
  socket.resume();
  if (!socket.closed) await once(socket, 'close');
}
