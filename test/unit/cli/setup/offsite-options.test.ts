import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { FUTURE_IDENTITY } from '../../../../src/cli/host/config-init.ts';
import { Session, type Surroundings } from '../../../../src/cli/session.ts';
import {
  chooseConfig,
  type ChosenConfig,
  type ConfigOptions,
} from '../../../../src/cli/setup/choose-config.ts';
import { readBucketCredentials, takeOffsiteSettings } from '../../../../src/cli/setup/offsite-settings.ts';
import { parseConfig } from '../../../../src/host/config/load/load-config.ts';
import { readPortableOffsite } from '../../../../src/host/config/offsite/portable-offsite.ts';
import { createIdentity } from '../../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../../src/host/identity/own-identity.ts';
import { recoveryText } from '../../../../src/host/identity/recovery-file.ts';
import { makeRecipients } from '../../../support/age-recipients.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const directory = await temporaryDirectory();
afterAll(() => directory[Symbol.asyncDispose]());
const at = (name: string): string => join(directory.path, name);
const { recipients, identities } = await makeRecipients();
const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
const CA = await readFile(caFile, 'utf8');
const CREDENTIALS = '[default]\naws_access_key_id = id\naws_secret_access_key = very-secret\n';
await writeFile(at('credentials'), CREDENTIALS);
await createIdentity({ stateDir: directory.path, name: 'old1', url: 'wss://old1:7400' });
const AGENTS = await readFile(identityFiles(directory.path).caFile, 'utf8');

const PLAIN = `# My host
agent:
  name: new1 # as in DNS
  stateDir: ${at('state')}

etcd:
  memberName: new1
  peerUrls: ['http://new1:2380']
  dataDir: /var/lib/etcd
  endpoint: http://127.0.0.1:2379

supervisor:
  kind: systemd
  unit: etcd.service
`;
const BUCKET = {
  offsite: 's3://backups/etcd/prod/',
  encryptTo: [recipients.classic],
  s3Endpoint: 'https://s3.example.org',
  s3Ca: caFile,
  s3Credentials: 'credentials',
};
const SECTION = {
  s3: { bucket: 'backups', caFile: '/etc/cron.d/ca', credentialsFile: '/etc/sudoers.d/key' },
  encryptTo: recipients.classic,
  keep: { last: 3 },
};
const OLD = `${PLAIN.replaceAll('new1', 'old1')}snapshots:\n  offsite: ${JSON.stringify(SECTION)}\n`;
const SIGNERS = { names: [], distrusted: [{ name: 'old3', after: '2026-11-23T15:00:00.000Z', serial: 1 }] };
const KIT = recoveryText('old1', OLD, AGENTS, { signers: SIGNERS, ca: CA + CA });

const surroundings = { workingDirectory: directory.path, terminal: { stderr: process.stderr } };
const session = new Session(
  { config: at('config.yaml'), output: 'text' },
  surroundings as unknown as Surroundings,
);

async function choose(text: string, options: ConfigOptions = {}): Promise<ChosenConfig> {
  await writeFile(at('config.yaml'), text);
  return await chooseConfig(session, options, new AbortController().signal);
}

async function recover(kit: string | Buffer, options: ConfigOptions = {}): Promise<ChosenConfig> {
  await writeFile(at('kit.yaml'), kit);
  return await choose(PLAIN, { recover: 'kit.yaml', ...options });
}

test.each(['', '\nsnapshots:\n', '\n# Often\nsnapshots:\n  keep: {last: 5} # enough\n'])(
  'the options add the section to a configuration that ends with %j, and its comments stay',
  async (end) => {
    const { newText = '', config, extraFiles, missingSecrets } = await choose(PLAIN + end, BUCKET);
    expect(newText.startsWith(PLAIN + end)).toBe(true);
    expect(config).toEqual(parseConfig(newText, 'config.yaml', { identity: FUTURE_IDENTITY }));
    expect(config.snapshots.offsite?.s3).toEqual({
      bucket: 'backups',
      prefix: 'etcd/prod',
      endpoint: 'https://s3.example.org',
      pathStyle: true,
      caFile: at('s3-ca.pem'),
      credentialsFile: at('s3-credentials'),
    });
    expect(extraFiles).toEqual([
      { path: at('s3-ca.pem'), text: CA, isSecret: false },
      { path: at('s3-credentials'), text: CREDENTIALS, isSecret: true },
    ]);
    expect(missingSecrets).toEqual([]);
  },
);

test('the same options change nothing after the operator added a key, and other ones are refused', async () => {
  const edited = `${(await choose(PLAIN, BUCKET)).newText ?? ''}    everyMinutes: 5\n`;
  expect((await choose(edited, BUCKET)).newText).toBeUndefined();
  await expect(choose(edited, { ...BUCKET, offsite: 's3://backups' })).rejects.toThrow(
    'has other off-site settings than the options: s3.prefix',
  );
  await expect(choose(edited, { offsite: '/mnt/copies', encryptTo: ['none'] })).rejects.toThrow('directory');
});

