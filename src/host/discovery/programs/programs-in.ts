import { access, constants, realpath, stat } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';

/**
 * Finds programs by name in the order of PATH. Ignores relative directories. Lists a program only once, also when several
 * links lead to it.
 */
export async function programsIn(searchPath: string, names: readonly string[]): Promise<string[]> {
  const found = new Map<string, string>();
  for (const directory of searchPath.split(delimiter)) {
    if (!isAbsolute(directory)) continue;
    for (const name of names) {
      const path = join(directory, name);
      if (!(await isProgram(path))) continue;
      const identity = `${name} ${await realpath(path)}`;
      if (!found.has(identity)) found.set(identity, path);
    }
  }
  return [...found.values()];
}

async function isProgram(path: string): Promise<boolean> {
  try {
    await access(path, constants.X_OK);
    return (await stat(path)).isFile();
  } catch {
    return false;
  }
}
