import { readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../src/host/identity/own-identity.ts';
import { formerAgentsIn, recoveryText } from '../../../src/host/identity/recovery-file.ts';
import { readSigners } from '../../../src/host/identity/signers-file.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import { buildRelease, programIn } from '../../../tools/release/build-release.ts';
import { untilLinked } from '../../../tools/release/use-cluster.ts';
import { variant } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { LIFEBOAT, type LabHost, type LabOptions } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';
import { openScene, PATIENT, refused, threeOf, type Scene } from '../restore-scene.ts';

const DAY_MS = 86_400_000;
const DISTRUSTED = expect.stringContaining('an operator distrusts what h3 stored after') as string;

interface Site extends Scene {
  readonly store: string;
}

interface MeshSection {
  readonly peers: readonly { readonly name: string; readonly url: string }[];
}

async function openSite(options: Omit<LabOptions, 'directory' | 'hosts'>): Promise<Site> {
  const store = await temporaryDirectory(MOUNTED);
  const offsite = { directory: { path: store.path }, encryptTo: 'none' };
  const overrides = () => ({ snapshots: { offsite }, supervisor: { onAgentStop: 'leave' } });
  const scene = await openScene({ hosts: 3, overrides, ...options });
  onTestFinished(async () => {
    await scene[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });
  return { ...scene, store: store.path };
}

/** Stores a new copy from this host, and returns its ID. The store says that it is `ageDays` old. */
async function storeCopy({ lab, store }: Site, host: LabHost, ageDays = 0): Promise<string> {
  await lab.ctl(host, 'put', 'key', 'value');
  const { manifest } = await lab.ask(host, 'snapshot.save', { skipUnchanged: false });
  const { id } = (await lab.ask(host, 'snapshot.push', { id: manifest?.id ?? '' })).manifest;
  const time = new Date(Date.now() - ageDays * DAY_MS);
  await utimes(join(store, 'snapshots', id, 'manifest.json'), time, time);
  return id;
}

async function expectTrust({ lab }: Site, host: LabHost, wanted: Record<string, string>): Promise<void> {
  const trust = async (): Promise<Record<string, string>> => {
    const { copies } = await lab.ask(host, 'snapshot.list-offsite', {});
    return Object.fromEntries(copies.map(({ id, signatureProblem = 'trusted' }) => [id, signatureProblem]));
  };
  await expect.poll(trust, PATIENT).toMatchObject(wanted);
}

async function restartWith({ lab }: Site, host: LabHost, change: (mesh: MeshSection) => object) {
  await lab.stopAgent(host, 'SIGTERM');
  const config = parse(await readFile(host.configFile, 'utf8')) as { mesh: MeshSection };
  await writeFile(
    host.configFile,
    stringify({ ...config, mesh: { ...config.mesh, ...change(config.mesh) } }),
  );
  await lab.startAgent(host);
}

/** What `lifeboat invite` and `lifeboat join` do with the state. The commands need root and systemd. */
async function joinThrough({ lab }: Site, inviter: LabHost, host: LabHost): Promise<void> {
  const { stateDir, ...self } = identityOf(host);
  const params = { name: host.name, replaceKey: false, requestedBy: 'test' };
  const { signal } = new AbortController();
  // The inviter does not answer while it applies the previous change of its peers.
  await until(`that ${host.name} joins`, async () => {
    const { address, token } = await lab.ask(inviter, 'mesh.invite', params);
    return (await joinCluster({ address, token, self, stateDir, signal })).peers.length > 0;
  });
}

async function untilPeers({ lab }: Site, host: LabHost, names: readonly string[]): Promise<void> {
  const peers = async () => (await lab.ask(host, 'status', {})).peers;
  await expect.poll(peers, PATIENT).toMatchObject(names.map((name) => ({ name, state: 'connected' })));
}

async function forgetState({ lab }: Site, host: LabHost, ...names: string[]): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  for (const name of names) await rm(join(host.directory, 'state', name), { recursive: true, force: true });
}

test('with own keys, a distrust reaches new hosts and the recovery file, and spares a new key of the name', async () => {
  const site = await openSite({
    started: 0,
    configure: ({ mesh = {}, ...config }) => ({ ...config, mesh: { listen: mesh['listen'] } }),
  });
  const { lab } = site;
  const [h1, h2, h3] = threeOf(site);
  await createIdentity(identityOf(h1));
  for (const host of lab.hosts) {
    if (host !== h1) await joinThrough(site, h1, host);
    await lab.startAgent(host);
  }
  await untilPeers(site, h3, ['h1', 'h2']);
  await untilLinked(lab);
  const [early, late] = [await storeCopy(site, h3, 5), await storeCopy(site, h3, 1)];

  await lab.json(h1, 'member', 'forget', 'h3', '--yes');
  await untilPeers(site, h1, ['h2']);
  await expectTrust(site, h1, { [early]: 'trusted', [late]: 'trusted' });
  await lab.json(h1, 'member', 'forget', 'h3', '--distrust', '3d ago', '--yes');
  await expectTrust(site, h2, { [early]: 'trusted', [late]: DISTRUSTED });
  expect(await refused(site, h1, 'snapshot', 'fetch', late)).toMatchObject({ code: 'COPY_UNSIGNED' });
  const { address, token } = await lab.ask(h1, 'mesh.invite', { replaceKey: false, requestedBy: 'test' });
  const oldKey = {
    self: identityOf(h3),
    stateDir: identityOf(h3).stateDir,
    signal: new AbortController().signal,
  };
  await expect(joinCluster({ address, token, ...oldKey })).rejects.toThrow('an operator distrusts this key');

  await forgetState(site, h3, 'identity', 'signers.json');
  await joinThrough(site, h1, h3);
  await lab.startAgent(h3);
  await untilPeers(site, h3, ['h1', 'h2']);
  const wanted = { [early]: 'trusted', [late]: DISTRUSTED, [await storeCopy(site, h3)]: 'trusted' };
  for (const host of [h1, h3]) await expectTrust(site, host, wanted);
  const correction = ['member', 'forget', 'h3', '--distrust', '1970-01-01', '--yes'];
  expect((await refused(site, h1, ...correction)).message).toContain('add --former-keys');
  expect(await lab.json(h1, ...correction, '--former-keys')).toMatchObject({ isPeer: true });

  // All hosts are lost. h1 comes back with nothing but its recovery file.
  const { stateDir } = identityOf(h1);
  const agents = await readFile(identityFiles(stateDir).caFile, 'utf8');
  const text = recoveryText('h1', await readFile(h1.configFile, 'utf8'), agents, {
    signers: await readSigners(stateDir),
  });
  for (const host of lab.hosts) await forgetState(site, host, 'identity', 'signers.json');
  await writeFile(h1.configFile, text);
  await createIdentity({ ...identityOf(h1), formerAgents: formerAgentsIn(text) ?? '' });
  await lab.startAgent(h1);
  await expectTrust(site, h1, { ...wanted, [early]: DISTRUSTED });
});

variant(
  'with a CA, a removed host stays trusted and cannot connect, and a distrust can be corrected',
  async () => {
    await using keys = await temporaryDirectory();
    const { caFile, certs } = await makeCertificates(keys.path, ['h1', 'h2', 'h3']);
    const site = await openSite({
      configure: ({ mesh = {}, ...config }, { name }) => ({
        ...config,
        mesh: {
          listen: mesh['listen'],
          peers: (mesh['peers'] as MeshSection['peers']).map((peer) => ({
            ...peer,
            url: peer.url.replace('ws://', 'wss://'),
          })),
          tls: { caFile, ...certs[name] },
        },
      }),
    });
    const { lab } = site;
    const [h1, h2, h3] = threeOf(site);
    await untilLinked(lab);
    const id = await storeCopy(site, h3, 1);
    const withoutH3 = ({ peers }: MeshSection) => ({ peers: peers.filter(({ name }) => name !== 'h3') });

    // h2 never knew h3, and h3 made the marker.
    await lab.stopAgent(h1, 'SIGTERM');
    await forgetState(site, h2, 'signers.json');
    await restartWith(site, h2, withoutH3);
    await expectTrust(site, h2, { [id]: expect.stringContaining('add it to `mesh.formerPeers`') as string });
    await restartWith(site, h2, () => ({ formerPeers: ['h3'] }));
    await expectTrust(site, h2, { [id]: 'trusted' });
    await expect.poll(() => lab.agentLog(h2), PATIENT).toContain('contains no peer of this agent: DNS:h3');
    await restartWith(site, h2, () => ({ formerPeers: [] }));
    await restartWith(site, h1, withoutH3);
    for (const host of [h1, h2]) await expectTrust(site, host, { [id]: 'trusted' });

    const forget = ['member', 'forget', '--yes'];
    for (const [words, message] of [
      [['h33', '--distrust', 'now'], 'h33 is no present or former agent. This host knows: h1, h2, h3'],
      [['h3', '--distrust'], '--distrust needs the last time'],
      [['h3', '--distrust', '2206-01-01'], 'is in the future'],
      [['h1', '--distrust', 'now'], 'h1 is this host'],
    ] as const) {
      expect((await refused(site, h1, ...forget, ...words)).message).toContain(message);
    }
    await lab.stopAgent(h2, 'SIGTERM');
    const { stdout } = await lab.cli(h1, ...forget, 'h3', '--distrust', '2020-01-02T03:00+02:00');
    expect(stdout).toMatch(/after 2020-01-02T01:00:00.000Z\nh2 +does not answer/);
    await restartWith(site, h1, () => ({}));
    await lab.startAgent(h2);
    await expectTrust(site, h2, { [id]: DISTRUSTED });
    expect(await lab.json(h2, ...forget, 'h3', '--distrust', 'never')).toMatchObject({
      hosts: [{ name: 'h1', state: 'stored' }],
    });
    await expectTrust(site, h1, { [id]: 'trusted' });
  },
);

variant(
  'with a secret, a distrust names the host with an earlier release, which can read the audit log',
  async () => {
    // The last release that knows no distrust.
    const previous = programIn(await buildRelease('dcf06fc'));
    let outdated = 'h2';
    const site = await openSite({ program: ({ name }) => (name === outdated ? previous : LIFEBOAT) });
    const { lab } = site;
    const [h1, h2, h3] = threeOf(site);
    await untilLinked(lab);
    const [early, late] = [await storeCopy(site, h3, 5), await storeCopy(site, h3)];

    const { stdout } = await lab.cli(h1, 'member', 'forget', 'h3', '--distrust', '3d', '--yes');
    expect(stdout).toMatch(/h2 +runs an earlier release/);
    expect(stdout).toContain('Remove h3 from `mesh.peers`');
    expect(stdout).toContain('h3 can connect and sign under any name');
    expect(await lab.agentLog(h1)).not.toContain('cannot exchange the list');

    // h2 is upgraded, and the commands on h1 are those of the previous release.
    outdated = 'h1';
    await restartWith(site, h2, ({ peers }) => ({ peers: peers.filter(({ name }) => name !== 'h3') }));
    await expectTrust(site, h2, { [early]: 'trusted', [late]: DISTRUSTED });
    const auditFile = join(h1.directory, 'state', 'audit.jsonl');
    const { stdout: shown } = await lab.cli(h1, 'audit', 'show', auditFile);
    expect(shown).toMatch(/forgotten: h3, by .*distrust what it stored after/);
    expect(await lab.cli(h1, 'audit', 'verify', auditFile)).toMatchObject({ exitCode: 0 });
  },
  600_000,
);
