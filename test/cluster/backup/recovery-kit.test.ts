import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { DoctorCheck } from '../../../src/formats/status/doctor-report.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../src/host/identity/own-identity.ts';
import { formerAgentsIn, recoveryText } from '../../../src/host/identity/recovery-file.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import { makeRecipients } from '../../support/age-recipients.ts';
import { makeCertificates } from '../../support/certificates.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { lifeboat } from '../../support/lifeboat-command.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  contentsOf,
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

const noServer = whyNoS3Server();

test.skipIf(noServer !== undefined)(
  `the kit of the first host opens the copy of a later one, and fills a staging cluster that writes nothing${noServer === undefined ? '' : ` (${noServer})`}`,
  async () => {
    await using directory = await temporaryDirectory();
    const at = (name: string): string => join(directory.path, name);
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server(certs['s3']);
    const { recipients, identities } = await makeRecipients();
    await writeFile(at('backup.key'), identities.classic);
    await writeFile(at('other.key'), identities.hybrid);
    const offsite = { s3: { ...server.settings, caFile }, encryptTo: [recipients.classic] };
    const check = (kit: string, key = 'backup.key') =>
      lifeboat([
        'kit',
        'check',
        at(kit),
        '--identity-file',
        at(key),
        '--s3-credentials',
        server.settings.credentialsFile,
      ]);

    await using production = await openUnjoined(3, offsite);
    const { lab } = production;
    const [h1, h2, h3] = threeOf(production);
    await createIdentity(identityOf(h1));
    const [config = '', agents = '', ca] = await Promise.all(
      [h1.configFile, identityFiles(identityOf(h1).stateDir).caFile, caFile].map((file) =>
        readFile(file, 'utf8'),
      ),
    );
    const kit = recoveryText('h1', config, agents, { ca });
    await writeFile(at('kit.yaml'), `\ufeff${kit.replaceAll('\n', '\r\n')}`);
    process.kill(lab.agentPid(h1), 'SIGHUP');
    await joinThrough(production, h1, h2);
    await expect.poll(() => endorsementsIn(server.bucketDirectory), PATIENT).toContain('h1: h1 h2');
    await lab.stopAgent(h1, 'SIGTERM');
    await joinThrough(production, h2, h3);
    await expect
      .poll(() => endorsementsIn(server.bucketDirectory), PATIENT)
      .toEqual(expect.arrayContaining(['h2: h1 h2 h3', 'h3: h1 h2 h3']));
    await expect.poll(() => lab.ctl(h3, 'put', 'first', 'write').catch(String), PATIENT).toContain('OK');
    await putKeys(h3, 100);
    const held = await contentsOf(production, h3);
    const { id } = await save(production, h3);
    await lab.json(h3, 'snapshot', 'push');
    for (const host of [h2, h3]) await lab.stopAgent(host, 'SIGTERM');
    const stored = await filesIn(server.bucketDirectory);

    expect(await check('kit.yaml')).toMatchObject({
      exitCode: 0,
      stdout: expect.stringContaining(`${id}, stored by h3`) as string,
    });
    expect((await check('kit.yaml', 'other.key')).stderr).toMatch(
      /IDENTITY_REJECTED: the kit reaches .* cannot open/,
    );
    await mkdir(at('stranger'));
    await createIdentity({ stateDir: at('stranger'), name: 'h1', url: 'wss://h1:7400' });
    const stranger = await readFile(identityFiles(at('stranger')).caFile, 'utf8');
    await writeFile(at('stranger.yaml'), recoveryText('h1', config, stranger, { ca }));
    expect(await check('stranger.yaml')).toMatchObject({
      exitCode: 3,
      stderr: expect.stringContaining('COPY_UNSIGNED') as string,
    });

    await using staging = await openUnjoined(1, undefined);
    await expectRestoreFromKit(staging, { kit, offsite, identityFile: at('backup.key') });
    expect(await contentsOf(staging, staging.lab.host(0))).toEqual(held);
    await expectOnlyReads(staging, offsite);
    expect(await filesIn(server.bucketDirectory)).toEqual(stored);

    await lab.startAgent(h2);
    await lab.ask(h2, 'mesh.distrust', {
      name: 'h3',
      after: '2020-01-01T00:00:00.000Z',
      formerKeys: false,
      requestedBy: 'test',
    });
    await expect
      .poll(async () => (await check('kit.yaml')).stderr, PATIENT)
      .toContain('an operator distrusts what h3 stored');
  },
);

