import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';
import { etcdToRun, type ProgramSources } from '../../../../../src/host/discovery/programs/etcd-to-run.ts';
import { etcdVersion } from '../../../../../src/host/discovery/programs/etcd-version.ts';
import { configuredKind } from '../../../../../src/host/supervisor-kinds/configured-kind.ts';
import { etcdBinary } from '../../../../support/etcd/etcd-binaries.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
const here = etcdBinary('etcd');
const version = await etcdVersion({ etcdPath: here, searchPath: '' }, NEVER);

async function versionToRun(
  launch: ProgramSources,
  running: string | undefined,
): Promise<string | undefined> {
  return (await etcdToRun(launch, running, NEVER)).version;
}

/** Returns how the agent finds the program of etcd with this section `supervisor`. */
function programOf(supervisor: object): NonNullable<ProgramSources['startProgram']> {
  const etcd = {
    memberName: 'm1',
    endpoint: 'http://127.0.0.1:2379',
    peerUrls: ['http://127.0.0.1:2380'],
    dataDir: '/var/lib/etcd',
  };
  const config = parseConfig(JSON.stringify({ agent: { name: 'h1' }, etcd, supervisor }), 'config.yaml');
  return (signal) => configuredKind(config).startProgram(signal);
}

async function program(directory: string, name: string, script: string): Promise<string> {
  const path = join(directory, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `#!/bin/sh\n${script}\n`);
  await chmod(path, 0o755);
  return path;
}

test('the etcd that will run is the one that is named, or that the command or the unit starts, before the one that runs', async () => {
  await using directory = await temporaryDirectory();
  const upgraded = await program(directory.path, 'new/etcd', 'echo "etcd Version: 9.9.9"');
  const systemctl = await program(
    directory.path,
    'systemctl',
    `echo 'ExecStart={ path=${upgraded} ; argv[]=${upgraded} --name m1 ; ignore_errors=no ; start_time=[n/a] }'`,
  );
  const searchPath = '';
  const ofUnit = programOf({ kind: 'systemd', systemctl });
  const ofCommand = programOf({ kind: 'process', command: [upgraded] });

  expect(await versionToRun({ etcdPath: here, startProgram: ofUnit, searchPath }, '3.3.0')).toBe(version);
  expect(await versionToRun({ startProgram: ofCommand, searchPath }, '3.3.0')).toBe('9.9.9');
  expect(await versionToRun({ startProgram: ofUnit, searchPath }, '3.3.0')).toBe('9.9.9');
  expect(await versionToRun({ searchPath: dirname(here) }, '3.3.0')).toBe('3.3.0');
  expect(await versionToRun({ searchPath: dirname(here) }, undefined)).toBe(version);
  expect(await versionToRun({ searchPath }, undefined)).toBeUndefined();
});

test('a wrapper is not run to be asked for a version, and a systemd that cannot be asked is passed over', async () => {
  await using directory = await temporaryDirectory();
  const ran = join(directory.path, 'ran');
  const wrapper = await program(directory.path, 'start-etcd', `touch ${ran}`);
  const launch = { startProgram: programOf({ kind: 'process', command: [wrapper] }), searchPath: '' };
  expect(await versionToRun(launch, '3.4.23')).toBe('3.4.23');
  await expect(readFile(ran)).rejects.toThrow('ENOENT');
  const ofUnit = programOf({ kind: 'systemd', systemctl: join(directory.path, 'none') });
  expect(await versionToRun({ startProgram: ofUnit, searchPath: '' }, '3.4.23')).toBe('3.4.23');
});

test('a test restore may run the program itself, and one on PATH only where it is of the minor release that runs', async () => {
  await using directory = await temporaryDirectory();
  const alike = await program(directory.path, 'alike/etcd', 'echo "etcd Version: 3.4.99"');
  const searchPath = dirname(alike);
  expect(await etcdToRun({ etcdPath: here, searchPath }, undefined, NEVER)).toEqual({ version, path: here });
  expect(await etcdToRun({ searchPath }, '3.4.1', NEVER)).toEqual({ version: '3.4.1', path: alike });
  expect(await etcdToRun({ searchPath }, '3.5.1', NEVER)).toEqual({ version: '3.5.1' });
  expect(await etcdToRun({ searchPath }, undefined, NEVER)).toEqual({ version: '3.4.99', path: alike });
  expect(await etcdToRun({ searchPath: '' }, undefined, NEVER)).toEqual({});
});
