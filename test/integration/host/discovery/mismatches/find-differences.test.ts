import { symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { parseEtcdConfigFile } from '../../../../../src/host/config/of-etcd/etcd-config-file.ts';
import { nextEtcdOfUnit } from '../../../../../src/host/discovery/member/find-etcd.ts';
import type { ConfiguredEtcd } from '../../../../../src/host/discovery/mismatches/compare-settings.ts';
import {
  findDifferences,
  type MemberResponse,
  type SettingsCheck,
} from '../../../../../src/host/discovery/mismatches/find-differences.ts';
import { usesClientCertAuth } from '../../../../../src/host/discovery/mismatches/read-switch.ts';
import type { EtcdState } from '../../../../../src/host/supervisor/supervisor.ts';
import { etcdBinary } from '../../../../support/etcd/etcd-binaries.ts';
import { startEtcd, type RunningEtcd } from '../../../../support/etcd/etcd-process.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;

function configuredFor({ name, endpoint, peerUrl, dataDir }: RunningEtcd): ConfiguredEtcd {
  return { memberName: name, endpoint, peerUrls: [peerUrl], dataDir };
}

async function differences(
  configured: ConfiguredEtcd,
  state: EtcdState,
  member: MemberResponse = { answers: true },
): Promise<string | undefined> {
  const supervisor = { state: () => Promise.resolve(state) };
  const discovery = { parseYaml: parseEtcdConfigFile, systemctl: 'systemctl' };
  return await findDifferences({ configured, supervisor, discovery }, member, NEVER);
}

test('an etcd that matches has no differences, also through a link and without a known process', async () => {
  await using etcd = await startEtcd();
  await using scratch = await temporaryDirectory();
  const link = join(scratch.path, 'link');
  await symlink(etcd.dataDir, link);
  const configured = configuredFor(etcd);
  for (const dataDir of [etcd.dataDir, link]) {
    expect(
      await differences({ ...configured, dataDir }, { state: 'running', pid: etcd.pid }),
    ).toBeUndefined();
    // The state from a command has no process ID.
    expect(await differences({ ...configured, dataDir }, { state: 'running' })).toBeUndefined();
  }
});

test('an etcd that exits during the look, as a removed member does, has no differences', async () => {
  await using etcd = await startEtcd();
  const look = () => differences(configuredFor(etcd), { state: 'running', pid: etcd.pid });
  const looks: Promise<string | undefined>[] = [];
  // Each look is at another step when etcd exits.
  while (looks.length < 40) {
    looks.push(look());
    await sleep(1);
  }
  process.kill(etcd.pid, 'SIGKILL');
  expect(new Set(await Promise.all([...looks, look()]))).toEqual(new Set([undefined]));
});

test('a supervisor that controls another etcd is found', async () => {
  await using etcd = await startEtcd();
  await using other = await startEtcd();
  expect(await differences(configuredFor(etcd), { state: 'running', pid: other.pid })).toContain(
    `(process ${other.pid}): etcd.dataDir is ${etcd.dataDir}, but etcd uses ${other.dataDir}`,
  );
});

test('an etcd that runs while its supervisor reports a stopped one is found', async () => {
  await using etcd = await startEtcd();
  const configured = configuredFor(etcd);
  expect(await differences(configured, { state: 'stopped' })).toMatch(
    new RegExp(`reports that etcd is stopped, but process ${etcd.pid} .* has ${etcd.dataDir}/member`),
  );
  const elsewhere = { ...configured, dataDir: `${etcd.dataDir}-other` };
  const member = { answers: true, memberId: '00000000000000aa' };
  expect(await differences(elsewhere, { state: 'stopped' }, member)).toContain(
    `member 00000000000000aa responds at etcd.endpoint ${etcd.endpoint}`,
  );
});

/** A systemctl that reports a stopped unit with this command. */
async function systemctlFor(directory: string, etcd: RunningEtcd, dataDir: string): Promise<string> {
  const urls = `--listen-client-urls ${etcd.endpoint} --listen-peer-urls ${etcd.peerUrl}`;
  const flags = `--name ${etcd.name} --data-dir ${dataDir} ${urls} --initial-advertise-peer-urls ${etcd.peerUrl}`;
  const program = etcdBinary('etcd');
  const start = `{ path=${program} ; argv[]=${program} ${flags} ; ignore_errors=no ; }`;
  const path = join(directory, 'systemctl');
  const lines = [
    '#!/bin/sh',
    `cat <<'END'`,
    'LoadState=loaded',
    'MainPID=0',
    `ExecStart=${start}`,
    'END',
    '',
  ];
  await writeFile(path, lines.join('\n'), { mode: 0o755 });
  return path;
}

test('a stopped etcd that its unit would start on other data is found', async () => {
  await using etcd = await startEtcd();
  await using scratch = await temporaryDirectory();
  await etcd.stop();
  const supervisor = { state: () => Promise.resolve({ state: 'stopped' } as const) };
  const findAt = async (dataDir: string): Promise<string | undefined> => {
    const systemctl = await systemctlFor(scratch.path, etcd, dataDir);
    const discovery = { parseYaml: parseEtcdConfigFile, systemctl };
    const check: SettingsCheck = {
      configured: configuredFor(etcd),
      supervisor,
      discovery,
      nextStart: async (signal) => ({
        source: 'etcd.service',
        etcd: await nextEtcdOfUnit('etcd.service', { ...discovery, signal }),
      }),
    };
    return await findDifferences(check, { answers: false }, NEVER);
  };
  expect(await findAt(etcd.dataDir)).toBeUndefined();
  expect(await findAt('/elsewhere')).toBe(
    `the configuration does not match the command of etcd.service, which starts etcd: etcd.dataDir is ${etcd.dataDir}, but etcd uses /elsewhere`,
  );
});

test('a stopped etcd without a known command has no differences', async () => {
  await using etcd = await startEtcd();
  await etcd.stop();
  expect(await differences(configuredFor(etcd), { state: 'stopped' }, { answers: false })).toBeUndefined();
});

test('whether etcd takes users from client certificates is read from its flags, or unknown', async () => {
  await using plain = await startEtcd();
  await using strict = await startEtcd({ flags: ['--client-cert-auth'] });
  const ask = async (etcd: RunningEtcd, state: EtcdState): Promise<boolean | undefined> => {
    const supervisor = { state: () => Promise.resolve(state) };
    const discovery = { parseYaml: parseEtcdConfigFile, systemctl: 'systemctl' };
    return await usesClientCertAuth({ configured: configuredFor(etcd), supervisor, discovery }, NEVER);
  };
  expect(await ask(plain, { state: 'running', pid: plain.pid })).toBe(false);
  expect(await ask(strict, { state: 'running', pid: strict.pid })).toBe(true);
  expect(await ask(strict, { state: 'stopped' })).toBeUndefined();
});

test('another process that has the data open is found', async () => {
  await using etcd = await startEtcd();
  const reader = execa('tail', ['-f', join(etcd.dataDir, 'member', 'snap', 'db')], {
    reject: false,
    detached: true,
    stdout: 'ignore',
  });
  const state = { state: 'running', pid: etcd.pid } as const;
  try {
    await expect
      .poll(() => differences(configuredFor(etcd), state))
      .toContain(`another process than etcd uses its data: process ${reader.pid ?? 0} (tail -f`);
  } finally {
    reader.kill('SIGKILL');
    await reader;
  }
  expect(await differences(configuredFor(etcd), state)).toBeUndefined();
});
