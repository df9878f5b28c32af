import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentError, asAgentError } from '../../../../src/base/errors/agent-error.ts';
import { connectEtcd, type EtcdClient } from '../../../../src/etcd/client/client.ts';
import { AuthToken } from '../../../../src/etcd/client/connection/auth-token.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const never = new AbortController().signal;
let etcd: RunningEtcd;
let directory: Awaited<ReturnType<typeof temporaryDirectory>>;

beforeAll(async () => {
  directory = await temporaryDirectory();
  etcd = await startEtcd();
  await etcd.ctl('put', 'before', 'authentication');
  await etcd.ctl('user', 'add', 'root:secret');
  await etcd.ctl('user', 'add', 'reader:other');
  await etcd.ctl('role', 'add', 'read');
  await etcd.ctl('role', 'grant-permission', 'read', 'read', 'before');
  await etcd.ctl('user', 'add', 'operator:old');
  await etcd.ctl('user', 'grant-role', 'operator', 'root');
  await etcd.ctl('user', 'grant-role', 'root', 'root');
  await etcd.ctl('user', 'grant-role', 'reader', 'read');
  await etcd.ctl('auth', 'enable');
});

afterAll(async () => {
  await etcd[Symbol.asyncDispose]();
  await directory[Symbol.asyncDispose]();
});

async function connectAs(
  user: string,
  password: string,
  endpoint = etcd.endpoint,
  requestTimeoutMs = 5000,
): Promise<EtcdClient> {
  const passwordFile = join(directory.path, `${user}-${password}`);
  await writeFile(passwordFile, `${password}\n`);
  return connectEtcd({ endpoint, requestTimeoutMs, auth: { user, passwordFile } });
}

test('root reads, hashes and streams', async () => {
  const client = await connectAs('root', 'secret');
  expect((await client.range({ key: 'before' }, never)).count).toBe(1);
  expect((await client.hashKv(0, never)).hash).toBeGreaterThan(0);
  expect(await bytesStreamed(client)).toBeGreaterThan(0);
  client.close();
});

test('a wrong password, a wrong user and no user at all are refused', async () => {
  const refused = { code: 'ETCD_AUTH_FAILED', retryable: false };
  for (const client of [
    await connectAs('root', 'wrong'),
    await connectAs('nobody', 'secret'),
    connectEtcd({ endpoint: etcd.endpoint, requestTimeoutMs: 5000 }),
  ]) {
    await expect(client.range({ key: 'before' }, never)).rejects.toMatchObject(refused);
    await expect(bytesStreamed(client)).rejects.toMatchObject(refused);
    client.close();
  }
});

test('a user without the root role reads its keys, and gets no HashKV and no snapshot', async () => {
  const client = await connectAs('reader', 'other');
  expect((await client.range({ key: 'before' }, never)).count).toBe(1);
  const refused = {
    code: 'ETCD_AUTH_FAILED',
    message: expect.stringContaining('permission denied') as string,
  };
  await expect(client.range({ key: 'elsewhere' }, never)).rejects.toMatchObject(refused);
  await expect(client.hashKv(0, never)).rejects.toMatchObject(refused);
  await expect(bytesStreamed(client)).rejects.toMatchObject(refused);
  client.close();
});

test('the error names a missing password file', async () => {
  const passwordFile = join(directory.path, 'absent');
  const client = connectEtcd({
    endpoint: etcd.endpoint,
    requestTimeoutMs: 5000,
    auth: { user: 'root', passwordFile },
  });
  await expect(client.range({ key: 'before' }, never)).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
    message: expect.stringContaining(passwordFile) as string,
  });
  client.close();
});

test('a configured user is ignored when authentication is disabled', async () => {
  await using open = await startEtcd();
  const client = await connectAs('root', 'secret', open.endpoint);
  expect((await client.range({ key: 'k' }, never)).count).toBe(0);

  await open.ctl('user', 'add', 'root:secret');
  await open.ctl('user', 'grant-role', 'root', 'root');
  await open.ctl('auth', 'enable');
  expect((await client.range({ key: 'k' }, never)).count).toBe(0);
  client.close();
});

