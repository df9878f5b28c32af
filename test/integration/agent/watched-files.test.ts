import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openStateProbe } from '../../../src/agent/monitoring/state-probe.ts';
import { readCertificateExpiries } from '../../../src/agent/parts/certificate-expiry.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { parseConfig } from '../../../src/host/config/load/load-config.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const DAY_MS = 86_400_000;

test('uses the first expiry of a chain and the last of a CA file, and reports an invalid file', async () => {
  await using scratch = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(scratch.path, ['h1']);
  const { certFile = '', keyFile = '' } = certs['h1'] ?? {};
  const config = parseConfig(
    JSON.stringify({
      agent: { name: 'h1' },
      etcd: {
        memberName: 'm1',
        endpoint: 'https://127.0.0.1:2379',
        peerUrls: ['http://10.0.0.1:2380'],
        dataDir: '/var/lib/etcd',
        tls: { caFile: keyFile },
      },
      supervisor: { kind: 'systemd' },
      mesh: { tls: { caFile, certFile, keyFile } },
    }),
    'c.yaml',
  );

  const found = new Map((await readCertificateExpiries(config)).map((one) => [one.certificate, one]));

  expect([...found.keys()]).toEqual(['mesh', 'mesh_ca', 'etcd_ca']);
  expect(found.get('etcd_ca')).toMatchObject({ problem: 'the file contains no certificate' });
  // makeCertificates issues for two days.
  const inMs = (found.get('mesh')?.expiresAtMs ?? 0) - Date.now();
  expect(inMs).toBeGreaterThan(1.9 * DAY_MS);
  expect(inMs).toBeLessThanOrEqual(2 * DAY_MS);
});

test('reports a state directory that is not writable', async () => {
  await using scratch = await temporaryDirectory();
  await openStateProbe(scratch.path, systemClock)();
  expect(await readFile(join(scratch.path, 'writable'), 'utf8')).toContain('could write');
  await expect(openStateProbe(join(scratch.path, 'gone'), systemClock)()).rejects.toThrow('ENOENT');
});

test('reports a disk that hangs', async () => {
  await using scratch = await temporaryDirectory();
  // The sleep ends at once, so the time limit is reached before the write ends.
  const instantClock = { now: () => 0, sleep: () => Promise.resolve() };
  await expect(openStateProbe(scratch.path, instantClock)()).rejects.toMatchObject({ code: 'TIMED_OUT' });
  // Wait for the write to end, because the test then removes the directory.
  await expect.poll(() => readdir(scratch.path)).toEqual(['writable']);
});
