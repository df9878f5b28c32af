import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { readLogin } from '../../../../src/etcd/client/connection/read-login.ts';
import { readClientPage } from '../../../../src/etcd/client/http-pages/client-page.ts';
import { checkCertificate } from '../../../../src/health/doctor/checks/certificate.ts';
import { readCertificate } from '../../../../src/health/doctor/read-certificate.ts';
import { readServerCertificate } from '../../../../src/host/discovery/draft-config/draft-tls.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import { findCredentialProblems } from '../../../../src/host/discovery/mismatches/credential-problems.ts';
import { etcdctl, startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const never = new AbortController().signal;
let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
let etcd: RunningEtcd;
const at = (name: string): string => join(directory.path, name);
const textOf = (name: string): Promise<string> => readFile(at(name), 'utf8');

/** The parts of each file. `server…` are the files of etcd, which reads them for each connection. */
const USUAL = { ca: 'root', cert: 'agent', key: 'agent.key', server: 'leaf middle', serverKey: 'leaf.key' };
type Form = Partial<typeof USUAL>;

const EXTENSIONS = `[ca]
basicConstraints=CA:TRUE
[leaf]
basicConstraints=CA:FALSE
subjectAltName=IP:127.0.0.1
[client]
subjectAltName=IP:127.0.0.1
extendedKeyUsage=clientAuth
`;

async function openssl(line: string): Promise<void> {
  await execa('openssl', line.split(' '), { cwd: directory.path });
}

async function makeCertificates(): Promise<void> {
  await writeFile(at('ext'), EXTENSIONS);
  const ec = 'ec -pkeyopt ec_paramgen_curve:P-256';
  const keys = { root: ec, other: ec, middle: ec, leaf: ec, agent: ec, rsa: 'rsa:1024', ed: 'ed25519' };
  for (const [name, key] of Object.entries(keys))
    await openssl(`req -new -subj /CN=${name} -newkey ${key} -nodes -keyout ${name}.key -out ${name}.csr`);
  const signed = [
    'root -in root.csr -signkey root.key -extensions ca',
    'expired-root -in root.csr -signkey root.key -extensions ca -days -1',
    'other -in other.csr -signkey other.key -extensions ca',
    'middle -in middle.csr -CA root -CAkey root.key -extensions ca',
    'expired-middle -in middle.csr -CA root -CAkey root.key -extensions ca -days -1',
    ...['leaf', 'agent', 'rsa', 'ed'].map(
      (name) => `${name} -in ${name}.csr -CA middle -CAkey middle.key -extensions leaf`,
    ),
    'expired-leaf -in leaf.csr -CA middle -CAkey middle.key -extensions leaf -days -1',
    'client-only -in leaf.csr -CA middle -CAkey middle.key -extensions client',
    'by-agent -in leaf.csr -CA agent -CAkey agent.key -extensions leaf',
  ];
  for (const [serial, line] of signed.entries())
    await openssl(`x509 -req -extfile ext -days 90 -set_serial ${serial + 1} -out ${line}`);
  await openssl('ecparam -name prime256v1 -out parameters');
  await openssl('ec -in agent.key -out sec1.key');
  await openssl('rsa -in rsa.key -traditional -out pkcs1.key');
}

async function makeVariants(): Promise<void> {
  const [root, key] = [await textOf('root'), await textOf('sec1.key')];
  const variants = {
    text: 'Bag Attributes\n    friendlyName: etcd\n',
    crlf: root.replaceAll('\n', '\r\n'),
    'one-line': root.replaceAll(/(?<!-)\n(?!-)/g, ''),
    headers: root.replace('\n', '\nComment: the root\n'),
    'cut-off': `${root.slice(0, 100)}\n`,
    damaged: root.replace('\nM', '\n!'),
    'commented-out': `# ${root}`,
    'other-label.key': key.replaceAll('EC PRIVATE', 'ECDSA PRIVATE'),
  };
  for (const [name, text] of Object.entries(variants)) await writeFile(at(name), text);
}

async function install(form: Form): Promise<void> {
  for (const [file, parts] of Object.entries({ ...USUAL, ...form }))
    await writeFile(at(`${file}.pem`), await Promise.all(parts.split(' ').map(textOf)));
}

const etcdFlags = (): string[] => [
  ...['--cert-file', at('server.pem'), '--key-file', at('serverKey.pem')],
  ...['--client-cert-auth', '--trusted-ca-file', at('clients.pem')],
];
const ctlFlags = (): string[] => ['--cacert', at('ca.pem'), '--cert', at('cert.pem'), '--key', at('key.pem')];
const agentFiles = () => ({ caFile: at('ca.pem'), certFile: at('cert.pem'), keyFile: at('key.pem') });
const agentOptions = () => ({ endpoint: etcd.endpoint, requestTimeoutMs: 10_000, tls: agentFiles() });

beforeAll(async () => {
  directory = await temporaryDirectory();
  await makeCertificates();
  await makeVariants();
  await install({});
  await writeFile(at('clients.pem'), [await textOf('other'), await textOf('middle')]);
  const [port = 0] = await freePorts(1);
  etcd = await startEtcd({
    clientUrl: `https://127.0.0.1:${port}`,
    flags: etcdFlags(),
    ctlFlags: ctlFlags(),
  });
});

afterAll(async () => {
  await etcd[Symbol.asyncDispose]();
  await directory[Symbol.asyncDispose]();
});

async function askStatus(): Promise<void> {
  const client = connectEtcd(agentOptions());
  try {
    await client.status(never);
  } finally {
    client.close();
  }
}

const askVersion = (): Promise<string> =>
  readClientPage(agentOptions(), { path: '/version', maxBytes: 4096 }, never);

test.each<Form>([
  { ca: 'middle', server: 'leaf' },
  { ca: 'middle', server: 'leaf middle root' },
  { ca: 'leaf' },
  { ca: 'expired-root root' },
  { ca: 'expired-root middle' },
  { ca: 'expired-middle root' },
  { ca: 'text other text crlf text' },
  { ca: 'one-line' },
  { ca: 'headers' },
  { ca: 'damaged cut-off root' },
  { server: 'leaf other expired-middle middle' },
  { cert: 'agent.key text agent middle', key: 'agent middle agent.key' },
  { cert: 'agent expired-middle middle damaged' },
  { key: 'parameters sec1.key' },
  { key: 'other-label.key' },
  { cert: 'rsa', key: 'pkcs1.key', server: 'rsa middle', serverKey: 'rsa.key' },
  { cert: 'ed', key: 'ed.key', server: 'ed middle', serverKey: 'ed.key' },
])('%j works for etcdctl, for the agent and for its checks', async (form) => {
  await install(form);
  await etcdctl(etcd.endpoint, [...ctlFlags(), 'get', 'key']);

  await askStatus();
  expect(await askVersion()).toContain('etcdserver');
  expect(await readLogin(agentFiles())).toHaveProperty('user');
  const nowMs = systemClock.now();
  const launch = { argv: ['etcd', ...etcdFlags()], environment: {}, workingDirectory: directory.path };
  const next = { launch, settings: settingsOf(launch), contained: false };
  const connections = { agent: agentOptions(), etcd: next, hasTlsPeers: false, nowMs };
  expect(await findCredentialProblems(connections)).toEqual([]);
  expect(await readServerCertificate(next.settings)).toMatchObject({ isSignedByClientCa: true });
  const facts = await readCertificate(agentFiles());
  const check = checkCertificate(facts, { id: 'etcd.certificate', uses: ['client'], chain: false, nowMs });
  expect(check.status).not.toBe('fail');
});

test.each<[Form, string]>([
  [{ ca: 'other' }, 'not signed by a CA'],
  [{ ca: 'agent' }, 'not signed by a CA'],
  [{ ca: 'text' }, 'not signed by a CA'],
  [{ ca: 'other commented-out' }, 'not signed by a CA'],
  [{ ca: 'root', server: 'leaf' }, 'not signed by a CA'],
  [{ ca: 'expired-middle' }, 'has expired'],
  [{ ca: 'expired-leaf', server: 'expired-leaf' }, 'has expired'],
  [{ ca: 'middle', server: 'client-only' }, 'not made for this use'],
  [{ ca: 'agent', server: 'by-agent' }, 'cannot reach'],
])('the agent refuses the server with %j', async (form, cause) => {
  await install(form);
  await expect(askStatus()).rejects.toThrow(cause);
  await expect(askVersion()).rejects.toThrow();
});