test('without a quorum no new token is possible, but status and member list work', async () => {
  await using lonely = await startEtcd();
  await lonely.ctl('user', 'add', 'root:secret');
  await lonely.ctl('user', 'grant-role', 'root', 'root');
  await lonely.ctl('auth', 'enable');
  const known = await connectAs('root', 'secret', lonely.endpoint);
  await known.range({ key: 'k' }, never);
  const asRoot = ['--user', 'root:secret'];
  await lonely.ctl(...asRoot, 'member', 'add', 'absent', '--peer-urls', 'http://127.0.0.1:1');
  await expect.poll(async () => (await known.status(never)).leaderId, { timeout: 10_000 }).toBeUndefined();
  expect((await known.members(never)).members).toHaveLength(2);
  expect((await known.range({ key: 'k', serializable: true }, never)).count).toBe(0);

  const fresh = await connectAs('root', 'secret', lonely.endpoint, 1000);
  const needsToken = !(await known.status(never)).version.startsWith('3.4.');
  expect(await codeOf(fresh.members(never))).toBe(needsToken ? 'ETCD_TIMEOUT' : undefined);
  expect(await codeOf(fresh.range({ key: 'k', serializable: true }, never))).toBe('ETCD_TIMEOUT');
  known.close();
  fresh.close();
});

test('a rejected token is replaced automatically, for calls and for the stream', async () => {
  const caller = await connectAs('operator', 'old');
  const streamer = await connectAs('operator', 'old');
  await caller.range({ key: 'before' }, never);
  await streamer.range({ key: 'before' }, never);
  // etcd discards all tokens of a user after a password change.
  await changePassword('operator', 'new');
  await writeFile(join(directory.path, 'operator-old'), 'new\n');
  expect((await caller.range({ key: 'before' }, never)).count).toBe(1);
  expect(await bytesStreamed(streamer)).toBeGreaterThan(0);
  caller.close();
  streamer.close();
});

test('a client logs in again after another cluster took the place of its own', async () => {
  const open = async (clientUrl?: string): Promise<RunningEtcd> => {
    const started = await startEtcd({
      flags: ['--bcrypt-cost=4'],
      ...(clientUrl === undefined ? {} : { clientUrl }),
    });
    await started.ctl('user', 'add', 'root:secret');
    await started.ctl('user', 'grant-role', 'root', 'root');
    return started;
  };
  await using old = await open();
  const client = await connectAs('root', 'secret', old.endpoint);
  // The new cluster never reaches the raft index of the login.
  for (let count = 0; count < 50; count += 1) await client.put({ key: 'k', value: '' }, never);
  await old.ctl('auth', 'enable');
  await client.range({ key: 'k' }, never);
  await old.stop('SIGKILL');
  await using next = await open(old.endpoint);
  await next.ctl('auth', 'enable');
  expect((await client.range({ key: 'k' }, never)).count).toBe(0);
  client.close();
});

test('after a timeout a client logs in again, and keeps its token while that is impossible', async () => {
  const auth = { user: 'root', passwordFile: join(directory.path, 'any') };
  await writeFile(auth.passwordFile, 'secret');
  const logins = ['first', undefined, 'second'];
  const token = new AuthToken(auth, () => {
    const next = logins.shift();
    return next === undefined
      ? Promise.reject(new AgentError('ETCD_TIMEOUT', 'no quorum'))
      : Promise.resolve(next);
  });
  token.doubt(await token.get(never));
  expect([await token.get(never), await token.get(never), await token.get(never)]).toEqual([
    'first',
    'second',
    'second',
  ]);
});

async function bytesStreamed(client: EtcdClient): Promise<number> {
  let bytes = 0;
  for await (const { blob } of client.snapshot(never)) bytes += blob.length;
  return bytes;
}

/** Uses the JSON gateway of etcd, because etcdctl reads passwords only from a terminal. */
async function changePassword(name: string, password: string): Promise<void> {
  const { token } = (await post('/v3/auth/authenticate', { name: 'root', password: 'secret' })) as {
    token: string;
  };
  await post('/v3/auth/user/changepw', { name, password }, token);
}

async function post(path: string, body: object, token?: string): Promise<unknown> {
  const headers = token === undefined ? {} : { Authorization: token };
  const answer = await fetch(etcd.endpoint + path, { method: 'POST', headers, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
  return await answer.json();
}

async function codeOf(call: Promise<unknown>): Promise<string | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    return asAgentError(error).code;
  }
}
