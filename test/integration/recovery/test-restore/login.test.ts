import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { LoginSettings } from '../../../../src/etcd/client/connection/read-login.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { backupOf, type TestBackup } from '../../backup/take/backup-of.ts';
import { testRestore, testRestoreContext, NEVER } from './of.ts';

/** Enables authentication with users of every kind. */
async function enableAuthentication(member: RunningEtcd): Promise<void> {
  for (const role of ['all', 'zoo']) await member.ctl('role', 'add', role);
  await member.ctl('role', 'grant-permission', 'all', '--prefix=true', 'readwrite', '');
  for (const user of ['root:spring', 'backup:sprung', 'writer:secret']) await member.ctl('user', 'add', user);
  await member.ctl('user', 'add', 'bare', '--no-password');
  await member.ctl('user', 'grant-role', 'root', 'root');
  for (const role of ['all', 'root', 'zoo']) await member.ctl('user', 'grant-role', 'backup', role);
  await member.ctl('user', 'grant-role', 'writer', 'all');
  await member.ctl('user', 'grant-role', 'bare', 'root');
  await member.ctl('auth', 'enable');
}

async function copyOf({ backup }: TestBackup): Promise<string> {
  return (await backup.copy({ trigger: 'manual' }, NEVER)).manifest.id;
}

async function passwordLogin(directory: string, user: string, password: string): Promise<LoginSettings> {
  const passwordFile = join(directory, `${user}-${password}`);
  await writeFile(passwordFile, `${password}\n`);
  return { auth: { user, passwordFile } };
}

test('a test restore warns about a login that the restored etcd rejects, and only then', async () => {
  await using member = await startEtcd();
  await using taken = await backupOf(member);
  await member.ctl('put', 'a', '1');
  const before = await copyOf(taken);
  await enableAuthentication(member);
  const id = await copyOf(taken);
  const test = async (login: LoginSettings, snapshot = id) => {
    const { report } = await testRestore(testRestoreContext(taken.catalog, { login }), { id: snapshot });
    expect(report.manifest.grade).toBe('booted');
    return { readFrom: report.booted.readFrom, problem: report.loginProblem?.message };
  };
  const as = async (user: string, password: string) =>
    await test(await passwordLogin(taken.scratch, user, password));

  // etcd itself confirms each result: the data is read from etcd only after a login as root.
  expect(await as('root', 'spring')).toEqual({ readFrom: 'etcd' });
  expect(await as('backup', 'sprung')).toEqual({ readFrom: 'etcd' });
  expect(await as('root', 'summer')).toEqual({
    readFrom: 'file',
    problem: expect.stringContaining('password of user root is not the one in') as string,
  });
  expect(await as('bare', 'spring')).toMatchObject({
    readFrom: 'file',
    problem: expect.stringContaining('password of user bare') as string,
  });
  expect(await as('nobody', 'spring')).toEqual({
    readFrom: 'file',
    problem: expect.stringContaining('has no user nobody') as string,
  });
  expect(await as('writer', 'secret')).toEqual({
    readFrom: 'file',
    problem: expect.stringContaining('user writer, which this agent uses, does not have the role') as string,
  });
  expect(await test({})).toEqual({
    readFrom: 'file',
    problem: expect.stringContaining('this agent has no etcd login') as string,
  });
  // The temporary etcd has no TLS, so it cannot accept a certificate.
  const { certs } = await makeCertificates(taken.scratch, ['bare', 'writer', 'stranger']);
  const byCertificate = async (name: string, accepts: boolean | undefined = true) =>
    await test({ certFile: certs[name]?.certFile ?? '', usesClientCertAuth: () => Promise.resolve(accepts) });
  expect(await byCertificate('bare')).toEqual({ readFrom: 'file' });
  expect((await byCertificate('bare', false)).problem).toContain('etcd runs without `--client-cert-auth`');
  expect((await byCertificate('writer')).problem).toContain('user writer');
  expect((await byCertificate('stranger')).problem).toContain('no user stranger');

  expect(await test(await passwordLogin(taken.scratch, 'root', 'summer'), before)).toEqual({
    readFrom: 'etcd',
  });
});
