import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { FUTURE_IDENTITY } from '../../../../src/cli/host/config-init.ts';
import { Session, type Surroundings } from '../../../../src/cli/session.ts';
import type { ChosenConfig } from '../../../../src/cli/setup/choose-config.ts';
import { applyOffsiteOptions } from '../../../../src/cli/setup/offsite-options.ts';
import {
  setupPlanText,
  setupQuestion,
  type PlannedSetup,
} from '../../../../src/cli/setup/setup-plan-text.ts';
import { resultText, type SetupResult } from '../../../../src/cli/setup/setup-text.ts';
import { printableLines } from '../../../../src/cli/terminal/printable.ts';
import { draftText } from '../../../../src/host/config/draft/draft-text.ts';
import { parseConfig } from '../../../../src/host/config/load/load-config.ts';
import { draftConfig } from '../../../../src/host/discovery/draft-config/draft-config.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import type { FileChange } from '../../../../src/host/install/compare-file.ts';
import type { SetupPlan } from '../../../../src/host/install/plan-setup.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const directory = await temporaryDirectory();
afterAll(() => directory[Symbol.asyncDispose]());
const { caFile } = await makeCertificates(directory.path, ['s3']);
const [, CA_LINE = ''] = (await readFile(caFile, 'utf8')).split('\n');
await writeFile(join(directory.path, 's3'), 'aws_access_key_id = id\naws_secret_access_key = very-secret\n');
const surroundings = { workingDirectory: directory.path, terminal: { stderr: process.stderr } };
const session = new Session({ output: 'text' }, surroundings as unknown as Surroundings);

const [COLUMNS, ROWS] = [80, 24];
const CONFIG = '/etc/etcd-lifeboat/config.yaml';
const MEMBERS = ['etcd1', 'etcd2', 'etcd3'];
const BUCKET = {
  offsite: 's3://etcd-backups/prod',
  s3Endpoint: 'https://s3.example.org',
  s3Ca: caFile,
  s3Credentials: 's3',
  encryptTo: [
    'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p',
    'age1lggyhqrw2nlhcxprm67z43rta597azn8gknawjehu9d9dl0jq3yqqvfafg',
  ],
};
const TOKEN_PROMPT = ['│', '◇  Paste the token:', `│  ${'▪'.repeat(66)}`];

/** The first configuration of one of three members with TLS, in Debian's unit. */
function newConfig(name: string): ChosenConfig {
  const url = (member: string): string => `https://${member}.example.org:2380`;
  const argv = [
    ...['/usr/bin/etcd', '--name', name, '--data-dir', '/var/lib/etcd/default'],
    ...['--initial-advertise-peer-urls', url(name), '--listen-client-urls', 'https://0.0.0.0:2379'],
    `--initial-cluster=${MEMBERS.map((member) => `${member}=${url(member)}`).join(',')}`,
    ...['--client-cert-auth', '--trusted-ca-file', '/etc/etcd/ca.pem'],
    ...['--cert-file', '/etc/etcd/server.pem', '--key-file', '/etc/etcd/server-key.pem'],
  ];
  const launch = { argv, environment: {}, workingDirectory: '/' };
  const running = { pid: 7, unit: 'etcd.service', program: '/usr/bin/etcd', owner: 'etcd:etcd' };
  const draft = draftConfig(
    {
      ...running,
      contained: false,
      launch,
      configFile: undefined,
      settings: settingsOf(launch),
      found: [],
      unknown: [],
    },
    {
      members: undefined,
      hostName: name,
      disk: { databaseBytes: 1 << 20, freeBytes: 50 * 1024 ** 3, isSharedWithEtcd: true },
      certificate: {
        dnsNames: [],
        isForClients: true,
        isSelfSigned: false,
        isSignedByClientCa: true,
        covers: () => true,
      },
    },
  );
  const newText = draftText(draft);
  return {
    path: CONFIG,
    config: parseConfig(newText, CONFIG, { identity: FUTURE_IDENTITY }),
    newText,
    remarks: draft.open.map(({ key, why }) => `${key}: ${why}`),
    found: { otherMembers: MEMBERS.filter((member) => member !== name), whyNoTestRestore: undefined },
    extraFiles: [],
    missingSecrets: [],
  };
}

function setupOf(
  chosen: ChosenConfig,
  presentTexts: Record<string, string> = {},
  more: Partial<SetupPlan> = {},
): PlannedSetup {
  const account = { user: 'etcd', uid: 110, gid: 110 };
  const written = [...chosen.extraFiles, { path: CONFIG, text: chosen.newText ?? '', isSecret: false }];
  const files = written.map(({ path, text, isSecret }) => {
    const change: FileChange = path in presentTexts ? 'changed' : 'new';
    return { path, mode: 0o640, content: { text }, change, isSecret };
  });
  const agent = { account, etcdAccount: account, changesUser: false, agentUnit: 'lifeboat.service' };
  const plan = { ...agent, files, missingDirectories: [], unreadable: [], ...more };
  return { plan, chosen, presentTexts: new Map(Object.entries(presentTexts)), isJoin: false };
}

/** `init --offsite` on a host that has its configuration. */
async function addingBucket(otherTexts: Record<string, string> = {}): Promise<PlannedSetup> {
  const { found: _, ...present } = newConfig('etcd1');
  const chosen = await applyOffsiteOptions(session, { ...present, remarks: [] }, BUCKET);
  return setupOf(chosen, { [CONFIG]: present.newText ?? '', ...otherTexts });
}

