import { createHmac } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished, test } from 'vitest';
import type { AgentSignature } from '../../../src/formats/offsite/copy-manifest.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../src/host/identity/own-identity.ts';
import { signText, type MeshIdentity } from '../../../src/mesh/agent-signature.ts';
import { readSignatureCheck, type SignedText } from '../../../src/mesh/signature-check.ts';
import { makeCertificates, renewCertificate } from '../../support/certificates.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const TEXT = '{ "revision": 7 }\n';
const HOUR_MS = 3_600_000;

async function newDirectory(): Promise<string> {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  return directory.path;
}

/** Three hosts with certificates from one CA. */
async function secureHosts(directory: string, names = ['h1', 'h2', 'h3']) {
  const { caFile, certs } = await makeCertificates(directory, names);
  return (self: string): MeshIdentity => ({
    self,
    peers: ['h1', 'h2', 'h3']
      .filter((name) => name !== self)
      .map((name) => ({ name, url: `wss://${name}:1` })),
    tls: { caFile, ...(certs[self] ?? { certFile: '', keyFile: '' }) },
  });
}

async function sign(text: string, identity: MeshIdentity): Promise<AgentSignature> {
  const signature = await signText(text, identity);
  if (signature === undefined) throw new Error('no signature');
  return signature;
}

async function findSignatureProblem(signed: SignedText, signature: AgentSignature, identity: MeshIdentity) {
  return (await readSignatureCheck(identity)).findProblem(signed, signature);
}

const signedBy = (by: string, atMs = Date.now()) => ({ text: TEXT, by, atMs });

test('each host accepts the signature of another one, also after the renewal of its certificate', async () => {
  const directory = await newDirectory();
  const host = await secureHosts(directory);
  const signature = await sign(TEXT, host('h1'));
  const signed = signedBy('h1');
  await renewCertificate(directory, 'h1');
  for (const name of ['h1', 'h2']) {
    expect(await findSignatureProblem(signed, signature, host(name))).toBeUndefined();
  }
});

test('names what is wrong with a signature', async () => {
  const directory = await newDirectory();
  const host = await secureHosts(directory, ['h1', 'h2', 'h3', 'other']);
  await mkdir(join(directory, 'foreign'));
  const foreign = await secureHosts(join(directory, 'foreign'));
  const signature = await sign(TEXT, host('h1'));
  const check = (signed: Partial<ReturnType<typeof signedBy>>, found = signature) =>
    findSignatureProblem({ ...signedBy('h1'), ...signed }, found, host('h2'));
  expect(await check({ text: TEXT.replace('7', '8') })).toBe('it does not fit the text');
  expect(await check({ by: 'h3' })).toBe('its certificate does not contain the name h3');
  expect(await check({ by: 'other' }, await sign(TEXT, host('other')))).toContain('nor one of its peers');
  expect(await check({}, await sign(TEXT, foreign('h1')))).toContain('is not from a CA');
  for (const atMs of [Date.now() - HOUR_MS, Date.now() + 72 * HOUR_MS]) {
    expect(await check({ atMs })).toContain('its certificate was not valid at');
  }
  expect(await check({}, { method: 'secret', value: 'AAAA' })).toBe('it was made without a certificate');
  expect(await check({}, { ...signature, certificates: 'none' } as AgentSignature)).toContain(
    'cannot be read',
  );
});

test('a host cannot issue a certificate for another one', async () => {
  const directory = await newDirectory();
  const host = await secureHosts(directory);
  const { certFile = '', keyFile = '' } = host('h2').tls ?? {};
  const forged = { certFile: join(directory, 'forged.crt'), keyFile: join(directory, 'forged.key') };
  const extensions = join(directory, 'forged.ext');
  await writeFile(extensions, 'subjectAltName = DNS:h1\n');
  const request = join(directory, 'forged.csr');
  const newKey = [
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-keyout',
    forged.keyFile,
  ];
  await execa('openssl', ['req', '-new', '-subj', '/CN=h1', ...newKey, '-out', request]);
  const issuer = ['-CA', certFile, '-CAkey', keyFile, '-CAcreateserial', '-extfile', extensions];
  await execa('openssl', ['x509', '-req', '-days', '2', '-in', request, '-out', forged.certFile, ...issuer]);
  await execa('sh', ['-c', 'cat "$0" >> "$1"', certFile, forged.certFile]);
  const { caFile = '' } = host('h1').tls ?? {};
  const signature = await sign(TEXT, { self: 'h1', peers: [], tls: { caFile, ...forged } });
  expect(await findSignatureProblem(signedBy('h1'), signature, host('h3'))).toContain('is not from a CA');
});

