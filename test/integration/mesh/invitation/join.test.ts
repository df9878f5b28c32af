import { readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { systemClock, type Clock } from '../../../../src/base/time/clock.ts';
import { createIdentity } from '../../../../src/host/identity/create-identity.ts';
import { parseAgents } from '../../../../src/host/identity/known-agents.ts';
import { findsAgent } from '../../../../src/mesh/invitation/find-agent.ts';
import { joinCluster } from '../../../../src/mesh/invitation/join-cluster.ts';
import { formatToken, parseToken } from '../../../../src/mesh/invitation/token-text.ts';
import { makeFirstHost, makeHost, NEVER, type Host } from './host.ts';

const ANY_HOST = { replacesKey: false };
const MINUTE_MS = 60_000;

function namesAt({ list }: Host): string[] {
  return parseAgents(list.text).map(({ name }) => name);
}

test('a new host joins with a token, and both hosts accept the key of the other', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  const { token, address } = await h1.list.invite(ANY_HOST, 'root');

  expect(address).toBe(h1.address);
  expect(await h2.join(address, token)).toEqual(['h1']);
  await Promise.all([h1.open(), h2.open()]);

  for (const [host, peer] of [
    [h1, 'h2'],
    [h2, 'h1'],
  ] as const) {
    await expect
      .poll(() => host.mesh.links(), { timeout: 10_000 })
      .toMatchObject([{ peer, state: 'connected' }]);
    expect(await host.mesh.request(peer, 'm', 1, { signal: NEVER })).toEqual({ peer: host.name });
  }
  expect(h1.audited).toMatchObject([
    { event: 'agent-key', action: 'invited', by: 'root' },
    { event: 'agent-key', action: 'joined', agent: 'h2' },
  ]);
  for (const file of ['key.pem', 'certificate.pem', 'agents.pem'])
    expect((await stat(join(h2.stateDir, 'identity', file))).mode & 0o777).toBe(0o600);
});

test('the same host can repeat its request, because it may not have received the answer', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  const { token } = await h1.list.invite(ANY_HOST, 'root');
  await h2.join(h1.address, token);
  const before = h1.list.text;

  expect(await h2.join(h1.address, token)).toEqual(['h1']);
  expect(h1.list.text).toBe(before);
});

test('a host whose present key the inviter knows joins again with any token, and learns the other hosts', async () => {
  let nowMs = systemClock.now();
  await using h1 = await makeFirstHost({ ...systemClock, now: () => nowMs });
  await using h2 = await makeHost('h2');
  await using h3 = await makeHost('h3');
  await using stranger = await makeFirstHost();
  const { token } = await h1.list.invite(ANY_HOST, 'root');
  await h2.join(h1.address, token);
  const ofOther = (await h1.list.invite(ANY_HOST, 'root')).token;
  await h3.join(h1.address, ofOther);
  nowMs += 61 * MINUTE_MS;
  const audited = h1.audited.length;

  for (const any of [token, ofOther, (await stranger.list.invite(ANY_HOST, 'root')).token])
    expect(await h2.join(h1.address, any)).toEqual(['h1', 'h3']);
  expect(h1.audited).toHaveLength(audited);
});

describe('a host that knows the inviter', () => {
  /** The reinstalled h2 ran `init`, and the operator let h1 join it. */
  async function joinBackwards(h1: Host, h2: Host): Promise<void> {
    await createIdentity(h2);
    await h2.open();
    await expect(joinTo(h2, h1)).rejects.toThrow(
      /knows other keys for h2 .* run `lifeboat invite --replace-key`. Run the printed command on h2/,
    );
  }

  test('still needs a token that may replace its key', async () => {
    await using h1 = await makeFirstHost();
    await using lost = await makeHost('h2');
    await using h2 = await makeHost('h2');
    await joinTo(h1, lost);
    const known = h1.list.text;
    await joinBackwards(h1, h2);
    await h1.open();
    expect(h1.list.text).toBe(known);

    await expect(joinTo(h1, h2)).rejects.toThrow('h1 knows another key for h2');
    expect(await joinTo(h1, h2, true)).toEqual(['h1']);
    await h1.open();
    await expect.poll(() => h2.mesh.links()[0]?.state, { timeout: 10_000 }).toBe('connected');
  });

  test('is not taken for joined after it was forgotten', async () => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    const { token } = await h1.list.invite(ANY_HOST, 'root');
    await h2.join(h1.address, token);
    await h1.open();
    await h1.list.forget('h2', 'root');
    await expect(h2.join(h1.address, token)).rejects.toMatchObject({ code: 'JOIN_REFUSED' });
  });
});

