import { join } from 'node:path';
import { namesIn, pathExists } from '../../base/files/directories.ts';
import { HELPER_PREFIX } from '../supervisor/control-helper.ts';

const UNITS = '/etc/systemd/system';
const RULES = '/etc/polkit-1/rules.d';

/** Finds the files for systemd and polkit that `hostFiles` names. The .deb's postrm has the same list. */
export async function findFilesOfInit(): Promise<string[]> {
  const units = await namesIn(UNITS);
  const candidates = [
    ...units
      .filter((name) => name.startsWith(HELPER_PREFIX) && !name.endsWith('.d'))
      .map((name) => join(UNITS, name)),
    ...units
      .filter((name) => name.endsWith('.service.d'))
      .flatMap((name) => ['init', 'hold'].map((kind) => join(UNITS, name, `50-lifeboat-${kind}.conf`))),
    ...(await namesIn(RULES))
      .filter((name) => /^50-lifeboat-.+\.rules$/.test(name))
      .map((name) => join(RULES, name)),
  ];
  const present = await Promise.all(candidates.map(pathExists));
  return candidates.filter((_, index) => present[index] === true);
}
