import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { messageOf } from '../../../../src/base/errors/agent-error.ts';
import { readRecord } from '../../../../src/host/install/plan-install.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

test.each([
  ['', 'is empty'],
  ['{"version": 1, "rel', 'is not JSON'],
])('the error for the installation record %j names a command that sets it aside', async (text, found) => {
  await using directory = await temporaryDirectory();
  const prefix = join(directory.path, "the operator's programs");
  const path = join(prefix, 'lib/etcd-lifeboat/installed.json');
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, text);

  const error = await readRecord(prefix).catch((thrown: unknown) => thrown);

  expect(error).toMatchObject({ code: 'STATE_DAMAGED' });
  expect(messageOf(error)).toContain(`${path}: the file ${found}`);
  await execa('sh', ['-c', /`(mv [^`]+)`/.exec(messageOf(error))?.[1] ?? 'false']);
  expect(await readRecord(prefix)).toBeUndefined();
});

test('the installation record of a newer release is refused by name', async () => {
  await using prefix = await temporaryDirectory();
  const path = join(prefix.path, 'lib/etcd-lifeboat/installed.json');
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, '{"version": 2, "writtenBy": "0.4.0"}');

  await expect(readRecord(prefix.path)).rejects.toMatchObject({
    code: 'FORMAT_TOO_NEW',
    message: `${path}: the file was written by 0.4.0 (format version 2): upgrade this host`,
  });
});