test('two reinstalled hosts that have joined each other can still join the survivor', async () => {
  await using h1 = await makeFirstHost();
  await using lost2 = await makeHost('h2');
  await using lost3 = await makeHost('h3');
  for (const host of [lost2, lost3]) await joinTo(h1, host);
  await using h2 = await makeHost('h2');
  await using h3 = await makeHost('h3');
  await createIdentity(h2);
  await h2.open();
  await joinTo(h2, h3);

  expect(await joinTo(h1, h2, true)).toEqual(['h1', 'h3']);
  // h2 does not bring the key of h3 along.
  expect(h2.list.text).toBe(h1.list.text);
  expect(await joinTo(h1, h3, true)).toEqual(['h1', 'h2']);
  expect(h3.list.text).toBe(h1.list.text);
});

describe('a token for a lost host or its successor', () => {
  const FOR_H2 = { name: 'h2', replacesKey: true, orNewHost: true };

  test('admits a host with a new name, and replaces no other key', async () => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    await using h3 = await makeHost('h3');
    await using new3 = await makeHost('h3');
    await using h4 = await makeHost('h4');
    for (const host of [h2, h3]) await joinTo(h1, host);
    const { token } = await h1.list.invite(FOR_H2, 'root');

    await expect(new3.join(h1.address, token)).rejects.toThrow('h1 knows another key for h3');
    expect(await h4.join(h1.address, token)).toEqual(['h1', 'h2', 'h3']);
  });

  test('lets a host with a new name take the address of the lost one', async () => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    await using h4 = await makeHost('h4');
    await joinTo(h1, h2);
    const joinWith = async (permission: typeof ANY_HOST) => {
      const { token, address } = await h1.list.invite(permission, 'root');
      const self = { name: 'h4', url: h2.url };
      return await joinCluster({ address, token, self, stateDir: h4.stateDir, signal: NEVER });
    };

    await expect(joinWith(ANY_HOST)).rejects.toThrow(
      'If h2 is gone, run `lifeboat invite --replace-key` on h1',
    );
    expect((await joinWith(FOR_H2)).peers).toEqual(['h1']);
    expect(h1.list.find('h2')?.url).toBeUndefined();
    expect(h1.audited.slice(-2)).toMatchObject([
      { action: 'forgotten', agent: 'h2' },
      { action: 'joined', agent: 'h4', replacesKey: false },
    ]);
  });
});

test('the certificate shows whether an agent listens', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  expect(await findsAgent(h1.address, NEVER)).toBe(true);
  expect(await findsAgent(h2.address, NEVER)).toBe(false);
  expect(h1.audited).toEqual([]);
});

describe('refuses', () => {
  test('a wrong token', async () => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    const { token } = await h1.list.invite(ANY_HOST, 'root');
    const wrong = formatToken({ ...parseToken(token), secret: '0'.repeat(32) });

    await expect(h2.join(h1.address, wrong)).rejects.toMatchObject({
      code: 'JOIN_REFUSED',
      message: expect.stringContaining('the token is wrong') as string,
    });
    // A stranger can try at any rate. That must not fill the audit log.
    expect(h1.audited).toHaveLength(1);
    await expect(h2.join(h1.address, token.slice(1))).rejects.toMatchObject({ code: 'USAGE' });
  });

  test('an expired token, also after a restart of the agent', async () => {
    let nowMs = systemClock.now();
    const clock: Clock = { ...systemClock, now: () => nowMs };
    await using h1 = await makeFirstHost(clock);
    await using h2 = await makeHost('h2');
    const { token } = await h1.list.invite(ANY_HOST, 'root');
    await h1.open();
    nowMs += 61 * MINUTE_MS;

    await expect(h2.join(h1.address, token)).rejects.toThrow('the token expired at');
    expect(h1.audited.at(-1)).toMatchObject({ action: 'refused', agent: 'h2' });
    expect(namesAt(h1)).toEqual(['h1']);
    nowMs -= 2 * MINUTE_MS;
    expect(await h2.join(h1.address, token)).toEqual(['h1']);
  });

  test('a token that another host has used, also if both ask at the same time', async () => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    await using h3 = await makeHost('h3');
    const { token } = await h1.list.invite(ANY_HOST, 'root');

    const results = await Promise.allSettled([h2.join(h1.address, token), h3.join(h1.address, token)]);

    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
    expect(results.find(({ status }) => status === 'rejected')).toMatchObject({
      reason: { message: expect.stringContaining('another host has already used the token') as string },
    });
    expect(namesAt(h1)).toHaveLength(2);
  });

  test('a second host with the same name, until an operator accepts its key', async () => {
    await using h1 = await makeFirstHost();
    await using old = await makeHost('h2');
    await using reinstalled = await makeHost('h2');
    await old.join(h1.address, (await h1.list.invite(ANY_HOST, 'root')).token);
    const known = h1.list.text;
    const { token } = await h1.list.invite(ANY_HOST, 'root');

    await expect(reinstalled.join(h1.address, token)).rejects.toThrow(
      'h1 knows another key for h2. If h2 was reinstalled, run `lifeboat invite h2 --replace-key` on h1',
    );
    expect(h1.list.text).toBe(known);

    // The permission is for this name alone.
    await using h3 = await makeHost('h3');
    const permitted = await h1.list.invite({ name: 'h2', replacesKey: true }, 'root');
    await expect(h3.join(h1.address, permitted.token)).rejects.toThrow('the token is for h2');
    expect(await reinstalled.join(h1.address, permitted.token)).toEqual(['h1']);
    await Promise.all([h1.open(), reinstalled.open()]);
    await expect.poll(() => h1.mesh.links()[0]?.state, { timeout: 10_000 }).toBe('connected');
    await old.open();
    await expect
      .poll(() => old.mesh.links()[0]?.lastError, { timeout: 10_000 })
      .toContain('status 403: h2 has another key than before');
  });

  test('the name of the host itself, and the address of another one', async () => {
    await using h1 = await makeFirstHost();
    await using again = await makeHost('h1');
    const { token } = await h1.list.invite(ANY_HOST, 'root');
    await expect(again.join(h1.address, token)).rejects.toThrow('h1 is the name of the host that you ask');
    await using h2 = await makeHost('h2');
    const self = { name: 'h2', url: h1.url };
    const joining = joinCluster({ address: h1.address, token, self, signal: NEVER, stateDir: h2.stateDir });
    await expect(joining).rejects.toThrow('h1 already has the address');
  });
});

