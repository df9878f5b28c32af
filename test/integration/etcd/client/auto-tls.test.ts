import { copyFile, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import { findCredentialProblems } from '../../../../src/host/discovery/mismatches/credential-problems.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const never = new AbortController().signal;
const CERTIFICATE = 'fixtures/client/cert.pem';
/** With `--auto-tls`, etcd ignores the other two. */
const FLAGS = ['--auto-tls', '--client-cert-auth', '--trusted-ca-file=/absent/ca.pem'];

test('after the data directory is lost, the client trusts the new certificate in it, and no other', async () => {
  await using directory = await temporaryDirectory();
  const dataDir = join(directory.path, 'data');
  const [made, copy, link] = [join(dataDir, CERTIFICATE), `${dataDir}.copy`, `${dataDir}.link`];
  const [port = 0] = await freePorts(1);
  const endpoint = `https://127.0.0.1:${port}`;
  const ctlFlags = ['--insecure-skip-tls-verify', '--insecure-transport=false'];
  const start = (at: string) => startEtcd({ dataDir: at, clientUrl: endpoint, flags: FLAGS, ctlFlags });
  const optionsWith = (caFile: string) => ({ endpoint, requestTimeoutMs: 10_000, tls: { caFile } });
  const connect = (caFile: string) => {
    const client = connectEtcd(optionsWith(caFile));
    onTestFinished(() => {
      client.close();
    });
    return client;
  };
  const problemsWith = async (caFile: string, flags = FLAGS, laterMs = 0): Promise<string> => {
    const launch = {
      argv: ['etcd', '--data-dir', dataDir, ...flags],
      environment: {},
      workingDirectory: '/',
    };
    const etcd = { launch, settings: settingsOf(launch), contained: false };
    const nowMs = systemClock.now() + laterMs;
    return (
      await findCredentialProblems({ agent: optionsWith(caFile), etcd, hasTlsPeers: false, nowMs })
    ).join();
  };
  const client = connect(made);
  {
    await using _first = await start(dataDir);
    await client.status(never);
  }
  await copyFile(made, copy);
  await symlink(made, link);
  expect(await problemsWith(copy)).toBe('');
  expect(await problemsWith(made, FLAGS, 400 * 86_400_000)).toContain('expired');

  await rm(dataDir, { recursive: true });
  await expect(client.status(never)).rejects.toMatchObject({ code: 'ETCD_UNREACHABLE' });
  expect(await problemsWith(made)).toBe('');
  expect(await problemsWith(link)).toBe('');
  expect(await problemsWith(copy)).toContain(`set \`etcd.tls.caFile\` to ${made}`);
  expect(await problemsWith(made, [])).toContain('etcd creates it only with --auto-tls');
  {
    await using _stranger = await start(join(directory.path, 'other'));
    await expect(connect(made).status(never)).rejects.toThrow('not signed by a CA that this host trusts');
  }

  await using _second = await start(dataDir);
  await client.status(never);
  await connect(link).status(never);
  await expect(connect(copy).status(never)).rejects.toMatchObject({ code: 'ETCD_UNREACHABLE' });
  expect(await problemsWith(copy)).toContain('has signed the certificate');
});
