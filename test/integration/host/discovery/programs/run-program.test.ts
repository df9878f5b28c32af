import { chmod, chown, copyFile, mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { etcdVersion } from '../../../../../src/host/discovery/programs/etcd-version.ts';
import { runProgram } from '../../../../../src/host/discovery/programs/run-program.ts';
import { etcdBinary } from '../../../../support/etcd/etcd-binaries.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const OPTIONS = { signal: new AbortController().signal, timeoutMs: 10_000 };
const ROOT = process.getuid?.() === 0;

/** A directory with a program that prints its user and groups. */
async function programDirectory() {
  const scratch = await temporaryDirectory();
  await chmod(scratch.path, 0o755);
  const directory = join(scratch.path, 'bin');
  await mkdir(directory);
  const program = join(directory, 'etcd');
  await writeFile(program, '#!/bin/sh\nid -u; id -G\n', { mode: 0o755 });
  return { directory, program, [Symbol.asyncDispose]: () => scratch[Symbol.asyncDispose]() };
}

test('the installed etcd runs', async () => {
  const search = { etcdPath: etcdBinary('etcd'), searchPath: '' };
  expect(await etcdVersion(search, OPTIONS.signal)).toMatch(/^3\./);
});

test('the version of a program is remembered, until its file or the arguments change', async () => {
  await using at = await programDirectory();
  const ask = (...flags: string[]) => runProgram(at.program, [...flags, '--version'], OPTIONS);
  expect(await ask()).not.toBe(await ask());

  await copyFile(etcdBinary('etcd'), at.program);
  const first = await ask();
  expect(first.stdout).toContain('etcd Version');
  expect(await ask()).toBe(first);
  expect((await ask('--no-such-flag')).stderr).toContain('flag provided but not defined');

  await chmod(at.directory, 0o777);
  await expect(ask()).rejects.toMatchObject({ code: 'PROGRAM_WRITABLE' });
  await chmod(at.directory, 0o755);
  await copyFile('/bin/true', at.program);
  expect((await ask()).stdout).not.toContain('etcd Version');
});

test('a program that other users can change does not run', async () => {
  await using at = await programDirectory();
  const link = join(at.directory, '..', 'link');
  await symlink(at.program, link);
  for (const [path, mode] of [
    [at.program, 0o777],
    [at.directory, 0o777],
  ] as const) {
    await chmod(path, mode);
    for (const program of [at.program, link]) {
      await expect(runProgram(program, [], OPTIONS)).rejects.toMatchObject({ code: 'PROGRAM_WRITABLE' });
    }
    await chmod(path, 0o755);
  }
  expect((await runProgram(link, [], OPTIONS)).exitStatus).toBe(0);
});

test.skipIf(!ROOT)(
  'root runs the program of another user with the rights of that user (needs root)',
  async () => {
    await using at = await programDirectory();
    expect((await runProgram(at.program, [], OPTIONS)).stdout).toMatch(/^0\n/);
    await chown(at.program, 65_533, 65_533);
    expect((await runProgram(at.program, [], OPTIONS)).stdout).toBe('65533\n65533');
    await chown(at.directory, 65_532, 65_532);
    await expect(runProgram(at.program, [], OPTIONS)).rejects.toThrow('belongs to user 65533 and 65532');
  },
);