test('a host that left the cluster is forgotten on all hosts, and comes back only with a token', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  await using h3 = await makeHost('h3');
  const { token } = await h1.list.invite(ANY_HOST, 'root');
  await h2.join(h1.address, token);
  await h3.join(h1.address, (await h1.list.invite(ANY_HOST, 'root')).token);
  await h3.open();
  await h1.list.forget('h2', 'root');
  await expect(h2.join(h1.address, token)).rejects.toThrow('the host was removed or replaced afterwards');
  await expect(h1.list.forget('h2', 'root')).rejects.toMatchObject({ code: 'PEER_UNKNOWN' });
  await expect(h1.list.forget('h1', 'root')).rejects.toMatchObject({ code: 'PEER_UNKNOWN' });

  await h3.list.learn('h1', h1.list.text);
  for (const host of [h1, h3]) {
    await host.open();
    expect(host.mesh.links().map(({ peer }) => peer)).not.toContain('h2');
  }
  // It still has the old list, which does not bring it back.
  await h1.list.learn('h3', await readFile(join(h2.stateDir, 'identity', 'agents.pem'), 'utf8'));
  expect(parseAgents(h1.list.text)[1]).toMatchObject({ name: 'h2', version: 2 });
  expect(parseAgents(h1.list.text)[1]?.url).toBeUndefined();
  expect(await h2.join(h1.address, (await h1.list.invite(ANY_HOST, 'root')).token)).toEqual(['h1', 'h3']);
  expect(parseAgents(h1.list.text)[1]).toMatchObject({ url: h2.url, version: 3 });
});

test('a forgotten host cannot make itself a peer again over the link that is still open', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  await h2.join(h1.address, (await h1.list.invite(ANY_HOST, 'root')).token);
  await h1.open();
  const raised = h1.list.text.replace(`${h2.url} 1`, `${h2.url} 9`);
  await h1.list.forget('h2', 'root');

  await h1.list.learn('h2', raised);

  expect(h1.list.find('h2')).toMatchObject({ version: 2 });
  expect(h1.list.find('h2')?.url).toBeUndefined();
});

test('a new host sends nothing to a host that did not issue its token', async () => {
  await using h1 = await makeFirstHost();
  await using other = await makeFirstHost();
  await using h2 = await makeHost('h2');
  const { token } = await h1.list.invite(ANY_HOST, 'root');

  await expect(h2.join(other.address, token)).rejects.toMatchObject({
    code: 'PEER_REFUSED',
    message: expect.stringContaining('did not issue this token') as string,
  });
  expect(other.audited).toEqual([]);
  expect(namesAt(other)).toEqual(['h1']);
});

