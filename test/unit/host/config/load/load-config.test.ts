import { chmod, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../../src/base/errors/agent-error.ts';
import { loadConfig, parseConfig } from '../../../../../src/host/config/load/load-config.ts';
import { createIdentity } from '../../../../../src/host/identity/create-identity.ts';
import { identityFiles, readIdentity } from '../../../../../src/host/identity/own-identity.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const SMALLEST = `
agent: {name: host1}
etcd:
  memberName: m1
  endpoint: http://127.0.0.1:2379
  peerUrls: ['http://10.0.0.1:2380']
  dataDir: /var/lib/etcd/
supervisor: {kind: systemd}
`;

test('completes a minimal file with defaults', () => {
  const config = parseConfig(SMALLEST, 'c.yaml');
  expect(config.etcd.dataDir).toBe('/var/lib/etcd');
  expect(config.snapshots.directory).toBe('/var/lib/etcd-lifeboat/snapshots');
  expect(config.mesh.listen).toEqual({ host: '127.0.0.1', port: 7400 });
  expect(config.supervisor).toEqual({
    kind: 'systemd',
    unit: 'etcd.service',
    stopTimeoutSeconds: 90,
    startTimeoutSeconds: 30,
  });
});

test('default paths are below the state directory', () => {
  const text = SMALLEST.replace('name: host1', 'name: host1, stateDir: /srv/boat').replace(
    '{kind: systemd}',
    '{kind: process, command: [/usr/bin/etcd]}',
  );
  const config = parseConfig(text, 'c.yaml');
  expect(config.snapshots.directory).toBe('/srv/boat/snapshots');
  expect(config.supervisor).toMatchObject({ logFile: '/srv/boat/etcd.log', onAgentStop: 'stop' });
});

test('a section without keys has its defaults', () => {
  expect(parseConfig(`${SMALLEST}restore:\n  # tool: /x\nmesh:\n`, 'c.yaml').restore.gateTimeoutSeconds).toBe(
    180,
  );
});

test('reports all problems at once, each with line and column', () => {
  const text = [
    'agent:',
    '  name: Host_1',
    '  colour: blue',
    'etcd:',
    '  memberName: 5',
    '  endpoint: https://127.0.0.1:2379/v3',
    '  peerUrls: []',
    '  dataDir: var/lib/etcd',
    'supervisor:',
    '  kind: docker',
    'mesh:',
    '  heartbeatSeconds: 0',
    '  peers:',
    '    - name: host2',
    'snapshots:',
    '  keep: many',
    '  schedule:',
    '    cron: "61 * * * *"',
    '    timeZone: Mars/Olympus',
    'extra: 1',
  ].join('\n');
  expect(problemsOf(text)).toMatchInlineSnapshot(`
    [
      "c.yaml:2:9 agent.name: must be a host name of lower-case letters, digits, hyphens and dots",
      "c.yaml:3:3 agent.colour: unknown key",
      "c.yaml:5:15 etcd.memberName: must be text. Put numbers and dates in quotes",
      "c.yaml:6:13 etcd.endpoint: must be http://host:port, https://host:port, unix:///path or unixs:///path",
      "c.yaml:7:13 etcd.peerUrls: must contain at least one URL",
      "c.yaml:8:12 etcd.dataDir: must be an absolute path",
      "c.yaml:10:9 supervisor.kind: must be systemd or process or command or static-pod or container or none",
      "c.yaml:12:21 mesh.heartbeatSeconds: must be at least 1 (found 0)",
      "c.yaml:14:7 mesh.peers.0.url: is missing",
      "c.yaml:16:9 snapshots.keep: must be a whole number",
      "c.yaml:18:11 snapshots.schedule.cron: field 1 (minute) must be * or a number from 0 to 59. Ranges (1-5), lists (1,3) and steps (*/15) are also valid",
      "c.yaml:19:15 snapshots.schedule.timeZone: must be an IANA time zone, for example UTC or Europe/Berlin",
      "c.yaml:20:1 extra: unknown key",
    ]
  `);
});

test.each([
  ['', { last: 24 }],
  ['keep: 7', { last: 7 }],
  ['keep: {last: 2, daily: 7, within: 36h}', { last: 2, daily: 7, within: '36h' }],
])('reads the rules for old snapshots from "%s"', (line, keep) => {
  expect(parseConfig(`${SMALLEST}snapshots:\n  ${line}\n`, 'c.yaml').snapshots.keep).toEqual(keep);
});

test.each([
  ['0', 'keep: must be at least 1 (found 0)'],
  ['[7]', 'keep: must be a whole number'],
  ['{}', 'keep: must have at least one rule, for example `last: 24`'],
  ['{yearly: 1}', 'keep.yearly: unknown key'],
  ['{last: many}', 'keep.last: must be a whole number'],
  ['{daily: 0}', 'keep.daily: must be at least 1 (found 0)'],
  ['{within: 7}', 'keep.within: must be text. Put numbers and dates in quotes'],
  ['{within: 2 weeks}', 'keep.within: must be hours or days, for example 36h or 7d'],
])('explains what is wrong with `keep: %s`', (keep, problem) => {
  const problems = problemsOf(`${SMALLEST}snapshots:\n  keep: ${keep}\n`);
  expect(problems.map((line) => line.replace(/^c\.yaml:\d+:\d+ snapshots\./, ''))).toEqual([problem]);
});

test('calls an empty file empty', () => {
  expect(problemsOf('')).toEqual([
    'c.yaml:1:1 the file is empty. It needs the sections agent, etcd and supervisor',
  ]);
});

