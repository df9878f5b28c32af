import { once } from 'node:events';
import { mkdir, open, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { asAgentError, type AgentError } from '../../../src/base/errors/agent-error.ts';
import { atPath } from '../../../src/base/errors/file-system-error.ts';
import {
  canSyncDirectory,
  requireDirectorySync,
  writeTextDurably,
} from '../../../src/base/files/durable-file.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const isRoot = process.getuid?.() === 0;

async function failureOf(work: Promise<unknown>): Promise<AgentError> {
  return await work.then(
    () => {
      throw new Error('the work did not fail');
    },
    (error: unknown) => asAgentError(error),
  );
}

test.skipIf(!isRoot)(
  'a full and a read-only file system are named with path and host (needs root to mount)',
  async () => {
    await using directory = await temporaryDirectory();
    const disk = join(directory.path, 'disk');
    const path = join(disk, 'file');
    await mkdir(disk);
    await execa('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', disk]);
    try {
      const full = await failureOf(writeTextDurably(path, 'x'.repeat(1 << 20)));
      expect(full).toMatchObject({ code: 'NO_SPACE', details: { path: disk } });
      expect(full.message).toContain(`${path}.partial on ${hostname()}: the file system is full`);

      await execa('mount', ['-o', 'remount,ro', disk]);
      const readOnly = await failureOf(writeTextDurably(path, 'x'));
      expect(readOnly).toMatchObject({ code: 'FILE_SYSTEM_READ_ONLY', details: { path: disk } });
    } finally {
      await execa('umount', [disk]);
    }
  },
);

test('a forbidden path is named', async () => {
  // Even root cannot create a file here.
  const path = '/sys/lifeboat-test';
  expect(await failureOf(writeFile(path, ''))).toMatchObject({ code: 'PATH_FORBIDDEN', details: { path } });
});

test('an error of an open file gets the path of the file', async () => {
  await using processes = await open('/proc', 'r');
  expect(await failureOf(atPath('/proc', processes.sync()))).toMatchObject({
    code: 'FILE_SYSTEM_UNSUITABLE',
    details: { path: '/proc' },
  });
});

test('errors of sockets and programs are no errors of the file system', async () => {
  await using directory = await temporaryDirectory();
  const server = createServer().listen(join(directory.path, 'missing', 'socket'));
  const [socketError] = (await once(server, 'error').catch((error: unknown) => [error])) as [unknown];
  expect(asAgentError(socketError).code).toBe('INTERNAL');
  const spawnError = Object.assign(new Error('spawn /x ENOENT'), {
    code: 'ENOENT',
    syscall: 'spawn /x',
    path: '/x',
  });
  expect(asAgentError(spawnError, 'COMMAND_FAILED').code).toBe('COMMAND_FAILED');
});

// The kernel refuses to sync directories in /proc with EINVAL, like those of an SMB share.
test('a directory that cannot be synced is accepted, except where names must survive a power failure', async () => {
  await using directory = await temporaryDirectory();
  expect(await canSyncDirectory(directory.path)).toBe(true);
  await requireDirectorySync(directory.path);
  expect(await canSyncDirectory('/proc')).toBe(false);
  await expect(requireDirectorySync('/proc')).rejects.toMatchObject({ code: 'FILE_SYSTEM_UNSUITABLE' });
});
