import { readFileSync } from 'node:fs';

/** The address and the maintainer of the project. package.json is their only place. */
interface Project {
  readonly homepage?: string;
  /** `NAME <EMAIL>` */
  readonly author?: string;
}

export const PROJECT = JSON.parse(
  readFileSync(new URL('../package.json', import.meta.url), 'utf8'),
) as Project;

/** dpkg requires an address. The domain `invalid` is reserved, so this one reaches nobody. */
export const MAINTAINER = PROJECT.author ?? 'Maintainer not set <unset@etcd-lifeboat.invalid>';

export function describeUnset({ homepage, author }: Project): string[] {
  return [
    ...(homepage === undefined ? ['the address of the project is unset: `homepage` in package.json'] : []),
    ...(author === undefined ? ['the maintainer is unset: `author` in package.json, as "NAME <EMAIL>"'] : []),
  ];
}
