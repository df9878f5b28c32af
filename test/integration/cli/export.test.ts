import { readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { ControlHandlers } from '../../../src/agent/http/control-handlers.ts';
import { AgentError } from '../../../src/base/errors/agent-error.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const ID = '20261123T143000Z-h1-r5-0a1b2c';
const PARTS = Array.from({ length: 40 }, (_, index) => Buffer.alloc(256 * 1024, index));

async function openScene(handler: ControlHandlers['snapshot.export']) {
  const agent = await startControlAgent({ 'snapshot.export': handler });
  const directory = await temporaryDirectory();
  onTestFinished(async () => {
    await agent[Symbol.asyncDispose]();
    await directory[Symbol.asyncDispose]();
  });
  const exportTo = (path: string) =>
    typed(['--socket', agent.socketPath, 'snapshot', 'export', 'latest', path], {
      workingDirectory: directory.path,
    });
  return { directory: directory.path, exportTo };
}

const sendAll: ControlHandlers['snapshot.export'] = async (_params, { sendData }) => {
  for (const part of PARTS) await sendData(part);
  return { id: ID, sha256: 'a'.repeat(64), sizeBytes: 40 * 256 * 1024 };
};

test('the command writes the file itself, readable only for its user', async () => {
  const { directory, exportTo } = await openScene(sendAll);
  expect(await exportTo('etcd.db')).toMatchObject({ exitCode: 0 });
  const path = join(directory, 'etcd.db');
  expect((await readFile(path)).equals(Buffer.concat(PARTS))).toBe(true);
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  expect(await readdir(directory)).toEqual(['etcd.db']);
});

test('an export replaces nothing', async () => {
  const { directory, exportTo } = await openScene(sendAll);
  await writeFile(join(directory, 'etcd.db'), 'precious');
  const { exitCode, stderr } = await exportTo('etcd.db');
  expect([exitCode, stderr]).toEqual([3, expect.stringContaining('EXPORT_TARGET_EXISTS')]);
  expect(await readFile(join(directory, 'etcd.db'), 'utf8')).toBe('precious');
});

test('an export into a missing directory names it', async () => {
  const { directory, exportTo } = await openScene(sendAll);
  const { stderr } = await exportTo('absent/etcd.db');
  expect(stderr).toContain(`EXPORT_TARGET_UNWRITABLE: cannot write to ${join(directory, 'absent')}`);
});

test('nothing remains of a snapshot that proves to be damaged at its end', async () => {
  const { directory, exportTo } = await openScene(async (params, context) => {
    await sendAll(params, context);
    throw new AgentError('SNAPSHOT_HASH_MISMATCH', 'SHA-256 is wrong');
  });
  expect((await exportTo('etcd.db')).stderr).toContain('SNAPSHOT_HASH_MISMATCH');
  expect(await readdir(directory)).toEqual([]);
});
