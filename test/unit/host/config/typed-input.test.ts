import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig, parseConfig } from '../../../../src/host/config/load/load-config.ts';
import { parseEtcdConfigFile } from '../../../../src/host/config/of-etcd/etcd-config-file.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const RECIPIENT = 'age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p';
const ETCD = {
  memberName: 'm1',
  endpoint: 'http://127.0.0.1:2379',
  peerUrls: ['http://10.0.0.1:2380'],
  dataDir: '/data',
};

function textWith(sections: object): string {
  return JSON.stringify(
    { agent: { name: 'h1' }, etcd: ETCD, supervisor: { kind: 'systemd' }, ...sections },
    undefined,
    1,
  );
}

const etcd = (keys: object): object => ({ etcd: { ...ETCD, ...keys } });
const peers = (value: unknown): object => ({ mesh: { secretFile: '/secret', peers: value } });
const s3 = (keys: object, encryptTo: unknown = 'none'): object => ({
  snapshots: { offsite: { s3: { bucket: 'backups', ...keys }, encryptTo } },
});
const hook = (command: unknown): object => ({ restore: { preStop: { command } } });
const PEER = { name: 'h2', url: 'ws://127.0.0.1:7402' };

test.each([
  [etcd({ endpoint: 'http://127.0.0.1:2379/' }), {}],
  [etcd({ endpoint: 'unix:///run/etcd.sock/' }), etcd({ endpoint: 'unix:///run/etcd.sock' })],
  [etcd({ peerUrls: ['http://10.0.0.1:2380//'] }), {}],
  [etcd({ peerUrls: 'http://10.0.0.1:2380/' }), {}],
  [peers({ ...PEER, url: `${PEER.url}/` }), peers([PEER])],
  [s3({ bucket: 'backups/', prefix: 'a/b/' }), s3({ prefix: 'a/b' })],
  [s3({ endpoint: 'https://s3.example/' }), s3({ endpoint: 'https://s3.example' })],
  [s3({}, RECIPIENT), s3({}, [RECIPIENT])],
  [hook('/bin/drain'), hook(['/bin/drain'])],
])('%j means the same as its plain form', (typed, plain) => {
  expect(parseConfig(textWith(typed), 'c')).toEqual(parseConfig(textWith(plain), 'c'));
});

test('a slash in the flags of etcd is no difference from the configuration', () => {
  const command = ['/bin/etcd', '--initial-advertise-peer-urls=http://10.0.0.1:2380/'];
  const config = parseConfig(textWith({ supervisor: { kind: 'process', command } }), 'c');
  expect(config.etcd.peerUrls).toEqual(ETCD.peerUrls);
});

const PORT = 'must have a port from 1 to 65535';
const CONTROL = 'must not contain control characters, for example a line break or a tab';

test.each([
  [etcd({ endpoint: 'http://127.0.0.1:92379' }), `etcd.endpoint: ${PORT}`],
  [etcd({ endpoint: 'http://127.0.0.1:0/' }), `etcd.endpoint: ${PORT}`],
  [etcd({ peerUrls: 'http://[::1]:123800' }), `etcd.peerUrls: ${PORT}`],
  [peers([{ ...PEER, url: 'ws://127.0.0.1:65536' }]), `mesh.peers.0.url: ${PORT}`],
  [
    peers([{ ...PEER, url: 'ws://1.2.3.456:7400' }]),
    'mesh.peers.0.url: must have a valid host name or IP address',
  ],
  [peers({ ...PEER, port: 1 }), 'mesh.peers.port: unknown key'],
  [{ monitoring: { listen: '127.0.0.1:74010' } }, `monitoring.listen: ${PORT}`],
  [s3({ endpoint: 'https://s3.example:90000' }), `snapshots.offsite.s3.endpoint: ${PORT}`],
  [s3({ bucket: 's3://b' }), 'snapshots.offsite.s3.bucket: must be the name of a bucket, without `s3://`'],
  [s3({}, 'age1x'), expect.stringMatching(/^snapshots.offsite.encryptTo: is not a recipient/)],
  [{ snapshots: { s3: {} } }, 'snapshots.s3: unknown key'],
  [{ 'etcd.dataDir': '/data' }, 'etcd.dataDir: unknown key'],
  [etcd({ peerUrls: ['http://a:1', 'http://a:1/'] }), 'etcd.peerUrls: must not contain the same URL twice'],
  [etcd({ dataDir: null }), 'etcd.dataDir: has no value'],
  [etcd({ peerUrls: undefined }), 'etcd.peerUrls: is missing'],
  [
    etcd({ auth: { user: [], passwordFile: '/p' } }),
    'etcd.auth.user: must be text. Put numbers and dates in quotes',
  ],
  [
    hook('/bin/drain --now'),
    'restore.preStop.command: must be a list: the program and each argument are one entry',
  ],
  [etcd({ dataDir: '/data\n' }), `etcd.dataDir: ${CONTROL}`],
  [etcd({ dataDir: '/da\u202Eta' }), `etcd.dataDir: ${CONTROL}`],
  [etcd({ endpoint: 'unix:///run/\u001B.sock' }), `etcd.endpoint: ${CONTROL}`],
  [hook(['/bin/\u009Bdrain']), `restore.preStop.command.0: ${CONTROL}`],
])('%j has exactly one problem, with its key', (sections, problem: unknown) => {
  expect(problemsOf(textWith(sections))).toEqual([problem]);
});