test.each([
  ['a secret as a value', SMALLEST.replace('{name: host1}', '{name: S3cretPassword}')],
  ['a secret of digits', SMALLEST.replace('m1', '90817263540')],
  ['a secret as a key', `${SMALLEST}S3cretPassword9: {}\n`],
  ['a secret behind a tab', `agent:\n\tname: S3cretPassword\n`],
  ['a secret with a quote missing', `agent: {name: "S3cretPassword}\n`],
  ['a secret as an alias', `agent: {name: *S3cretPassword}\n`],
  ['a secret as a tag', `agent: {name: !S3cretPassword x}\n`],
  ['a secret after the document', `a: b\n"S3cretPassword"\n`],
  ['a secret as an enum', SMALLEST.replace('kind: systemd', 'kind: S3cretPassword')],
])('rejects %s and does not show it', (_, text) => {
  const message = problemsOf(text).join('\n');
  expect(message).not.toMatch(/S3cret|90817263540/);
  expect(message).toMatch(/^c\.yaml:\d+:\d+ /);
});

test.each([
  ['a duplicate key', 'agent: {}\nagent: {}\n', 'c.yaml:2:1 duplicate key'],
  ['a tab', 'agent:\n\tname: x\n', 'c.yaml:2:1 the line is indented with a tab. YAML allows only spaces'],
  [
    'an unquoted cron expression',
    'snapshots:\n  schedule:\n    cron: */15 * * * *\n',
    'c.yaml:3:16 unexpected text. Put values that start with * or another special character in quotes',
  ],
  ['two documents', 'agent: {}\n---\netcd: {}\n', 'c.yaml:2:1 the file must contain only one YAML document'],
])('reports %s with its line', (_, text, expected) => {
  expect(problemsOf(text).join('\n')).toContain(expected);
});

test('rejects nested aliases before they fill the memory', () => {
  const levels = Array.from({ length: 12 }, (_, level) => {
    const item = level === 0 ? 'x' : `*l${level - 1}`;
    return `l${level}: &l${level} [${Array.from({ length: 9 }, () => item).join(', ')}]`;
  });
  expect(problemsOf(levels.join('\n'))).toEqual(['c.yaml:1:1 the YAML aliases expand to too many values']);
});

test('rejects a path that is missing, a directory, too large or not text', async () => {
  await using directory = await temporaryDirectory();
  const large = join(directory.path, 'large.yaml');
  await writeFile(large, '#'.repeat(300 * 1024));
  const binary = join(directory.path, 'binary.yaml');
  await writeFile(binary, Buffer.from([0xff, 0xfe, 0x00]));
  for (const path of [join(directory.path, 'absent.yaml'), directory.path, large, binary]) {
    await expect(loadConfig(path)).rejects.toMatchObject({ code: 'FILE_UNREADABLE', details: { path } });
  }
});

test('loads a file', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'c.yaml');
  await writeFile(path, SMALLEST);
  await chmod(path, 0o400);
  expect((await loadConfig(path)).agent.name).toBe('host1');
});

test('a configuration without peers uses the key of the host and the agents that it knows', async () => {
  await using directory = await temporaryDirectory();
  const [path, stateDir] = [join(directory.path, 'c.yaml'), directory.path];
  const listen = 'mesh: {listen: "0.0.0.0:7400"}';
  const text = SMALLEST.replace('name: host1', `name: host1, stateDir: ${stateDir}`) + listen;
  await writeFile(path, text);
  await expect(loadConfig(path)).rejects.toThrow('mesh.listen: must be a loopback address');

  await createIdentity({ stateDir, name: 'host1', url: 'wss://10.0.0.1:7400' });
  const { mesh } = await loadConfig(path);
  expect(mesh).toMatchObject({ peers: [], tls: { ...identityFiles(stateDir), isPinned: true } });
  const certificate = await readFile(identityFiles(stateDir).certFile, 'utf8');
  const [own] = (await readIdentity(stateDir))?.agents ?? [];
  // The certificate of another host must have its name, so this list is damaged.
  await writeFile(identityFiles(stateDir).caFile, `agent host2 wss://10.0.0.2:7400 1\n${certificate}`);
  await expect(loadConfig(path)).rejects.toMatchObject({ code: 'STATE_DAMAGED' });
  expect(own).toMatchObject({ name: 'host1', version: 1 });
});

test('compares the --config-file of etcd if the command contains that flag', async () => {
  await using directory = await temporaryDirectory();
  const [path, etcdFile] = [join(directory.path, 'c.yaml'), join(directory.path, 'etcd.yaml')];
  const { etcd, ...others } = parseConfig(SMALLEST, 'c.yaml');
  const supervisor = { kind: 'process', command: ['/usr/bin/etcd', '--config-file', etcdFile] };
  await writeFile(path, JSON.stringify({ agent: others.agent, etcd, supervisor }));
  expect((await loadConfig(path)).supervisor.kind).toBe('process');

  await writeFile(etcdFile, `name: ${etcd.memberName}\ndata-dir: /elsewhere\n`);
  await expect(loadConfig(path)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    message: expect.stringMatching(
      /data-dir in the --config-file must have[^]*peer-urls is missing in the/,
    ) as string,
  });
});

function problemsOf(text: string): readonly string[] {
  try {
    parseConfig(text, 'c.yaml');
  } catch (error) {
    if (!(error instanceof AgentError) || error.code !== 'CONFIG_INVALID') throw error;
    return error.message.split('\n');
  }
  return [];
}
