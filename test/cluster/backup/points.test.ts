import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { REVISION_STEP } from '../../../src/formats/cluster/revision-step.ts';
import type { ControlResult } from '../../../src/formats/methods/control.ts';
import { variant } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { killProcessesNaming, type LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
  type Scene,
} from '../restore-scene.ts';

type Plan = ControlResult<'restore.plan'>;
type Fetched = ControlResult<'snapshot.point'> & { readonly next: readonly string[] };

/** Writes one revision, and returns it with a time at which the host has it in its log. */
async function write(
  { lab }: Scene,
  host: LabHost,
  prefix: string,
): Promise<{ revision: number; at: string }> {
  await putKeys(host, 3, prefix);
  // The list of changes lets the agent look at the log.
  await lab.cli(host, 'changes', '--since', 'now');
  const { revision = 0 } = (await lab.ask(host, 'status', {})).etcd;
  return { revision, at: new Date().toISOString() };
}

/** Returns the arguments of the last command in a message. */
function advisedIn(message: string): string[] {
  return [...message.matchAll(/`lifeboat ([^`]+)`/g)].at(-1)?.[1]?.split(' ') ?? [];
}

async function piecesOf(host: LabHost): Promise<string[]> {
  const files = await readdir(host.directory, { recursive: true });
  return files
    .filter((file) => file.endsWith('.piece'))
    .sort()
    .map((file) => join(host.directory, file));
}

test('the plain restore has the writes that only the log of a member on another host has', async () => {
  await using scene = await openHealthyScene({ hosts: 3, overrides: () => ({ snapshots: { log: {} } }) });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await write(scene, h3, '/a/');
  const saved = await save(scene, h3);
  const early = await write(scene, h3, '/b/');
  const late = await write(scene, h3, '/c/');
  expect(await refused(scene, h1, 'restore', 'plan')).toMatchObject({ code: 'GUARD_QUORUM_ALIVE' });
  for (const host of scene.hosts) await lab.stopAgent(host, 'SIGKILL');
  await putKeys(h3, 3, '/last/');
  const held = await contentsOf(scene, h3);
  for (const host of scene.hosts) await killProcessesNaming(`${host.directory}/`);
  for (const { directory } of [h1, h2])
    for (const name of ['etcd', 'state/snapshots']) await rm(join(directory, name), { recursive: true });
  await Promise.all(scene.hosts.map((host) => lab.startAgent(host)));
  await expect
    .poll(async () => (await lab.ask(h1, 'cluster.status', {})).proposals.at(-1)?.command, PATIENT)
    .toBe('lifeboat restore run');

  const atTime = await lab.json<Plan>(h1, 'restore', 'plan', '--at', early.at);
  expect(atTime).toMatchObject({ point: early, decided: { snapshot: { revision: early.revision } } });
  const { stdout } = await lab.cli(h2, 'restore', 'plan', '--revision', `${late.revision}`, '--verbose');
  expect(stdout).toMatch(new RegExp(`Point in time\n.*UTC\n +local time.*\n +revision +${late.revision}\n`));
  const plain = await lab.json<Plan>(h1, 'restore', 'plan');
  expect(plain.point).toMatchObject({
    by: 'now',
    isDefault: true,
    revision: late.revision + 1,
    warnings: [],
  });
  const latest = await lab.json<Plan>(h1, 'restore', 'plan', '--snapshot', 'latest');
  expect(latest.point).toBeUndefined();
  expect(latest.decided.snapshot.revision).toBeLessThanOrEqual(late.revision);
  expect(latest.decided.snapshot.revision).toBeGreaterThanOrEqual(saved.revision);

  expect((await run(scene, h1, plain)).view.phase).toBe('finished');
  await expectContentsEverywhere(scene, held);
  // The time belongs to the cluster before the restore.
  const fetched = await lab.json<Fetched>(h2, 'snapshot', 'fetch', '--at', early.at);
  expect(fetched.manifest).toMatchObject({ revision: early.revision, clusterId: saved.clusterId });
});

variant('a gap on the host is refused with both ends, and the store alone has every point', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  await using keys = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(keys.path, ['h1']);
  const identity = await generateX25519Identity();
  const key = ['--identity-file', join(keys.path, 'backup.key')] as const;
  await writeFile(key[1], identity);
  const offsite = {
    directory: { path: join(store.path, 'copies') },
    encryptTo: [await identityToRecipient(identity)],
  };
  await using scene = await openHealthyScene({
    hosts: 1,
    configure: ({ mesh = {}, ...config }) => ({
      ...config,
      snapshots: { offsite, log: { everySeconds: 1 } },
      mesh: { listen: mesh['listen'], peers: [], tls: { caFile, ...certs['h1'] } },
    }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  const restart = async (): Promise<void> => {
    await lab.stopAgent(host, 'SIGTERM');
    await lab.startAgent(host);
    await lab.untilHealthy();
  };
  await write(scene, host, '/a/');
  await save(scene, host);
  await lab.json(host, 'snapshot', 'push');
  const before = await write(scene, host, '/b/');
  const lastBefore = await write(scene, host, '/b2/');
  await restart();
  const known = await piecesOf(host);
  const inGap = await write(scene, host, '/c/');
  await write(scene, host, '/c2/');
  await restart();
  const ofGap = (await piecesOf(host)).filter((piece) => !known.includes(piece));
  await write(scene, host, '/d/');
  await save(scene, host);
  const last = await write(scene, host, '/e/');
  await expect
    .poll(async () => (await readdir(store.path, { recursive: true })).join('\n'), PATIENT)
    .toMatch(new RegExp(`log/.*_${last.revision}_`));
  for (const piece of ofGap) await rm(piece);

  const { code, message } = await refused(
    scene,
    host,
    'restore',
    'plan',
    '--discard-current',
    '--at',
    inGap.at,
  );
  expect(code).toBe('LOG_GAP');
  expect(message).toMatch(/nearest snapshot before it is \S+ The nearest snapshot after it is/);
  expect(message).toContain(`lifeboat snapshot fetch --at ${inGap.at.replace('.000', '')} --identity-file`);
  const [, ...ends] = /can be restored are (\S+) and (\S+Z)/.exec(message) ?? [];
  const revisions: number[] = [];
  for (const end of ends)
    revisions.push((await lab.json<Fetched>(host, 'snapshot', 'fetch', '--at', end)).point.revision);
  expect(revisions).toEqual([lastBefore.revision, last.revision - 1]);

  await lab.ctl(host, 'del', '--prefix', '/b/');
  const restoreKeys = ['snapshot', 'restore-keys', '/b/000001', '--at', before.at, '--yes'];
  expect(await lab.cli(host, '--config', host.configFile, ...restoreKeys)).toMatchObject({ exitCode: 0 });
  expect((await lab.ctl(host, 'get', '--prefix', '/b/', '--keys-only')).trim()).toBe('/b/000001');

  await lab.stopAgent(host, 'SIGTERM');
  for (const name of ['etcd', 'state']) await rm(join(host.directory, name), { recursive: true });
  await restart();
  const { proposals } = await lab.ask(host, 'cluster.status', {});
  expect(proposals.at(-1)?.command).toBe('lifeboat snapshot fetch --at now --identity-file PATH');
  const fetched = await lab.json<Fetched>(host, 'snapshot', 'fetch', '--at', inGap.at, ...key);
  expect(fetched.manifest).toMatchObject({ revision: inGap.revision, keyCount: 12 });
  expect(fetched.next).toEqual([expect.stringContaining(`restore plan --snapshot ${fetched.manifest.id}`)]);
  // Only the store knows the last revisions. The new one is a whole step above them.
  const options = ['--snapshot', fetched.manifest.id, '--discard-current', '--allow-foreign'];
  const { revisions: raised } = (await plan(scene, host, ...options)).decided;
  expect(raised?.action === 'bump' && raised.to - REVISION_STEP).toBeGreaterThanOrEqual(last.revision);
  const newest = await lab.json<Fetched>(host, 'snapshot', 'fetch', '--at', 'now', ...key);
  expect(newest.manifest.revision).toBeGreaterThanOrEqual(last.revision);

  // This host cannot know whether a store that is away has more.
  await rm(offsite.directory.path, { recursive: true });
  await writeFile(offsite.directory.path, '');
  const unread = await refused(scene, host, 'snapshot', 'fetch', '--at', 'now', ...key);
  expect(unread.code).toBe('SOURCE_UNREADABLE');
  const advised = advisedIn(unread.message).map((word) => (word === 'PATH' ? key[1] : word));
  expect((await lab.json<Fetched>(host, ...advised)).point.warnings.join()).toContain('was not read');
});

variant('with the log, a later snapshot is cut only for keys, or by the command in the refusal', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  await using keys = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(keys.path, ['h1']);
  const identity = await generateX25519Identity();
  const keyFile = join(keys.path, 'backup.key');
  await writeFile(keyFile, identity);
  await using scene = await openHealthyScene({
    hosts: 1,
    configure: ({ mesh = {}, ...config }) => ({
      ...config,
      mesh: { listen: mesh['listen'], peers: [], tls: { caFile, ...certs['h1'] } },
    }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  for (const key of ['/2', '/3', '/4', '/5']) await lab.ctl(host, 'put', key, 'value');
  await lab.ctl(host, 'compact', '3');
  const later = await save(scene, host);
  const fetch = ['snapshot', 'fetch', '--revision'];
  const cut = { revision: 4, warnings: [expect.stringContaining('alarms are those of revision 5')] };
  expect((await lab.json<Fetched>(host, ...fetch, '4')).point).toMatchObject(cut);

  await lab.ctl(host, 'del', '/4');
  await lab.ctl(host, 'compact', '6');
  await lab.stopAgent(host, 'SIGKILL');
  const offsite = {
    directory: { path: join(store.path, 'copies') },
    encryptTo: [await identityToRecipient(identity)],
  };
  const config = parse(await readFile(host.configFile, 'utf8')) as object;
  await writeFile(host.configFile, stringify({ ...config, snapshots: { log: {}, offsite } }));
  await lab.startAgent(host);
  const expectAdviceToCut = async (...command: string[]): Promise<void> => {
    const { code, message } = await refused(scene, host, ...command);
    expect(code).toBe('POINT_UNAVAILABLE');
    expect(message).toContain(`${later.id} --revision 4`);
    const advised = advisedIn(message).map((word) => (word === 'PATH' ? keyFile : word));
    expect((await lab.json<Fetched | Plan>(host, ...advised)).point).toMatchObject(cut);
  };
  await expectAdviceToCut('restore', 'plan', '--discard-current', '--revision', '4');
  await expectAdviceToCut(...fetch, '4');
  expect((await refused(scene, host, ...fetch, '2')).message).toContain('They begin with revision 5');
  expect((await lab.json<Fetched>(host, ...fetch, '5')).manifest.id).toBe(later.id);
  const restoreKeys = ['snapshot', 'restore-keys', '--prefix', '/4', '--revision', '4', '--yes'];
  expect(await lab.cli(host, '--config', host.configFile, ...restoreKeys)).toMatchObject({ exitCode: 0 });
  expect(await lab.ctl(host, 'get', '/4')).toContain('value');

  await expect
    .poll(() => lab.cli(host, 'snapshot', 'push', later.id), PATIENT)
    .toMatchObject({ exitCode: 0 });
  for (const key of [[], ['--identity-file', keyFile]]) {
    await lab.ask(host, 'snapshot.delete', { id: later.id, force: true });
    await expectAdviceToCut(...fetch, '4', ...key);
  }
});

test('entries without a write cause no replay, but a new user does', async () => {
  await using scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { log: {} } }) });
  const { lab } = scene;
  const host = lab.host(0);
  await write(scene, host, '/a/');
  const { revision } = await save(scene, host);
  const newest = async () =>
    (await lab.json<Plan>(host, 'restore', 'plan', '--at', 'now', '--discard-current')).point;

  await lab.ctl(host, 'alarm', 'list');
  expect(await newest()).toMatchObject({ revision, madeFrom: expect.stringMatching(/alone$/) as string });

  await lab.ctl(host, 'user', 'add', 'reader', '--no-password');
  expect(await newest()).toMatchObject({
    revision,
    madeFrom: expect.stringContaining('and the log') as string,
  });
});
