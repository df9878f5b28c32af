import { AgentError } from '../../base/errors/agent-error.ts';
import { agentUnitText, polkitRuleText, serviceUnitText } from './adapt-unit.ts';
import type { InstallInput } from './install-input.ts';

/** One file of an installation. */
export interface InstallFile {
  readonly path: string;
  readonly mode: number;
  /** Default: root's group. */
  readonly groupId?: number;
  readonly content: { readonly text: string } | { readonly source: string };
}

/** The files of an unpacked tarball or an npm package. */
export interface Distribution {
  readonly root: string;
  /** `path` is relative to the prefix. The file comes from `source`, or else from the same path below `root`. */
  readonly files: readonly { readonly path: string; readonly mode: number; readonly source?: string }[];
  /** The Node of the system that runs the program, if the files contain none. */
  readonly systemNode?: string;
  /** The texts of `lib/etcd-lifeboat/systemd/`, by file name. */
  readonly systemd: ReadonlyMap<string, string>;
}

/** Exists while the timer of the heartbeat is enabled. */
export const HEARTBEAT_TIMER_LINK = '/etc/systemd/system/timers.target.wants/lifeboat-heartbeat.timer';

/** The path of the installation record. */
export function recordPath(prefix: string): string {
  return `${prefix}/lib/etcd-lifeboat/installed.json`;
}

/**
 * Returns all files of an installation, in the order to write them. The drop-in for etcd comes before the units of the agent,
 * because the agent depends on it.
 */
export function installLayout(distribution: Distribution, input: InstallInput): InstallFile[] {
  const { root, files, systemNode } = distribution;
  const copied = files
    .filter(({ path }) => path !== 'bin/lifeboat')
    .map(({ path, mode, source = `${root}/${path}` }) => ({
      path: `${input.prefix}/${path}`,
      mode,
      content: { source },
    }));
  const systemd = [...distribution.systemd].map(([name, text]) => systemFile(name, text, input));
  const isUnit = ({ path }: InstallFile): boolean => path.endsWith('.service');
  return [
    ...copied,
    {
      path: `${input.prefix}/bin/lifeboat`,
      mode: 0o755,
      content: { text: wrapperText(`${input.prefix}/lib/etcd-lifeboat`, systemNode) },
    },
    ...systemd.filter((file) => !isUnit(file)),
    ...systemd.filter(isUnit),
  ];
}

function systemFile(name: string, text: string, input: InstallInput): InstallFile {
  const file = (path: string, content: string): InstallFile => ({
    path,
    mode: 0o644,
    content: { text: content },
  });
  if (name === 'etcd-hold.conf')
    return file(`/etc/systemd/system/${input.unit}.d/50-lifeboat-hold.conf`, text);
  if (name === 'etcd-hold@.conf')
    return file('/etc/systemd/system/etcd@.service.d/50-lifeboat-hold.conf', text);
  if (name === 'lifeboat-heartbeat.timer') return file(`/etc/systemd/system/${name}`, text);
  if (name === 'lifeboat-heartbeat.service')
    return file(`/etc/systemd/system/${name}`, serviceUnitText(text, input.prefix));
  if (name.endsWith('.service')) return file(`/etc/systemd/system/${name}`, agentUnitText(text, input));
  if (name.endsWith('.rules')) return file(`/etc/polkit-1/rules.d/${name}`, polkitRuleText(text, input));
  throw new AgentError('INTERNAL', `unknown file ${name} in the distribution`);
}

/**
 * Options of Node for the agent. With the small young generation, it needs 90 MiB when idle and 99 MiB
 * after twenty snapshots, instead of 94 and 107 MiB. The others save 6 MiB under steady writes.
 */
const NODE_FLAGS = ['--max-semi-space-size=2', '--optimize-for-size', '--no-maglev'];

/**
 * Without a fixed threshold, glibc keeps large buffers after they are freed: 35 MiB after some
 * restores. An arena for each thread keeps another 15 MiB (mallopt(3)).
 */
const MALLOC_SETTINGS = 'MALLOC_MMAP_THRESHOLD_=262144 MALLOC_ARENA_MAX=1';

/**
 * Node's compiled code of the program. The dot keeps the name apart from the caches of the agents.
 */
export const COMPILE_CACHE = '/var/cache/etcd-lifeboat.code';

/**
 * Root runs the code in the cache, so only root uses it, in a directory that only root can write.
 * Node 22 and later compare checksums of the program and of the cache, and compile anew if one
 * differs.
 */
const USE_COMPILE_CACHE = [
  '# Only root owns /var/cache. Compiled code makes its commands start faster.',
  `cache=${COMPILE_CACHE}`,
  'if [ -O /var/cache ] && { [ -O "$cache" ] || mkdir -m 700 "$cache" 2>/dev/null; }; then',
  '  export NODE_COMPILE_CACHE="$cache"',
  'fi',
];

/**
 * Returns the end of a shell script that runs Node as the packages do. The caller quotes the words.
 */
export function runNodeText(node: string, args: string): string {
  return `# NODE_OPTIONS is meant for other Node programs on this host.
unset NODE_OPTIONS
export ${MALLOC_SETTINGS}
exec ${node} ${NODE_FLAGS.join(' ')} ${args}
`;
}

/**
 * Returns the `lifeboat` shell script of an installed package.
 *
 * @param libraryDirectory - The absolute path of the directory with `node` and `lifeboat.mjs`.
 * @param systemNode - Runs instead of the Node in this directory.
 */
export function wrapperText(libraryDirectory: string, systemNode?: string): string {
  return scriptText([`library=${quoted(libraryDirectory)}`, ...USE_COMPILE_CACHE], systemNode);
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`;
}

/** Returns the script for the tarball. It works in any directory and through a symbolic link. */
export function relativeWrapperText(): string {
  return scriptText([
    'program=$(readlink -f -- "$0") || exit 1',
    'library=${program%/bin/*}/lib/etcd-lifeboat',
  ]);
}

function scriptText(preparation: readonly string[], systemNode?: string): string {
  const node = systemNode === undefined ? '"$library/node"' : quoted(systemNode);
  return `#!/bin/sh
# Runs etcd-lifeboat with ${systemNode === undefined ? 'its bundled Node' : 'the Node of the system'}.
${preparation.join('\n')}
${runNodeText(node, '"$library/lifeboat.mjs" "$@"')}`;
}