test('openssl accepts a signature', async () => {
  const directory = await newDirectory();
  const host = await secureHosts(directory);
  const { value } = await sign(TEXT, host('h1'));
  const files = ['text', 'signature', 'public.pem'].map((name) => join(directory, name));
  const [text = '', binary = '', publicKey = ''] = files;
  await writeFile(text, TEXT);
  await writeFile(binary, Buffer.from(value, 'base64'));
  const { certFile = '' } = host('h1').tls ?? {};
  await execa('openssl', ['x509', '-in', certFile, '-noout', '-pubkey', '-out', publicKey]);
  const { stdout } = await execa('openssl', [
    'dgst',
    '-sha256',
    '-verify',
    publicKey,
    '-signature',
    binary,
    text,
  ]);
  expect(stdout).toBe('Verified OK');
});

test('without TLS, the shared secret signs', async () => {
  const directory = await newDirectory();
  const host = async (self: string, secret: string): Promise<MeshIdentity> => {
    const secretFile = join(directory, `${self}.secret`);
    await writeFile(secretFile, secret, { mode: 0o600 });
    return { self, peers: [{ name: 'h1', url: 'ws://127.0.0.1:1' }], secretFile };
  };
  const signature = await sign(TEXT, await host('h1', 'sixteen bytes ok'));
  const h2 = await host('h2', 'sixteen bytes ok\n');
  expect(await findSignatureProblem(signedBy('h1'), signature, h2)).toBeUndefined();
  expect(await findSignatureProblem({ ...signedBy('h1'), text: '' }, signature, h2)).toContain(
    'does not fit',
  );
  // Release 0.1.0 signed with the byte order mark.
  const marked = '\ufeffsixteen bytes ok';
  const old = {
    method: 'secret',
    value: createHmac('sha256', marked).update(TEXT).digest('base64'),
  } as const;
  expect(await findSignatureProblem(signedBy('h1'), old, await host('h3', marked))).toBeUndefined();
  const stranger = await host('h2', 'another 16 bytes');
  expect(await findSignatureProblem(signedBy('h1'), signature, stranger)).toContain('another secret');
  expect(await signText(TEXT, { self: 'h1', peers: [] })).toBeUndefined();
});

test('without a CA, the signature of a replaced or lost host stays valid, and another key is refused', async () => {
  const directory = await newDirectory();
  const stateDir = join(directory, 'h2');
  const lostDir = join(directory, 'h1');
  for (const path of [stateDir, lostDir]) await mkdir(path);
  await createIdentity({ stateDir: lostDir, name: 'h1', url: 'wss://h1:1' });
  const signature = await sign(TEXT, ownIdentity('h1', lostDir));
  const formerAgents = await readFile(identityFiles(lostDir).caFile, 'utf8');

  // All hosts were lost, and h2 is the first new one.
  await createIdentity({ stateDir, name: 'h2', url: 'wss://h2:1', formerAgents });
  expect(await findSignatureProblem(signedBy('h1'), signature, ownIdentity('h2', stateDir))).toBeUndefined();
  expect(await findSignatureProblem(signedBy('h2'), signature, ownIdentity('h2', stateDir))).toBe(
    'its certificate does not contain the name h2',
  );

  const foreign = join(directory, 'foreign');
  await mkdir(foreign);
  await createIdentity({ stateDir: foreign, name: 'h1', url: 'wss://h1:1' });
  const forged = await sign(TEXT, ownIdentity('h1', foreign));
  expect(await findSignatureProblem(signedBy('h1'), forged, ownIdentity('h2', stateDir))).toBe(
    'its certificate is not one that this host knows for h1',
  );
});

function ownIdentity(self: string, stateDir: string): MeshIdentity {
  return { self, peers: [], tls: { ...identityFiles(stateDir), isPinned: true } };
}