test('a host learns other agents from its peer, but no other key for a known one', async () => {
  await using h1 = await makeFirstHost();
  await using h2 = await makeHost('h2');
  await using h3 = await makeHost('h3');
  await using impostor = await makeFirstHost();
  await using false3 = await makeHost('h3');
  for (const host of [h2, h3]) await host.join(h1.address, (await h1.list.invite(ANY_HOST, 'root')).token);
  await false3.join(impostor.address, (await impostor.list.invite(ANY_HOST, 'root')).token);
  await h2.open();
  expect(namesAt(h2)).toEqual(['h1', 'h2']);

  await h2.list.learn('h1', h1.list.text);
  expect(namesAt(h2)).toEqual(['h1', 'h2', 'h3']);
  expect(h2.audited).toMatchObject([{ action: 'learned', agent: 'h3', by: 'h1' }]);

  const known = h2.list.text;
  await h2.list.learn('h1', impostor.list.text);
  expect(h2.list.text).toBe(known);
  await expect(h2.list.learn('h1', `${known}x`)).rejects.toMatchObject({ code: 'FRAME_INVALID' });
});

test('no token looks like an option of the command line', () => {
  for (let first = 0; first < 256; first += 1) {
    const token = { secret: Buffer.alloc(16, first).toString('hex'), fingerprint: 'a'.repeat(64) };
    expect(formatToken(token)).toMatch(/^[a-z]/);
    expect(parseToken(formatToken(token))).toEqual(token);
  }
});

/** Joins the host, and opens its agent. Returns its peers. */
async function joinTo(first: Host, host: Host, replacesKey = false): Promise<readonly string[]> {
  const { token, address } = await first.list.invite({ name: host.name, replacesKey }, 'root');
  const peers = await host.join(address, token);
  await host.open();
  return peers;
}

describe('a recovery file', () => {
  test.each(['h1 before', 'h2 before', 'h1 h2 before', 'h1 after', 'h2 after'])(
    'on %s the join gives all new hosts the certificates of the lost ones',
    async (where) => {
      await using lost1 = await makeFirstHost();
      await using lost2 = await makeHost('h2');
      await joinTo(lost1, lost2);
      await using h1 = await makeHost('h1');
      await using h2 = await makeHost('h2');
      const init = async (moment: string): Promise<void> => {
        for (const host of [h1, h2]) {
          const { name, url, stateDir } = host;
          const hasFile = where.includes(name) && where.endsWith(moment);
          await createIdentity({ name, url, stateDir, formerAgents: hasFile ? lost2.list.text : '' });
          await host.open();
        }
      };
      await init('before');
      expect(await joinTo(h1, h2)).toEqual(['h1']);
      await init('after');
      await h1.list.learn('h2', h2.list.text);
      await h2.list.learn('h1', h1.list.text);

      expect(h2.list.text).toBe(h1.list.text);
      const known = parseAgents(h1.list.text);
      expect(known.map(({ url }) => url)).toEqual([h1.url, h2.url]);
      expect(known.map(({ certificates }) => certificates.slice(1))).toEqual(
        parseAgents(lost2.list.text).map(({ certificates }) => certificates),
      );
    },
  );

  test('on a single replaced host does not hide the hosts that still run', async () => {
    await using h1 = await makeFirstHost();
    await using lost = await makeHost('h2');
    await joinTo(h1, lost);
    await using h2 = await makeHost('h2');
    await createIdentity({ name: 'h2', url: h2.url, stateDir: h2.stateDir, formerAgents: lost.list.text });
    expect(await joinTo(h1, h2, true)).toEqual(['h1']);
  });
});

test('a host that knows another key for an agent does not report that it has joined', async () => {
  await using h1 = await makeFirstHost();
  await using other = await makeFirstHost();
  await using h2 = await makeHost('h2');
  await joinTo(other, h2);
  await expect(joinTo(h1, h2)).rejects.toThrow('this host knows other keys for h1');
  await rm(join(h2.stateDir, 'identity', 'agents.pem'));
  expect(await joinTo(h1, h2)).toEqual(['h1']);
});

test.each(['192.0.2.7', '[2001:db8::7]'])(
  'a token for the member at %s admits no other host, and names the way for NAT',
  async (address) => {
    await using h1 = await makeFirstHost();
    await using h2 = await makeHost('h2');
    const tokenFor = async (from: string): Promise<string> =>
      (await h1.list.invite({ ...ANY_HOST, from: [from] }, 'root')).token;

    await expect(h2.join(h1.address, await tokenFor(address))).rejects.toThrow(
      'run `lifeboat invite h2 --from 127.0.0.1` on h1',
    );
    expect(namesAt(h1)).toEqual(['h1']);
    expect(await h2.join(h1.address, await tokenFor('localhost'))).toEqual(['h1']);
  },
);