function problemsOf(text: string): string[] {
  try {
    parseConfig(text, 'c');
    return [];
  } catch (error) {
    return (error as Error).message.split('\n').map((line) => line.replace(/^c:\d+:\d+ /, ''));
  }
}

test.each([
  ['many keys', Array.from({ length: 25_000 }, (_, index) => `k${index}: 1`).join('\n'), 'more than 10000'],
  ['many errors', ': }\n'.repeat(60_000), 'more than 10000'],
  ['many empty lines', '\n'.repeat(200_000), 'more than 30000 lines'],
  ['nested brackets', '['.repeat(200_000), 'deeper than 32'],
  ['nested lists', '- '.repeat(100_000), 'deeper than 32'],
  ['an alias without an anchor', 'name: *m1', 'alias refers to nothing'],
])('both configurations refuse a file with %s', (_what, text, problem) => {
  expect(() => parseConfig(text, 'c')).toThrow(problem);
  expect(() => parseEtcdConfigFile(text, 'c')).toThrow(problem);
});

test('comments do not count towards the limit', () => {
  expect(problemsOf(`${'# note\n'.repeat(11_000)}${textWith({})}`)).toEqual([]);
});

test.each(['utf8', 'utf16le'] as const)('reads a file from Windows in %s', async (encoding) => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'config.yaml');
  await writeFile(path, `\uFEFF${textWith({})}\n`.replaceAll('\n', '\r\n'), encoding);
  expect(await loadConfig(path)).toEqual(parseConfig(textWith({}), 'c'));
});

test.each([
  [
    { snapshots: { log: { windowHours: '12' }, keep: '5' } },
    { snapshots: { log: { windowHours: 12 }, keep: 5 } },
  ],
  [{ snapshots: { keep: { last: '3', within: '7D' } } }, { snapshots: { keep: { last: 3, within: '7d' } } }],
  [{ supervisor: { kind: 'SystemD' }, agent: { name: 'h1', logLevel: 'INFO' } }, {}],
  [
    { supervisor: { kind: 'Process', command: '/bin/etcd', stopTimeoutSeconds: '7' } },
    { supervisor: { kind: 'process', command: '/bin/etcd', stopTimeoutSeconds: 7 } },
  ],
  [etcd({ peerUrls: 'HTTP://10.0.0.1:2380' }), {}],
  [s3({ pathStyle: 'True', proxy: 'None' }, 'NONE'), s3({ pathStyle: true, proxy: 'none' })],
  [{ monitoring: { enabled: 'no' } }, { monitoring: { enabled: false } }],
])('%j from a template means the same as its plain form', (typed, plain) => {
  expect(parseConfig(textWith(typed), 'c')).toEqual(parseConfig(textWith(plain), 'c'));
});

test('a name that looks like a number stays text, and CR ends a comment', () => {
  const text = `# comment\r${textWith(etcd({ memberName: '007' }))}`;
  expect(parseConfig(text, 'c').etcd.memberName).toBe('007');
});

test.each([
  ['c:2:8 the line has a no-break space (U+00A0)', 'agent:\n  name:\u00A0h1\n'],
  ['the file is empty, apart from comments', '# later\n'],
  ['must be a whole number', textWith(etcd({ requestTimeoutSeconds: '1.000' }))],
  ['templates print for a missing value', textWith(s3({}, 'None'))],
])('a refusal says "%s"', (message, text) => {
  expect(() => parseConfig(text, 'c')).toThrow(message);
});

test('a valid file gets a warning for a no-break space, except in a comment', () => {
  const warnings: string[] = [];
  const text = `# a\u00A0b\n${textWith(etcd({ dataDir: '/data\u00A0' }))}`;
  parseConfig(text, 'c', {
    onWarning: (warning) => {
      warnings.push(warning);
    },
  });
  expect(warnings).toEqual([expect.stringContaining('no-break space')]);
});
