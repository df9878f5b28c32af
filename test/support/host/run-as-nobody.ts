import { execa } from 'execa';
import { chmod, copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LifeboatResult } from '../lifeboat-command.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

/**
 * Runs a JavaScript module as the user nobody. Needs root. The module is copied first, because
 * other users may have no access to the checkout; so it must not import other files.
 *
 * @param wrapper - A command that starts the process, such as `unshare --mount`.
 */
export async function runAsNobody(
  module: string,
  args: readonly string[] = [],
  wrapper: readonly string[] = [],
): Promise<LifeboatResult> {
  await using directory = await temporaryDirectory();
  await chmod(directory.path, 0o755);
  const copy = join(directory.path, 'module.mjs');
  await copyFile(module, copy);
  await chmod(copy, 0o644);
  const asNobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
  const [file = '', ...rest] = [...wrapper, ...asNobody, process.execPath, copy, ...args];
  return await execa(file, rest, {
    cwd: '/',
    env: { HOME: '/tmp', TMPDIR: '/tmp', PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    reject: false,
  });
}
