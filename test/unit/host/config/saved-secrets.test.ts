import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readLogin } from '../../../../src/etcd/client/connection/read-login.ts';
import { keysOf, readSecret } from '../../../../src/mesh/link/shared-secret.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const SECRET = ' a secret of 16 bytes ';

test.each([SECRET, `${SECRET}\n`, `\uFEFF${SECRET}`, `\uFEFF${SECRET}\r\n`])(
  'the file %j has the same password and the same secret',
  async (text) => {
    await using directory = await temporaryDirectory();
    const passwordFile = join(directory.path, 'secret');
    await writeFile(passwordFile, text, { mode: 0o600 });
    expect(await readLogin({ auth: { user: 'root', passwordFile } })).toEqual({
      user: 'root',
      password: SECRET,
    });
    expect(keysOf(await readSecret(passwordFile)).map(String)).toEqual([SECRET, `\uFEFF${SECRET}`]);
  },
);

test('a password file without an end is refused', async () => {
  await expect(readLogin({ auth: { user: 'root', passwordFile: '/dev/zero' } })).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
    message: '/dev/zero is larger than the limit of 64.0 KiB',
  });
});