function onTerminal(lines: readonly string[]): string {
  return printableLines(lines, { isTTY: true, columns: COLUMNS });
}

function screenOf(setup: PlannedSetup): string {
  const question = ['│', `◆  ${setupQuestion(setup.chosen)}`, '│  ○ Yes / ● No', '└'];
  return onTerminal([...(setup.isJoin ? TOKEN_PROMPT : []), ...setupPlanText(setup, false), ...question]);
}

/** The terminal continues a line that is too long in the next row. */
function rowsOf(screen: string): number {
  const lines = screen.trimEnd().split('\n');
  return lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(line.length / COLUMNS)), 0);
}

test.each([
  ['init', () => Promise.resolve(setupOf(newConfig('etcd1')))],
  ['init-offsite', () => addingBucket()],
  ['join', () => Promise.resolve({ ...setupOf(newConfig('etcd2')), isJoin: true })],
])('%s fits one screen up to its question', async (name, prepare) => {
  const screen = screenOf(await prepare());
  await expect(screen).toMatchFileSnapshot(`../../../screens/${name}.txt`);
  expect(rowsOf(screen)).toBeLessThanOrEqual(ROWS);
});

test('a first init with a bucket names the store, and fits one screen', async () => {
  const screen = screenOf(setupOf(await applyOffsiteOptions(session, newConfig('etcd1'), BUCKET)));
  expect(screen).toContain('to https://s3.example.org/etcd-backups/prod');
  expect(rowsOf(screen)).toBeLessThanOrEqual(ROWS);
});

test('the whole text has each line of each file, but no credentials', async () => {
  const setup = await addingBucket();
  const whole = onTerminal(setupPlanText(setup, true));
  for (const line of [CA_LINE, ...(setup.chosen.newText ?? '').split('\n')]) expect(whole).toContain(line);
  expect(whole).not.toContain('very-secret');
});

test('a replaced CA and replaced credentials are named, without their old or new content', async () => {
  const [ca, credentials] = ['/etc/etcd-lifeboat/s3-ca.pem', '/etc/etcd-lifeboat/s3-credentials'];
  const screen = screenOf(await addingBucket({ [ca]: 'old-secret', [credentials]: 'old-secret' }));
  expect(screen).toMatch(new RegExp(`^will replace +${ca}\\n +${credentials}`, 'm'));
  expect(screen).not.toMatch(/(old|very)-secret/);
  expect(screen).not.toContain(CA_LINE);
});

test('no warning and no change is left out to fit', async () => {
  const plain = { offsite: '/mnt/backups', encryptTo: ['none'] };
  const remarks = Array.from({ length: 30 }, (_, index) => `remark ${index}.`);
  const found = { otherMembers: [], whyNoTestRestore: 'the disk has no space' };
  const chosen = await applyOffsiteOptions(session, { ...newConfig('etcd1'), remarks, found }, plain);
  const more = {
    missingDirectories: ['/data'],
    unreadable: ['/etc/key.pem'],
    otherUnit: '/lib/lifeboat.service',
  };
  const screen = screenOf(setupOf(chosen, {}, more));
  for (const text of [
    ...remarks,
    'not encrypted',
    'none: the disk has no space',
    '/data/, for the user etcd',
    '/etc/key.pem: the user etcd may read it',
    '/lib/lifeboat.service exists and stays',
  ])
    expect(screen).toContain(text);
});

function resultWith(changes: Partial<SetupResult>, { config } = newConfig('etcd1')): string {
  const result: SetupResult = {
    agent: 'restarted',
    snapshot: { state: 'etcd-stopped' },
    recoveryFile: { path: '/etc/etcd-lifeboat/recovery-etcd1.yaml', isNew: false },
    missingSecrets: [],
    silentPeers: [],
    otherAgents: [],
    joins: [],
    offsiteNeededOn: [],
    lacksHeartbeat: false,
    next: ['lifeboat doctor --all'],
    ...changes,
  };
  return printableLines(resultText(result, config, 'lifeboat'));
}

test('after init --offsite, each peer gets its own invitation, or the same options without tokens', () => {
  const offsiteNeededOn = ['etcd2', 'etcd3'];
  expect(resultWith({ offsiteNeededOn })).toContain('\n  lifeboat invite etcd2\n  lifeboat invite etcd3\n');
  const chosen = newConfig('etcd1');
  const { tls: _, ...mesh } = chosen.config.mesh;
  const withoutTokens = resultWith({ offsiteNeededOn }, { ...chosen, config: { ...chosen.config, mesh } });
  expect(withoutTokens).toContain('Run `lifeboat init` with the same off-site options');
  expect(withoutTokens).not.toContain('invite');
});

test('the result says that the heartbeat is off, and what a repeated join has changed', () => {
  expect(resultWith({})).not.toMatch(/heartbeat|off-site/);
  expect(resultWith({ lacksHeartbeat: true })).toContain('The heartbeat is off');
  const offsite = { written: [CONFIG], diff: ['+   offsite:'], remarks: [] };
  expect(resultWith({ offsite })).toContain(`wrote ${CONFIG}.\n  +   offsite:\n`);
});
