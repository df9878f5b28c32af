import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import { nextEtcdOfUnit } from '../../../../src/host/discovery/member/find-etcd.ts';
import { findCredentialProblems } from '../../../../src/host/discovery/mismatches/credential-problems.ts';
import type { SettingsCheck } from '../../../../src/host/discovery/mismatches/find-differences.ts';
import { inspectNextStart, readLimits } from '../../../../src/recovery/restore/inspect/inspect-next-start.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';

function etcdWith(...flags: string[]) {
  const launch = { argv: ['/usr/bin/etcd', ...flags], environment: {}, workingDirectory: '/' };
  return { launch, settings: settingsOf(launch), contained: false, unknown: [] };
}

const plain = { endpoint: 'http://127.0.0.1:1', requestTimeoutMs: 1000 };

test('a host reports the limits of its stopped etcd, and the peer names that do not resolve', async () => {
  const etcd = etcdWith('--quota-backend-bytes=5000000');
  const check: SettingsCheck = {
    configured: { memberName: 'default', endpoint: plain.endpoint, peerUrls: [], dataDir: '/default.etcd' },
    supervisor: { state: () => Promise.resolve({ state: 'stopped' }) },
    discovery: { parseYaml: () => undefined, systemctl: 'systemctl' },
    nextStart: () => Promise.resolve({ source: 'the agent', etcd }),
  };
  const inspection = {
    check,
    connection: plain,
    threadProgram: bundledThread,
    clock: systemClock,
    stopsControlPlane: false,
    etcd: { quotaBytes: () => Promise.resolve(undefined) },
    catalog: { pathOf: () => '' },
  };
  // The resolver refuses so long a label without asking a name server.
  const unresolved = `http://${'x'.repeat(70)}:2380`;
  const peerUrls = ['http://localhost:2380', 'http://[::1]:2380', unresolved];
  const signal = new AbortController().signal;
  expect(await inspectNextStart(inspection, { peerUrls }, signal)).toEqual({
    limits: { quotaBytes: 5_000_000, maxRequestBytes: 1_572_864, maxTxnOps: 128 },
    unresolvedUrls: [unresolved],
    credentialProblems: [],
  });
  const byCommands = { ...inspection, check: { ...check, nextStart: () => Promise.resolve(undefined) } };
  expect(await inspectNextStart(byCommands, { peerUrls }, signal)).toMatchObject({
    unresolvedUrls: [unresolved],
    mayUseOtherResolver: true,
  });
});

test('a limit that an unreadable EnvironmentFile can set is unknown, unless etcd reports it', async () => {
  await using directory = await temporaryDirectory();
  const systemctl = join(directory.path, 'systemctl');
  const unit = [
    'ExecStart={ path=/usr/bin/etcd ; argv[]=/usr/bin/etcd --max-txn-ops=9 ; ignore_errors=no }',
    `EnvironmentFiles=${directory.path} (ignore_errors=yes)`,
  ];
  await writeFile(systemctl, `#!/bin/sh\necho '${unit.join('\n')}'\n`, { mode: 0o755 });
  const signal = new AbortController().signal;
  const next = await nextEtcdOfUnit('etcd.service', { parseYaml: () => undefined, systemctl, signal });
  const limitsWith = (quota?: number) =>
    readLimits(next, { quotaBytes: () => Promise.resolve(quota) }, signal);
  expect(await limitsWith()).toEqual({ maxTxnOps: 9 });
  expect(await limitsWith(7)).toEqual({ maxTxnOps: 9, quotaBytes: 7 });
});

test('expired certificates, a wrong server name and a missing password file are found in the files', async () => {
  await using directory = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(directory.path, ['agent', 'server', 'peer']);
  const fileOf = (name: string): string => certs[name]?.certFile ?? '';
  const tls = { caFile, ...certs['agent'] };
  const agent = { ...plain, endpoint: 'https://127.0.0.1:1', tls };
  const flags = [`--cert-file=${fileOf('server')}`, `--peer-cert-file=${fileOf('peer')}`];
  const etcd = etcdWith(...flags, `--trusted-ca-file=${caFile}`);
  const good = { agent, etcd, hasTlsPeers: true, nowMs: systemClock.now() };
  const later = { ...good, nowMs: Date.parse('2200-01-01') };
  const expired = (...names: string[]): unknown[] =>
    names.map((name): unknown => expect.stringContaining(`${fileOf(name)} expired at`));

  expect(await findCredentialProblems(good)).toEqual([]);
  expect(await findCredentialProblems(later)).toEqual(expired('agent', 'server', 'peer'));
  const unused = { ...later, etcd: etcdWith(...flags), hasTlsPeers: false };
  expect(await findCredentialProblems(unused)).toEqual(expired('server'));
  expect(await findCredentialProblems({ ...later, etcd: undefined })).toEqual(expired('agent'));
  const misnamed = { ...agent, tls: { ...tls, serverName: 'other' } };
  expect((await findCredentialProblems({ ...good, agent: misnamed })).join()).toContain(fileOf('server'));
  const auth = { user: 'root', passwordFile: join(directory.path, 'absent') };
  expect((await findCredentialProblems({ ...good, agent: { ...plain, auth } })).join()).toContain(
    auth.passwordFile,
  );
});
