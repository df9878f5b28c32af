import { copyFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { RestorePlan } from '../../src/formats/recovery/plan.ts';
import { askHelper, type UnitRequest } from '../../src/host/supervisor/control-helper.ts';
import { variant } from '../support/all-cases.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { builtPackage, quickPackage } from './agent-on-host.ts';
import { problemsIn } from './doctor-problems.ts';
import { openHostLab, type HostLab } from './host-lab.ts';
import { PATIENT, type Host } from './host.ts';
import {
  AUTOBASE,
  bootFresh,
  DEBIAN,
  imitateOldPolkit,
  imitateOldSystemd,
  installEtcd,
  KUBESPRAY,
  makeCertificates,
  OTHER_ROOT,
  type Installer,
} from './installers.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const HELPER = '/run/lifeboat-control-etcd.sock';
const ROOT_DROP_IN = '/etc/systemd/system/lifeboat.service.d/10-root.conf';
const reason = whyNoHosts();
const installerOf = new Map<Host, Installer>();
let lab: HostLab;
let certificates: Awaited<ReturnType<typeof temporaryDirectory>>;
/** This host also has an old polkit and an old systemd. */
let autobase: Host;
let kubespray: Host;
let debian: Host;
let spare: Host;
let members: readonly Host[];

/** One cluster. Each test continues where the one before it ended. */
describe.skipIf(reason !== undefined)(`etcd as installers leave it${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    lab = await openHostLab(4);
    certificates = await temporaryDirectory();
    [autobase, kubespray, debian, spare] = lab.hosts as [Host, Host, Host, Host];
    members = [autobase, kubespray, debian];
    await copyFile(await quickPackage(), join(lab.packages, basename(builtPackage())));
    await makeCertificates(certificates.path, lab.hosts);
    await Promise.all([prepare(autobase, AUTOBASE), prepare(kubespray, KUBESPRAY), prepare(debian, DEBIAN)]);
    if (OTHER_ROOT === undefined) await imitateOldPolkit(autobase);
    await imitateOldSystemd(autobase);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state !== 'fail') return;
    for (const host of members) process.stderr.write(`${await host.journal()}\n`);
  });
  afterAll(async () => {
    await lab[Symbol.asyncDispose]();
    await certificates[Symbol.asyncDispose]();
  });

  test('init and join read a stopped etcd, and a second init changes nothing', async () => {
    const joins = joinCommandsIn(await autobase.run('lifeboat', 'init', '--yes', '-o', 'json'));
    await kubespray.shell(`${joins[0] ?? 'false'} --yes`);
    await debian.shell(`${joins[1] ?? 'false'} --yes`);
    await Promise.all(members.map((host) => host.run('systemctl', 'start', 'etcd')));
    await etcdctl(debian, 'put', 'key', 'saved');
    for (const output of await Promise.all(members.map((host) => host.run('lifeboat', 'init'))))
      expect(output).toContain('Nothing to change');
    expect(await Promise.all(members.map((host) => host.unit('lifeboat', 'User')))).toEqual([
      'etcd',
      'root',
      'etcd',
    ]);
    await expectGreen();
  });

  test('without rules of polkit, the user of etcd controls etcd only through the helper', async () => {
    await autobase.reboot();
    const pid = await autobase.unit('etcd', 'MainPID');
    const direct = ['runuser', '-u', 'etcd', '--', 'systemctl', '--no-ask-password', 'stop', 'etcd'];
    expect((await autobase.try(...direct)).stderr).toMatch(/Access denied|authentication required/);
    expect(await autobase.run('stat', '--format=%a %U', HELPER)).toBe('600 etcd');
    const limits = { signal: AbortSignal.timeout(PATIENT.timeout), timeoutMs: PATIENT.timeout };
    for (const request of ['restart', 'stop lifeboat.service', '*', '']) {
      await expect(askHelper(autobase.path(HELPER), request as UnitRequest, limits)).rejects.toThrow(
        'unknown request',
      );
    }
    expect(await autobase.unit('etcd', 'MainPID')).toBe(pid);
  });

  test('a cluster without quorum is restored', async () => {
    await Promise.all([loseData(autobase), loseData(kubespray)]);
    const { hash } = await debian.json<RestorePlan>('restore', 'plan');
    await debian.run('lifeboat', 'restore', 'run', '--confirm', hash);
    for (const host of members) await expectMember(host);
  });

  variant('each member rejoins', async () => {
    for (const host of members) await expectRejoins(host);
  });

  variant(
    'an agent that the operator runs as root stays root after init, and its member rejoins',
    async () => {
      await debian.write(ROOT_DROP_IN, '[Service]\nUser=root\n');
      await debian.shell('systemctl daemon-reload; lifeboat init --yes');
      expect(await debian.run('lifeboat', 'init')).toContain('Nothing to change');
      expect(await debian.unit('lifeboat', 'User')).toBe('root');
      await expectRejoins(debian);
      expect(await debian.run('find', `${DEBIAN.dataDir}/member`, '!', '-user', 'etcd')).toBe('');
    },
  );

  variant("without the operator's drop-in, init returns the agent to the user of etcd", async () => {
    await debian.shell(`rm ${ROOT_DROP_IN}; systemctl daemon-reload; lifeboat init --yes`);
    expect(await debian.unit('lifeboat', 'User')).toBe('etcd');
    expect(await debian.unit('lifeboat', 'CapabilityBoundingSet')).toBe('');
    await expectGreen();
  });

  test('a shell that stays the main process does not hide the unit of etcd', async () => {
    const command = "ExecStart=\nExecStart=/bin/bash -c 'ulimit -n 4096; etcd 2>&1'";
    await debian.write(
      '/etc/systemd/system/etcd.service.d/shell.conf',
      `[Service]\nNotifyAccess=all\n${command}\n`,
    );
    await debian.shell('systemctl daemon-reload; systemctl restart etcd');
    expect(await debian.run('cat', `/proc/${await debian.unit('etcd', 'MainPID')}/comm`)).toBe('bash');
    expect(await debian.run('lifeboat', 'config', 'init')).toMatch(/^ +unit: etcd\.service$/m);
  });

  test('doctor names settings that a rejoin could not read, and its advice helps', async () => {
    await autobase.run('chmod', '600', AUTOBASE.settingsFile);
    expect((await autobase.lifeboat('doctor')).stdout).toMatch(
      /^warn +supervisor\.rejoin .*\/etc\/etcd\/etcd\.conf/m,
    );
    await autobase.run('chown', 'etcd', AUTOBASE.settingsFile);
    expect((await autobase.lifeboat('doctor')).stdout).not.toMatch(/^warn +supervisor\.rejoin/m);
  });

  test('a purge removes all that init added to systemd', async () => {
    await autobase.run('systemctl', 'enable', '--now', 'lifeboat-heartbeat.timer');
    await autobase.shell('systemctl stop etcd; dpkg --purge etcd-lifeboat');
    expect(await autobase.run('find', '/etc/systemd', '/etc/polkit-1', '-name', '*lifeboat*')).toBe('');
    expect((await autobase.try('ls', HELPER)).exitCode).toBe(2);
  });

  variant('a new host of Autobase replaces the member', async () => {
    members = [spare, kubespray, debian];
    await prepare(spare, AUTOBASE);
    const [command = 'false'] = joinCommandsIn(
      await debian.run('lifeboat', 'invite', spare.name, '-o', 'json'),
    );
    await spare.shell(`${command} --yes`);
    await spare.run('lifeboat', 'member', 'replace', autobase.name, '--yes');
    await expectMember(spare);
    expect(await etcdctl(spare, 'member', 'list')).not.toContain(autobase.address);
  });
});

async function prepare(host: Host, installer: Installer): Promise<void> {
  installerOf.set(host, installer);
  await bootFresh(lab, host);
  await installEtcd(host, installer, { members, certificates: certificates.path });
  await host.run('dpkg', '-i', `/srv/packages/${basename(builtPackage())}`);
}

function joinCommandsIn(output: string): string[] {
  const { joins } = JSON.parse(output.trim().split('\n').at(-1) ?? '') as { joins: { command: string }[] };
  return joins.map(({ command }) => command);
}

async function etcdctl(host: Host, ...args: string[]): Promise<string> {
  const pki = installerOf.get(host)?.pki ?? '';
  const tls = [`--cacert=${pki}/ca.pem`, `--cert=${pki}/cert.pem`, `--key=${pki}/key.pem`];
  return await host.run('etcdctl', '--endpoints=https://127.0.0.1:2379', ...tls, ...args);
}

async function loseData(host: Host): Promise<void> {
  await host.run('systemctl', 'stop', 'etcd');
  await host.run('rm', '-r', `${installerOf.get(host)?.dataDir ?? ''}/member`);
}

async function expectRejoins(host: Host): Promise<void> {
  await loseData(host);
  await host.run('lifeboat', 'member', 'rejoin', '--yes');
  await expectMember(host);
}

async function expectMember(host: Host): Promise<void> {
  expect(await etcdctl(host, 'get', 'key', '--print-value-only')).toBe('saved');
  await expect.poll(() => host.unit('etcd', 'ActiveState'), PATIENT).toBe('active');
}

async function expectGreen(): Promise<void> {
  const problems = async (): Promise<string[]> => {
    const { stdout } = await debian.lifeboat('doctor', '--all');
    return /^\d+ ok, /m.test(stdout) ? problemsIn(stdout) : [stdout];
  };
  await expect.poll(problems, PATIENT).toEqual([]);
}