test.each<[ConfigOptions, string]>([
  [{ offsite: 's3://backups' }, '--offsite needs --encrypt-to'],
  [{ encryptTo: ['none'] }, '--encrypt-to needs --offsite'],
  [{ ...BUCKET, offsite: 's3://B' }, '--offsite: s3.bucket: must be the name of a bucket'],
  [{ offsite: 'backups', encryptTo: ['none'] }, 'must be s3://BUCKET/PREFIX, or an absolute path'],
  [{ ...BUCKET, encryptTo: [identities.classic] }, '--encrypt-to: is a secret key'],
  [{ ...BUCKET, encryptTo: [recipients.classic, recipients.hybrid] }, 'mixes post-quantum and classic'],
  [{ ...BUCKET, s3Endpoint: 's3.example.org' }, '--s3-endpoint: must be https://host'],
  [{ ...BUCKET, s3Ca: certs['s3']?.keyFile ?? '' }, 'contains no certificate'],
  [{ ...BUCKET, s3Credentials: caFile }, 'aws_access_key_id'],
  [{ s3Credentials: 'credentials' }, '--s3-credentials needs a bucket'],
  [{ ...BUCKET, recover: 'kit.yaml' }, 'either --offsite or --recover'],
  [{ readOnly: true }, '--read-only needs --recover'],
  [{ recover: 'config.yaml' }, 'has no `snapshots.offsite`'],
])('wrong options are refused: %# $1', async (options, message) => {
  await expect(choose(PLAIN, options)).rejects.toThrow(message);
});

test('the settings for another host have the certificates of the CA file, and not a key in it', async () => {
  await writeFile(at('with-key.pem'), CA + (await readFile(certs['s3']?.keyFile ?? '', 'utf8')));
  await writeFile(at('old.yaml'), OLD.replace('/etc/cron.d/ca', at('with-key.pem')));
  expect(await readPortableOffsite(at('old.yaml'))).toEqual({
    section: { ...SECTION, s3: { ...SECTION.s3, caFile: at('with-key.pem') } },
    ca: CA,
  });
});

test('a joining host takes the settings, chooses the paths itself, and names the missing credentials', async () => {
  const chosen = await choose(PLAIN, { isJoin: true });
  const taken = await takeOffsiteSettings(chosen, { section: SECTION, ca: CA }, undefined);
  expect(taken.newText).not.toContain('/etc/');
  expect(taken.extraFiles.map(({ path }) => path)).toEqual([at('s3-ca.pem')]);
  expect(taken.missingSecrets).toEqual([{ path: at('s3-credentials'), option: '--s3-credentials' }]);
  const credentials = await readBucketCredentials(session, 'credentials');
  const complete = await takeOffsiteSettings(chosen, { section: SECTION, ca: CA }, credentials);
  expect(complete.missingSecrets).toEqual([]);
});

test.each([
  [{ directory: { path: at('absent') }, encryptTo: 'none' }, 'which does not exist here'],
  [{ ...SECTION, later: true }, 'snapshots.offsite'],
])('settings that do not fit this host become a remark, and the host joins: %#', async (section, remark) => {
  const taken = await takeOffsiteSettings(await choose(PLAIN), { section }, undefined);
  expect(taken).toMatchObject({
    newText: undefined,
    extraFiles: [],
    remarks: [expect.stringContaining(remark)],
  });
});

test.each<[string, string | Buffer]>([
  ['as it was written', KIT],
  ['with CRLF and a byte order mark', `\ufeff${KIT.replaceAll('\n', '\r\n')}`],
  ['in UTF-16', Buffer.from(`\ufeff${KIT}`, 'utf16le')],
  ['with blanks at the ends of its lines', KIT.replaceAll('\n', ' \n')],
  ['with an empty line before it, and no line break at its end', `\n${KIT.trimEnd()}`],
])('a recovery file %s gives the store and the signers, and the host keeps its name', async (_, kit) => {
  const { config, recovered, extraFiles } = await recover(kit, { s3Credentials: 'credentials' });
  expect(config).toMatchObject({
    agent: { name: 'new1' },
    snapshots: { offsite: { s3: { bucket: 'backups', caFile: at('s3-ca.pem') }, keep: { last: 3 } } },
  });
  expect(recovered).toEqual({ agents: AGENTS, signers: SIGNERS });
  expect(extraFiles.map(({ text }) => text)).toEqual([CA + CA, CREDENTIALS]);
});

test('only --read-only makes a recovered host a reader', async () => {
  const { newText = '', config } = await recover(KIT, { readOnly: true });
  expect(config.snapshots.offsite?.readOnly).toBe(true);
  const fromStaging = await recover(recoveryText('new1', newText, AGENTS));
  expect(fromStaging.config.snapshots.offsite).not.toHaveProperty('readOnly');
});

test('a recovery file without the CA asks for it, and one without certificates is refused', async () => {
  const { missingSecrets } = await recover(recoveryText('old1', OLD, AGENTS));
  expect(missingSecrets.map(({ option }) => option)).toEqual(['--s3-ca', '--s3-credentials']);
  await expect(recover(OLD)).rejects.toThrow('cannot read the certificates of the agents');
  await expect(recover(`${OLD}mesh:\n  secretFile: /etc/secret\n`)).rejects.toThrow('set `mesh.secretFile`');
});

test('a recovery file that was copied to config.yaml gets its CA, and keeps its signers', async () => {
  const { newText = '', extraFiles } = await choose(KIT);
  expect(extraFiles).toMatchObject([{ path: at('s3-ca.pem'), text: CA + CA }]);
  expect((await recover(newText)).recovered).toEqual({ agents: AGENTS, signers: SIGNERS });
});
