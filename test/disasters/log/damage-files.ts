import { open, readdir, readFile, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import type { SeededRandom } from '../../simulation/seeded-random.ts';

/** @param pattern - For the path below the directory. */
export async function filesMatching(directory: string, pattern: RegExp): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  return paths.filter((path) => pattern.test(path.slice(directory.length + 1)));
}

const NAMES = {
  piece: /^(?!.*\.partial$)log\/.*\/\d{13}/,
  copy: /\.db(\.\w+\.age)?$/,
  manifest: /manifest\.json$/,
};

export interface FileDamage {
  readonly how: 'remove' | 'cut' | 'change';
  readonly what: keyof typeof NAMES;
}

/** Damages a random piece of the second half, or a file of the newest snapshot. Returns its path. */
export async function damageFile(
  directory: string,
  { how, what }: FileDamage,
  random: SeededRandom,
): Promise<string> {
  const files = (await filesMatching(directory, NAMES[what]))
    .filter((path) => !/\/(\.|outgoing|incoming)/.test(path))
    .sort();
  const file = random.pick(files.slice(what === 'piece' ? Math.floor(files.length / 2) : -1));
  const bytes = await readFile(file);
  const at = random.below(bytes.length - 1);
  if (how === 'remove') await rm(file);
  else if (how === 'cut') await truncate(file, at);
  else {
    await using handle = await open(file, 'r+');
    await handle.write(Buffer.of(bytes.readUInt8(at) ^ 1), 0, 1, at);
  }
  return file;
}
