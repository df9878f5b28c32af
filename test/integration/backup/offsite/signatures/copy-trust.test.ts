import { randomUUID } from 'node:crypto';
import { appendFile, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { readCopyTrust, type SignedFile } from '../../../../../src/backup/offsite/signatures/copy-trust.ts';
import { textToSign } from '../../../../../src/formats/offsite/copy-manifest.ts';
import { NO_SIGNERS, withDistrust } from '../../../../../src/host/identity/signers.ts';
import { signText, type MeshIdentity } from '../../../../../src/mesh/agent-signature.ts';
import { makeCertificates } from '../../../../support/certificates.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const directory = await temporaryDirectory();
afterAll(() => directory[Symbol.asyncDispose]());
/** The CA also signs for `web`, which was never an agent. */
const { caFile, certs } = await makeCertificates(directory.path, ['h0', 'h1', 'h2', 'web']);
const AFTER = '2026-11-23T15:00:00.000Z';

function host(self: string, changes: Partial<MeshIdentity> = {}): MeshIdentity {
  const peers = ['h1', 'h2'].filter((name) => name !== self).map((name) => ({ name, url: 'wss://[::1]:1' }));
  return { self, peers, tls: { caFile, ...(certs[self] ?? { certFile: '', keyFile: '' }) }, ...changes };
}

async function signedBy(identity: MeshIdentity, fields: object = {}): Promise<SignedFile> {
  const facts = { by: identity.self, at: new Date().toISOString() };
  const signature = await signText(textToSign({ ...fields, ...facts }), identity);
  return { ...facts, document: { ...fields, ...facts, ...(signature === undefined ? {} : { signature }) } };
}

async function markerOf(name: string, hosts: readonly string[]): Promise<string> {
  return JSON.stringify((await signedBy(host(name), { format: 1, storeId: randomUUID(), hosts })).document);
}

async function problemAt(identity: MeshIdentity, signer: MeshIdentity, marker?: string) {
  return await (await readCopyTrust({ identity }, marker)).findSignatureProblem(await signedBy(signer));
}

const distrusting = (name: string) => ({ signers: () => withDistrust(NO_SIGNERS, [{ name }], AFTER) });

test('with a CA, a former host counts if it is remembered, configured or in the marker, and no other name does', async () => {
  expect(await problemAt(host('h1'), host('h0'))).toContain('add it to `mesh.formerPeers`');
  const { fingerprint } = await readCopyTrust({ identity: host('h1') });
  for (const [identity, marker] of [
    [host('h1', { formerPeers: ['h0'] })],
    [host('h1', { signers: () => ({ names: ['h0'], distrusted: [] }) })],
    [host('h1'), await markerOf('h2', ['h0', 'h2'])],
  ] as const) {
    expect(await problemAt(identity, host('h0'), marker)).toBeUndefined();
    expect(await problemAt(identity, host('web'), marker)).toContain('web is neither this host');
    expect((await readCopyTrust({ identity }, marker)).fingerprint).not.toBe(fingerprint);
  }
});

test('a marker from an unknown or a distrusted host, or a changed one, makes no name trusted', async () => {
  const changed = (await markerOf('h2', ['h0'])).replace('"h0"', '"web"');
  for (const [identity, marker] of [
    [host('h1'), await markerOf('web', ['h1', 'h2', 'web'])],
    [host('h1', distrusting('h2')), await markerOf('h2', ['web'])],
    [host('h1'), changed],
  ] as const) {
    expect(await problemAt(identity, host('web'), marker)).toContain('web is neither this host');
  }
});

test('with a shared secret, every name counts, and another secret changes the fingerprint', async () => {
  const secretFile = join(directory.path, 'secret');
  await writeFile(secretFile, 'sixteen bytes ok', { mode: 0o600 });
  const identity = { self: 'h1', peers: [], secretFile };
  expect(await problemAt(identity, { ...identity, self: 'h0' })).toBeUndefined();
  const { fingerprint } = await readCopyTrust({ identity });
  await writeFile(secretFile, 'another 16 bytes');
  expect((await readCopyTrust({ identity })).fingerprint).not.toBe(fingerprint);
});

test('reads the CA once, and another CA changes the fingerprint', async () => {
  await using other = await temporaryDirectory();
  const foreign = await makeCertificates(other.path, []);
  const identity = host('h1', { tls: { certFile: '', keyFile: '', ...certs['h1'], caFile: foreign.caFile } });
  const before = await readCopyTrust({ identity });
  await appendFile(foreign.caFile, await readFile(caFile));
  const after = await readCopyTrust({ identity });
  await rm(foreign.caFile);

  const file = await signedBy(host('h2'));
  expect(await before.findSignatureProblem(file)).toContain('is not from a CA');
  expect(await after.findSignatureProblem(file)).toBeUndefined();
  expect(await after.findSignatureProblem({ ...file, at: '2001-01-01T00:00:00Z' })).toContain('not valid at');
  expect(after.fingerprint).not.toBe(before.fingerprint);
});

test('distrust begins after its time, and never applies to the own key', async () => {
  const { signature } = (await signedBy(host('h2'))).document;
  const atH1 = await readCopyTrust({ identity: host('h1', distrusting('h2')) });
  const atH2 = await readCopyTrust({ identity: host('h2', distrusting('h2')) });
  const afterMs = Date.parse(AFTER);

  expect(atH1.findDistrust('h2', afterMs, signature)).toBeUndefined();
  expect(atH1.findDistrust('h2', afterMs + 1, signature)).toContain(`what h2 stored after ${AFTER}`);
  expect(atH1.findDistrust('h0', afterMs + 1)).toBeUndefined();
  expect(atH2.findDistrust('h2', afterMs + 1, signature)).toBeUndefined();
});
