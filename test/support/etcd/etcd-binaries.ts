import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';

/** If the system has no etcd, tools/prepare.mjs unpacks Debian's packages here. */
const CACHE = join(
  process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'),
  'etcd-lifeboat',
  'etcd-debian',
  'usr',
  'bin',
);

/**
 * Returns the absolute path of `etcd`, `etcdctl` or `etcdutl`. Searches only the directory
 * LIFEBOAT_ETCD_BIN if it is set, else PATH and then the cache. Returns `undefined` if the program
 * is missing. Debian's etcd 3.4 has no etcdutl.
 */
export function findEtcdBinary(name: 'etcd' | 'etcdctl' | 'etcdutl'): string | undefined {
  const chosen = process.env['LIFEBOAT_ETCD_BIN'];
  const directories =
    chosen === undefined ? [...(process.env['PATH'] ?? '').split(delimiter), CACHE] : [chosen];
  return directories.map((directory) => join(directory, name)).find(isExecutable);
}

/** Like `findEtcdBinary`, but throws if the program is missing. */
export function etcdBinary(name: 'etcd' | 'etcdctl'): string {
  const path = findEtcdBinary(name);
  if (path === undefined) throw new Error(`${name} is missing. Run \`npm test\` to download it`);
  return path;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
