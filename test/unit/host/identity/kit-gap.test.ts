import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { findKitGap, type PresentHost } from '../../../../src/host/config/offsite/find-kit-gap.ts';
import { parseKit } from '../../../../src/host/config/offsite/parse-kit.ts';
import { createIdentity } from '../../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../../src/host/identity/own-identity.ts';
import { recoveryText } from '../../../../src/host/identity/recovery-file.ts';
import { NO_SIGNERS } from '../../../../src/host/identity/signers.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const CONFIG = `agent: { name: h1 }
etcd: { memberName: h1, peerUrls: ['http://h1:2380'], dataDir: /var/lib/etcd, endpoint: 'http://127.0.0.1:2379' }
supervisor: { kind: systemd, unit: etcd.service }
snapshots: { offsite: { s3: { bucket: backups }, encryptTo: none } }
`;

async function makeKey(): Promise<string[]> {
  await using directory = await temporaryDirectory();
  await createIdentity({ stateDir: directory.path, name: 'h1', url: 'wss://h1:7400' });
  const { caFile, certFile } = identityFiles(directory.path);
  return await Promise.all([caFile, certFile].map((file) => readFile(file, 'utf8')));
}

const [agents = '', certificate] = await makeKey();
const [, otherCertificate] = await makeKey();
const KIT = recoveryText('h1', CONFIG, agents);
const { mesh, offsite } = parseKit(KIT, 'kit');
const HOST: PresentHost = { mesh, offsite, certificate, ca: undefined, signers: NO_SIGNERS };

test('a recovery file stays valid after a host has joined, and after settings changed that a recovery does not need', () => {
  const joined = { ...mesh, peers: [{ name: 'h2', url: 'wss://h2:7400' }] };
  expect(
    findKitGap(KIT, { ...HOST, mesh: joined, offsite: { ...offsite, everyMinutes: 5 } }),
  ).toBeUndefined();
});

test.each<[Partial<PresentHost>, string]>([
  [
    { offsite: { ...offsite, s3: { bucket: 'other', pathStyle: false } } },
    'has other off-site settings: s3.bucket',
  ],
  [{ offsite: { ...offsite, encryptTo: ['age1new'] } }, 'has other off-site settings: encryptTo'],
  [{ ca: otherCertificate }, 'lacks the CA of the bucket'],
  [{ certificate: otherCertificate }, 'lacks the key of this host'],
  [
    { signers: { names: [], distrusted: [{ name: 'h3', after: '2026-11-23T15:00:00.000Z', serial: 1 }] } },
    'lacks the last decision about the trust in h3',
  ],
])('a recovery file is out of date if a recovery would fail: $1', (change, gap) => {
  expect(findKitGap(KIT, { ...HOST, ...change })).toBe(gap);
});

test('with a CA, a recovery file needs the name of each host', () => {
  const text = recoveryText(
    'h1',
    `${CONFIG}mesh: { tls: { caFile: /ca, certFile: /cert, keyFile: /key } }\n`,
    '',
  );
  const host = { ...HOST, mesh: parseKit(text, 'kit').mesh, certificate: undefined };
  expect(findKitGap(text, { ...host, signers: { names: ['h1'], distrusted: [] } })).toBeUndefined();
  expect(findKitGap(text, { ...host, signers: { names: ['h1', 'h2'], distrusted: [] } })).toBe(
    'lacks the host h2',
  );
});
