import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as z from 'zod';
import { readInputText, readPemFile } from '../../../../src/base/files/input-file.ts';
import { examineStateFile } from '../../../../src/base/files/state-file.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

async function fileWith(content: string | Buffer): Promise<string> {
  const directory = await temporaryDirectory();
  onTestFinished(() => directory[Symbol.asyncDispose]());
  const path = join(directory.path, 'file');
  await writeFile(path, content);
  return path;
}

test.each([
  ['UTF-8', Buffer.from('pä\nss\n')],
  ['UTF-8 with a byte order mark and CRLF', Buffer.from('\uFEFFpä\r\nss\r\n')],
  ['UTF-16 LE', Buffer.from('\uFEFFpä\r\nss\r\n', 'utf16le')],
  ['UTF-16 BE', Buffer.from('\uFEFFpä\nss\n', 'utf16le').swap16()],
])('a file in %s has the same text', async (_form, bytes) => {
  expect(await readInputText(await fileWith(bytes), 100)).toBe('pä\nss\n');
});

test('a file may have the size of the limit, and not a byte more', async () => {
  const path = await fileWith('x'.repeat(65_537));
  expect(await readInputText(path, 65_537)).toHaveLength(65_537);
  await expect(readInputText(path, 65_536)).rejects.toThrow(`${path} is larger than the limit of 64`);
});

test('a file without an end is refused', async () => {
  await expect(readPemFile('/dev/zero')).rejects.toThrow('larger than the limit of 4');
});

test.each([
  ['too large', ' '.repeat(17 << 20), { state: 'damaged', problem: 'the file is larger than 16.0 MiB' }],
  [
    'too deep',
    '['.repeat(1 << 20),
    { state: 'damaged', problem: 'the file is nested deeper than 64 levels' },
  ],
  ['full of brackets in a text', `"\\"${'['.repeat(99)}"`, { state: 'read', value: `"${'['.repeat(99)}` }],
  ['saved on Windows', '\uFEFF{}\r\n', { state: 'read', value: {} }],
])('examines a state file that is %s', async (_what, text, found) => {
  expect(await examineStateFile(await fileWith(text), z.unknown())).toEqual(found);
});