/** No host names its peers. */
async function openUnjoined(hosts: number, offsite: object | undefined): Promise<Scene> {
  return await openHealthyScene({
    hosts,
    configure: ({ mesh = {}, ...config }) => ({
      ...config,
      mesh: { listen: mesh['listen'] },
      // A host with a copy from its peer can store it before that peer does.
      snapshots: { offsite, copies: 0 },
    }),
  });
}

async function joinThrough({ lab }: Scene, host: LabHost, newHost: LabHost): Promise<void> {
  const invite = () => lab.ask(host, 'mesh.invite', { replaceKey: false, requestedBy: 'test' });
  const { stateDir, ...self } = identityOf(newHost);
  const { signal } = new AbortController();
  // The inviter can still reload.
  const tryJoin = async (): Promise<string> => {
    const { address, token } = await invite();
    await joinCluster({ address, token, self, stateDir, signal });
    return 'joined';
  };
  await expect.poll(() => tryJoin().catch(String), PATIENT).toBe('joined');
  process.kill(lab.agentPid(newHost), 'SIGHUP');
}

/** Does what `init --recover` does, and then follows the printed commands. */
async function expectRestoreFromKit(
  scene: Scene,
  {
    kit,
    offsite,
    identityFile,
  }: { readonly kit: string; readonly offsite: { readonly s3: object }; readonly identityFile: string },
): Promise<void> {
  const { lab } = scene;
  const host = lab.host(0);
  await createIdentity({ ...identityOf(host), formerAgents: formerAgentsIn(kit) ?? '' });
  await restartWith(scene, { ...offsite, s3: { ...offsite.s3, credentialsFile: '/absent' } });
  expect(await offsiteCheck(scene)).toMatchObject({
    status: 'fail',
    found: expect.stringContaining('/absent does not exist') as string,
  });
  await restartWith(scene, offsite);
  const { next } = await lab.json<{ next: string[] }>(
    host,
    'snapshot',
    'fetch',
    '--identity-file',
    identityFile,
  );
  const flags = next.join().split(' restore plan ')[1]?.split(' ') ?? [];
  const { view } = await run(scene, host, await plan(scene, host, ...flags));
  expect(view).toMatchObject({ phase: 'finished' });
  expect(view.next[0]).toMatch(/^lifeboat snapshot take-over-store /);
  expect(await offsiteCheck(scene)).toMatchObject({ status: 'warn' });
}

async function expectOnlyReads(scene: Scene, offsite: object): Promise<void> {
  const host = scene.lab.host(0);
  await restartWith(scene, { ...offsite, readOnly: true });
  await save(scene, host);
  expect(await offsiteCheck(scene)).toMatchObject({ status: 'ok' });
  const { problems = [], offsite: sentence } = await scene.lab.ask(host, 'cluster.status', {});
  expect({ problems, sentence }).toEqual({
    problems: [],
    sentence: expect.stringContaining('all data would be lost') as string,
  });
  for (const command of ['push', 'take-over-store'])
    expect(await refused(scene, host, 'snapshot', command)).toMatchObject({ code: 'REMOTE_READ_ONLY' });
}

async function restartWith({ lab }: Scene, offsite: object): Promise<void> {
  const host = lab.host(0);
  const config = parse(await readFile(host.configFile, 'utf8')) as object;
  await writeFile(host.configFile, stringify({ ...config, snapshots: { offsite } }));
  await lab.stopAgent(host, 'SIGKILL');
  await lab.startAgent(host);
}

async function offsiteCheck({ lab }: Scene): Promise<DoctorCheck | undefined> {
  const { hosts } = await lab.ask(lab.host(0), 'doctor', { all: true });
  return hosts[0]?.checks.find(({ id }) => id === 'snapshots.offsite');
}

/** Returns `AUTHOR: AGENTS` for each endorsement. */
async function endorsementsIn(bucket: string): Promise<string[]> {
  const names = await readdir(join(bucket, 'signers'), { recursive: true }).catch(() => []);
  const texts = names
    .filter((name) => name.endsWith('.json'))
    .map((name) => readFile(join(bucket, 'signers', name), 'utf8'));
  return (await Promise.all(texts)).map((text) => {
    const { by, agents } = JSON.parse(text) as { by: string; agents: string };
    return `${by}: ${agents.match(/(?<=^agent )\S+/gm)?.join(' ') ?? ''}`;
  });
}

/** With the time of the last change, which also shows a file that was made and removed in a directory. */
async function filesIn(bucket: string): Promise<string[]> {
  const { stdout } = await execa('find', [bucket, '-printf', '%P %s %T@\\n'], { lines: true });
  return stdout.sort();
}
