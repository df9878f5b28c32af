import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { withVariants } from '../support/all-cases.ts';
import { PATIENT, type Host } from './host.ts';
import { etcdctl, openSingleHost, writeAgentConfig, type Member, type SingleHost } from './single-host.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const SECRET = '/etc/etcd-lifeboat/secret';
const TEMPLATE = `[Service]
Type=notify
User=etcd
EnvironmentFile=/etc/default/etcd-%i
ExecStart=/usr/bin/etcd
`;
/** A stopped unit that would start an etcd. */
const OLD_UNIT = '[Service]\nExecStart=/usr/bin/etcd --data-dir=/var/lib/etcd/old\n';
const DROP_IN = '/run/systemd/system/etcd@.service.d/test.conf';

const reason = whyNoHosts();
let single: SingleHost;
let host: Host;
let members: readonly Member[];

/** Three members of one cluster, each with its unit and its agent, on one machine. */
describe.skipIf(reason !== undefined)(`members of a cluster in systemd units${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    single = await openSingleHost();
    host = single.host;
    members = ['one', 'two', 'three'].map((instance, index) => {
      const clientPort = 12379 + index * 100;
      const dataDir = `/var/lib/etcd/${instance}`;
      return { host, name: instance, instance, clientPort, peerPort: clientPort + 1, dataDir };
    });
    await host.shell('systemctl disable --now etcd lifeboat');
    await host.write('/etc/systemd/system/etcd@.service', TEMPLATE);
    await host.write('/etc/systemd/system/etcd-old.service', OLD_UNIT);
    await host.shell(
      `install -m 640 -g etcd /dev/null ${SECRET}; head -c 32 /dev/urandom | base64 > ${SECRET}`,
    );
    for (const member of members) await setUp(member);
    const units = members.flatMap(({ name }) => [`etcd@${name}`, `lifeboat@${name}`]);
    await host.run('systemctl', 'daemon-reload');
    await host.run('systemctl', 'start', ...units);
    const [one] = members as [Member];
    await vi.waitUntil(
      async () => (await etcdctl(one, 'put', 'key', 'value').catch(() => '')) === 'OK',
      PATIENT,
    );
    await untilConnected();
    await lifeboat('snapshot', 'save');
  });
  afterAll(async () => {
    await single[Symbol.asyncDispose]();
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(`${await host.journal()}\n`);
  });

  const unitOfNext = ({ name }: Member): string =>
    `etcd@${members[(members.findIndex((member) => member.name === name) + 1) % members.length]?.name ?? ''}.service`;

  test.each(
    withVariants<[string, (member: Member) => string, number]>(
      [
        ['of another member', unitOfNext, 1],
        ['of a stopped etcd', () => 'etcd-old.service', 1],
      ],
      [
        ['of another member', unitOfNext, 3],
        ['of a stopped etcd', () => 'etcd-old.service', 3],
        ['of another program', () => 'cron.service', 1],
        ['that does not exist', () => 'missing.service', 1],
        ['that does not exist', () => 'missing.service', 3],
      ],
    ),
  )('keep running when the unit %s is configured (%#)', async (_, unitFor, count) => {
    const before = await pids();
    const wrong = members.slice(0, count);
    await configure(wrong, unitFor);
    await expectRefused();
    expect(await pids()).toEqual(before);
    await configure(wrong);
  });

  test.each(
    withVariants<[string, string]>(
      [
        ['starts etcd on other data', 'Environment=ETCD_DATA_DIR=/var/lib/etcd/new\nEnvironmentFile='],
        ['has a flag that etcd does not know', 'ExecStart=\nExecStart=/usr/bin/etcd --removed-flag=1'],
      ],
      [
        ['forces a new cluster', 'ExecStart=\nExecStart=/usr/bin/etcd --force-new-cluster'],
        ['names a missing program', 'ExecStart=\nExecStart=/opt/removed/etcd'],
      ],
    ),
  )('keep running when their unit was changed and now %s', async (_, settings) => {
    const before = await pids();
    await host.write(DROP_IN, `[Service]\n${settings}\n`);
    await host.run('systemctl', 'daemon-reload');
    expect(await expectRefused()).toEqual(['GUARD_SETTINGS', 'GUARD_SETTINGS']);
    expect(await pids()).toEqual(before);
    await host.shell(`rm ${DROP_IN}; systemctl daemon-reload`);
  });

  test('are restored once the units are right again', async () => {
    const { hash } = await lifeboat<{ hash: string }>('restore', 'plan', '--discard-current');
    const { exitCode } = await host.lifeboat(...SOCKET, 'restore', 'run', '--confirm', hash);
    expect(exitCode).toBe(0);
    for (const member of members)
      expect(await etcdctl(member, 'get', 'key', '--print-value-only')).toBe('value');
  });
});

const SOCKET = ['--socket', '/run/etcd-lifeboat-one/control.sock'];

async function lifeboat<T>(...command: string[]): Promise<T> {
  return await host.json<T>(...SOCKET, ...command);
}

async function setUp(member: Member): Promise<void> {
  const { name, dataDir, clientPort, peerPort } = member;
  const [client, peer] = [`http://127.0.0.1:${clientPort}`, `http://localhost:${peerPort}`];
  const cluster = members.map((each) => `${each.name}=http://localhost:${each.peerPort}`).join(',');
  const settings = {
    NAME: name,
    DATA_DIR: dataDir,
    LISTEN_CLIENT_URLS: client,
    ADVERTISE_CLIENT_URLS: client,
    LISTEN_PEER_URLS: peer,
    INITIAL_ADVERTISE_PEER_URLS: peer,
    INITIAL_CLUSTER: cluster,
  };
  const lines = Object.entries(settings).map(([key, value]) => `ETCD_${key}=${value}\n`);
  await host.write(`/etc/default/etcd-${name}`, lines.join(''));
  await writeConfig(member);
}

