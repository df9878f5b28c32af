import { posix } from 'node:path';
import { IDENTITY_FLAGS, readEtcdCommand, urlsOf } from '../of-etcd/etcd-command.ts';
import type { ConfigSections } from '../sections/config-schema.ts';
import { etcdCommandIn } from '../sections/supervisor.ts';
import type { Problem } from '../yaml/problem.ts';

type EtcdSection = ConfigSections['etcd'];

interface Sections {
  readonly etcd?: EtcdSection | undefined;
  readonly supervisor?: ConfigSections['supervisor'] | undefined;
}

const PATH = ['supervisor', 'command'];

/**
 * Returns the differences between the flags in `supervisor.command` and the section `etcd`.
 *
 * @param etcdFile - The content of the command's `--config-file`, if it is readable.
 */
export function commandProblems({ etcd, supervisor }: Sections, etcdFile?: unknown): Problem[] {
  const command = supervisor === undefined ? undefined : etcdCommandIn(supervisor);
  if (etcd === undefined || command === undefined) return [];
  const { configFile, values } = readEtcdCommand(command);
  if (configFile !== undefined) return etcdFile === undefined ? [] : fileProblems(etcd, etcdFile);
  return IDENTITY_FLAGS.flatMap(([flag, key]) => {
    const value = values.get(flag);
    if (value === undefined || isSame(etcd, key, value)) return [];
    return [{ path: PATH, message: `--${flag} must have the same value as etcd.${key}` }];
  });
}

/**
 * With a `--config-file`, etcd ignores flags and variables. A key that is missing in the file has
 * etcd's default.
 */
function fileProblems(etcd: EtcdSection, etcdFile: unknown): Problem[] {
  const keys = (typeof etcdFile === 'object' ? etcdFile : null) as Readonly<Record<string, unknown>> | null;
  return IDENTITY_FLAGS.flatMap(([flag, key]) => {
    const value = keys?.[flag];
    // etcd takes `name: 1` as the text "1".
    const found =
      typeof value === 'number' || (typeof value === 'string' && value !== '') ? String(value) : undefined;
    if (found === undefined ? etcd[key] === undefined : isSame(etcd, key, found)) return [];
    const message =
      found === undefined
        ? `${flag} is missing in the --config-file, but etcd.${key} is set`
        : `${flag} in the --config-file must have the same value as etcd.${key}`;
    return [{ path: PATH, message }];
  });
}

/**
 * Returns why parts of the section `etcd` were not compared with etcd's own settings. `undefined`
 * if all were.
 */
export function uncheckedSettings({ etcd, supervisor }: Sections, etcdFile?: unknown): string | undefined {
  if (etcd === undefined || supervisor === undefined) return undefined;
  const command = etcdCommandIn(supervisor);
  if (command === undefined)
    return 'the flags of etcd are unknown, because the agent does not run etcd itself';
  const { configFile, values } = readEtcdCommand(command);
  if (configFile !== undefined) {
    return etcdFile === undefined ? `${configFile} is not readable` : undefined;
  }
  const missing = IDENTITY_FLAGS.filter(([flag, key]) => !values.has(flag) && etcd[key] !== undefined);
  if (missing.length === 0) return undefined;
  const flags = missing.map(([flag]) => `--${flag}`).join(', ');
  return `supervisor.command does not contain ${flags}; a script or the environment may set them`;
}

function isSame(etcd: EtcdSection, key: (typeof IDENTITY_FLAGS)[number][1], value: string): boolean {
  if (key === 'memberName') return value === etcd.memberName;
  if (key === 'peerUrls') return sameSet(urlsOf(value), etcd.peerUrls);
  return posix.resolve('/', value) === etcd[key];
}

function sameSet(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((item) => right.includes(item));
}
