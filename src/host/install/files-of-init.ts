import { join } from 'node:path';
import { namesIn } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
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
  const present = await Promise.all(candidates.map(isOfInit));
  return candidates.filter((_, index) => present[index] === true);
}

/** With another state directory, a drop-in can enforce a hold that the uninstallation does not know. */
async function isOfInit(path: string): Promise<boolean> {
  const text = await readTextIfPresent(path);
  const holds = text?.match(/^Condition.*\/hold$/gm) ?? [];
  return text !== undefined && holds.every((line) => /\/var\/lib\/etcd-lifeboat[^/]*\/hold$/.test(line));
}