async function writeConfig(member: Member, unit?: string): Promise<void> {
  const others = members.filter(({ name }) => name !== member.name);
  const peers = others.map(({ name, clientPort }) => ({ name, url: `ws://127.0.0.1:${clientPort + 5000}` }));
  await writeAgentConfig(member, { ...(unit === undefined ? {} : { unit }), peers, secretFile: SECRET });
}

/** Restarts the agents with the unit that `unitFor` returns, or with the right one. */
async function configure(wrong: readonly Member[], unitFor?: (member: Member) => string): Promise<void> {
  for (const member of wrong) await writeConfig(member, unitFor?.(member));
  await host.run('systemctl', 'restart', ...wrong.map(({ name }) => `lifeboat@${name}`));
  await untilConnected();
}

async function untilConnected(): Promise<void> {
  const isConnected = async (): Promise<boolean> => {
    const { peers } = await lifeboat<{ peers: { state: string }[] }>('status');
    return peers.every(({ state }) => state === 'connected');
  };
  await vi.waitUntil(() => isConnected().catch(() => false), PATIENT);
}

/** Expects that a restore and a rejoin are refused while all members serve. Returns the error codes. */
async function expectRefused(): Promise<string[]> {
  const codes: string[] = [];
  for (const command of [
    ['restore', 'plan', '--discard-current'],
    ['member', 'rejoin', '--yes'],
  ]) {
    const { exitCode, stdout } = await host.lifeboat(...SOCKET, '-o', 'json', ...command);
    expect(exitCode).not.toBe(0);
    codes.push((JSON.parse(stdout) as { error: { code: string } }).error.code);
  }
  for (const member of members)
    expect(await etcdctl(member, 'get', 'key', '--print-value-only')).toBe('value');
  return codes;
}

async function pids(): Promise<string[]> {
  return await Promise.all(members.map(({ name }) => host.unit(`etcd@${name}`, 'MainPID')));
}
