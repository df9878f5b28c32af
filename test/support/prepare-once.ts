import { execa } from 'execa';
import { fileURLToPath } from 'node:url';

/**
 * Runs before the first test of a project. Installs missing dependencies and etcd, and builds the
 * program.
 */
export async function setup(): Promise<void> {
  await execa(process.execPath, [
    fileURLToPath(new URL('../../tools/prepare.mjs', import.meta.url)),
    '--quiet',
  ]);
}
