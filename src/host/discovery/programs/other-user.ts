import { basename, dirname } from 'node:path';
import { shellWord } from '../../../base/text/shell-word.ts';

/** In the state directory. It has the copy of etcd from the image of a container. */
export const IMAGE_PROGRAMS = 'image-programs';

/** No account has this ID (systemd: UIDS-GIDS.md), so no other process can look into its programs. */
const UNUSED_ID = 65_529;
/** Descriptor 3 leads to the program, and a shell has none above 9. */
const FIRST_DESCRIPTOR = 4;
export const MAX_OPEN_PATHS = 6;

export interface OtherUser {
  readonly uid: number;
  readonly gid: number;
  /** The user reaches these through open descriptors, because the directories above are root's. */
  readonly paths: readonly string[];
}

/** Returns the user for a program from an image, which never runs as root. Otherwise `undefined`. */
export function userOfProgram(program: string, paths: readonly string[] = []): OtherUser | undefined {
  const isFromImage = basename(dirname(dirname(program))) === IMAGE_PROGRAMS;
  return isFromImage && process.geteuid?.() === 0 ? { uid: UNUSED_ID, gid: UNUSED_ID, paths } : undefined;
}

/** Returns the command with which root runs etcd as another user. Its process ID stays the same. */
export function commandAs(
  user: OtherUser | undefined,
  [program = '', ...flags]: readonly string[],
): string[] {
  if (user === undefined) return [program, ...flags];
  const opened = [dirname(program), ...user.paths].map(
    (path, at) => `${FIRST_DESCRIPTOR - 1 + at}<${shellWord(path)}`,
  );
  // etcd takes the last of two equal flags. The first shows in the process list whose data it is.
  const repeated = flags.flatMap((flag) => [
    ...new Set([flag, flag.replace(/(?<==).*/s, (value) => pathFor(user, value))]),
  ]);
  return [
    ...['/bin/sh', '-c', `exec "$@" ${opened.join(' ')}`, 'sh'],
    ...['setpriv', `--reuid=${user.uid}`, `--regid=${user.gid}`, '--clear-groups', '--no-new-privs', '--'],
    ...[`/proc/self/fd/3/${basename(program)}`, ...repeated],
  ];
}

/** Returns how the command of `commandAs` reaches a path. Any other text stays. */
export function pathFor({ paths }: OtherUser, text: string): string {
  const opened = paths.find((path) => text === path || text.startsWith(`${path}/`));
  if (opened === undefined) return text;
  return `/proc/self/fd/${FIRST_DESCRIPTOR + paths.indexOf(opened)}${text.slice(opened.length)}`;
}
