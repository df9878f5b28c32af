import { tmpdir } from 'node:os';
import type { Command } from 'commander';
import { keyOfText } from '../../etcd/mvcc/key-text.ts';
import type { RunInSession } from '../session.ts';
import { wholeNumber } from '../terminal/option-values.ts';
import {
  ETCD_PREFIX_OPTION,
  etcdPrefixOf,
  KIND_OPTION,
  namespaceOption,
  objectQueryOf,
  type ObjectOptions,
  type ObjectQuery,
} from './object-options.ts';

const SNAPSHOT = 'snapshot ID, latest, or path of a file';
const PREFIX_OPTION = [
  '--prefix <text>',
  'only keys with this prefix, written as in `snapshot keys`',
] as const;
const REVISION_OPTION = [
  '--revision <n>',
  'read the keys as of this revision (default: the latest)',
] as const;
const SCRATCH_OPTION = [
  '--scratch <directory>',
  'directory for temporary sort files (default: TMPDIR, then /tmp)',
] as const;
const NAMESPACE_OPTION = namespaceOption('Kubernetes: only this namespace and its objects');
const MOST_PREFIXES_SHOWN = 1000;
const DEEPEST_PREFIX = 32;

interface KeyOptions extends ObjectOptions {
  readonly prefix?: string;
  readonly revision?: string;
  readonly limit?: string;
  readonly scratch?: string;
}

/** The commands that read a snapshot without an agent. */
export function addReadCommands(snapshot: Command, run: RunInSession): void {
  addInspect(snapshot, run);
  addKeys(snapshot, run);
  addGet(snapshot, run);
  addDiff(snapshot, run);
}

function addInspect(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('inspect')
    .description('Verify a snapshot and show what it contains; works without an agent')
    .argument('<snapshot>', SNAPSHOT)
    .option('--top <n>', 'show the <n> largest key prefixes')
    .option('--depth <n>', 'with --top: maximum number of slashes in a prefix', '2')
    .option(...ETCD_PREFIX_OPTION)
    .option(...SCRATCH_OPTION)
    .action((which: string, options: KeyOptions & { top?: string; depth: string }, command: Command) =>
      run(command, async (session) => {
        const depth = wholeNumber('--depth', options.depth, DEEPEST_PREFIX);
        const top =
          options.top === undefined
            ? undefined
            : { count: wholeNumber('--top', options.top, MOST_PREFIXES_SHOWN), depth };
        const objects = { etcdPrefix: etcdPrefixOf(options), scratchDirectory: options.scratch ?? tmpdir() };
        // Imported on demand, here and below, so that other commands start fast.
        const { inspectSnapshot } = await import('./inspect.ts');
        return await inspectSnapshot(session, which, { top, objects });
      }),
    );
}

function addKeys(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('keys')
    .description('List the keys in a snapshot; works without an agent')
    .argument('<snapshot>', SNAPSHOT)
    .option(...PREFIX_OPTION)
    .option(...NAMESPACE_OPTION)
    .option(...KIND_OPTION)
    .option(...ETCD_PREFIX_OPTION)
    .option(...REVISION_OPTION)
    .option('--limit <n>', 'list at most <n> keys')
    .option(...SCRATCH_OPTION)
    .action((which: string, options: KeyOptions, command: Command) =>
      run(command, async (session) => {
        const input = { ...inputOf(options), ...limitOf(options) };
        const { listKeys } = await import('./keys.ts');
        return await listKeys(session, which, input);
      }),
    );
}

function addGet(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('get')
    .description('Write the value of a key in a snapshot to stdout; works without an agent')
    .argument('<snapshot>', SNAPSHOT)
    .argument('<key>', 'key, written as in `snapshot keys`')
    .option(...REVISION_OPTION)
    .action((which: string, key: string, options: Pick<KeyOptions, 'revision'>, command: Command) =>
      run(command, async (session) => {
        const input = { key: keyOfText(key), ...revisionOf(options) };
        const { getKey } = await import('./keys.ts');
        return await getKey(session, which, input);
      }),
    );
}

function addDiff(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('diff')
    .description('List the keys that differ between two snapshots; works without an agent')
    .argument('<before>', SNAPSHOT)
    .argument('<after>', SNAPSHOT)
    .option(...PREFIX_OPTION)
    .option(...NAMESPACE_OPTION)
    .option(...KIND_OPTION)
    .option(...ETCD_PREFIX_OPTION)
    .option(...SCRATCH_OPTION)
    .action((before: string, after: string, options: KeyOptions, command: Command) =>
      run(command, async (session) => {
        const input = inputOf(options);
        const { diffSnapshots } = await import('./diff.ts');
        return await diffSnapshots(session, [before, after], input);
      }),
    );
}

function inputOf(options: KeyOptions): {
  readonly prefix?: Buffer;
  readonly objects: ObjectQuery | undefined;
  readonly revision?: number;
  readonly scratchDirectory: string;
} {
  const { prefix, scratch = tmpdir() } = options;
  return {
    ...(prefix === undefined ? {} : { prefix: keyOfText(prefix) }),
    objects: objectQueryOf(options),
    ...revisionOf(options),
    scratchDirectory: scratch,
  };
}

function revisionOf({ revision }: Pick<KeyOptions, 'revision'>): { readonly revision?: number } {
  return revision === undefined ? {} : { revision: wholeNumber('--revision', revision) };
}

function limitOf({ limit }: KeyOptions): { readonly limit?: number } {
  return limit === undefined ? {} : { limit: wholeNumber('--limit', limit) };
}
