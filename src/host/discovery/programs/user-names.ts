import { readTextIfPresent } from '../../../base/files/durable-file.ts';

/**
 * Returns the name of a user ID from /etc/passwd, or `undefined` for a user from another source,
 * such as LDAP.
 */
export async function nameOfUser(id: number, file = '/etc/passwd'): Promise<string | undefined> {
  return nameIn((await readTextIfPresent(file)) ?? '', id);
}

/** Returns the name of a group ID from /etc/group. */
export async function nameOfGroup(id: number, file = '/etc/group'): Promise<string | undefined> {
  return nameIn((await readTextIfPresent(file)) ?? '', id);
}

/** The third field of a line is the ID in both files. */
function nameIn(text: string, id: number): string | undefined {
  for (const line of text.split('\n')) {
    const [name, , number] = line.split(':');
    if (number === String(id)) return name;
  }
  return undefined;
}

/** Returns the ID of a group from /etc/group, or `undefined` for an unknown group. */
export async function idOfGroup(name: string, file = '/etc/group'): Promise<number | undefined> {
  const text = (await readTextIfPresent(file)) ?? '';
  const line = text.split('\n').find((candidate) => candidate.startsWith(`${name}:`));
  return line === undefined ? undefined : Number(line.split(':')[2]);
}
