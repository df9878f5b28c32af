import { chmod, lchown, open, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { syncDirectory } from '../../base/files/durable-file.ts';

interface Ownership {
  readonly uid: number;
  readonly gid: number;
}

/**
 * Changes the owner of a directory tree and syncs it to disk: files first, then directories,
 * bottom-up. The agent has created them as its own user, but etcd may run as another user
 * (k0sproject/k0s 891).
 */
export async function adoptTree(root: string, owner: Ownership, mode: number): Promise<void> {
  for (const entry of await readdir(root, { withFileTypes: true })) {
    const path = join(root, entry.name);
    if (entry.isDirectory()) await adoptTree(path, owner, mode);
    else await adoptFile(path, owner);
  }
  await lchown(root, owner.uid, owner.gid);
  await chmod(root, mode);
  await syncDirectory(root);
}

async function adoptFile(path: string, owner: Ownership): Promise<void> {
  await lchown(path, owner.uid, owner.gid);
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Converts `etcd:etcd` or `998:997` to numbers. Looks names up in /etc/passwd and /etc/group.
 *
 * @throws {AgentError} `CONFIG_INVALID` if this host does not know a name.
 */
export async function parseOwner(owner: string): Promise<{ uid: number; gid: number }> {
  const [user = '', group = user] = owner.split(':');
  return { uid: await idOf(user, '/etc/passwd'), gid: await idOf(group, '/etc/group') };
}

async function idOf(name: string, file: string): Promise<number> {
  if (/^\d+$/.test(name)) return Number(name);
  const lines = (await readFile(file, 'utf8')).split('\n').map((line) => line.split(':'));
  const id = lines.find((fields) => fields[0] === name)?.[2];
  if (id === undefined) throw new AgentError('CONFIG_INVALID', `etcd.owner: ${name} is not in ${file}`);
  return Number(id);
}
