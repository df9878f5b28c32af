import { tmpdir } from 'node:os';
import type { Command } from 'commander';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { keyOfText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { RunInSession } from '../../session.ts';
import { wholeNumber } from '../../terminal/option-values.ts';
import {
  ETCD_PREFIX_OPTION,
  etcdPrefixOf,
  KIND_OPTION,
  namespaceOption,
  objectQueryOf,
  type ObjectOptions,
  type ObjectQuery,
} from '../choose/object-options.ts';
import {
  parseRevision,
  snapshotFor,
  snapshotOrPoint,
  TIME_FORMS,
  wholeSnapshotFor,
  withLastArgument,
  withPointOptions,
  type PointOptions,
} from '../choose/point-options.ts';

const SNAPSHOT = 'snapshot ID, latest, or path of a file; needs no agent';
const PREFIX_OPTION = [
  '--prefix <text>',
  'only keys with this prefix, written as in `snapshot keys`',
] as const;
const SCRATCH_OPTION = [
  '--scratch <directory>',
  'directory for temporary sort files (default: TMPDIR, then /tmp)',
] as const;
const NAMESPACE_OPTION = namespaceOption('Kubernetes: only this namespace and its objects');
const MOST_PREFIXES_SHOWN = 1000;
const DEEPEST_PREFIX = 32;

interface KeyOptions extends ObjectOptions, PointOptions {
  readonly prefix?: string;
  readonly limit?: string;
  readonly scratch?: string;
}

/** The commands that read a snapshot or a point in time. */
export function addReadCommands(snapshot: Command, run: RunInSession): void {
  addInspect(snapshot, run);
  addKeys(snapshot, run);
  addGet(snapshot, run);
  addDiff(snapshot, run);
}

function addInspect(snapshot: Command, run: RunInSession): void {
  withPointOptions(snapshot.command('inspect'))
    .description('Verify a snapshot or a point, and show what it contains')
    .argument('[snapshot]', SNAPSHOT)
    .option('--top <n>', 'show the <n> largest key prefixes')
    .option('--depth <n>', 'with --top: maximum number of slashes in a prefix', '2')
    .option(...ETCD_PREFIX_OPTION)
    .option(...SCRATCH_OPTION)
    .action(
      (named: string | undefined, options: KeyOptions & { top?: string; depth: string }, command: Command) =>
        run(command, async (session) => {
          const depth = wholeNumber('--depth', options.depth, DEEPEST_PREFIX);
          const top =
            options.top === undefined
              ? undefined
              : { count: wholeNumber('--top', options.top, MOST_PREFIXES_SHOWN), depth };
          const objects = {
            etcdPrefix: etcdPrefixOf(options),
            scratchDirectory: options.scratch ?? tmpdir(),
          };
          // Imported on demand, here and below, so that other commands start fast.
          const { inspectSnapshot } = await import('./inspect.ts');
          return await inspectSnapshot(session, await wholeSnapshotFor(session, named, options), {
            top,
            objects,
          });
        }),
    );
}

function addKeys(snapshot: Command, run: RunInSession): void {
  withPointOptions(snapshot.command('keys'))
    .description('List the keys in a snapshot or at a point')
    .argument('[snapshot]', SNAPSHOT)
    .option(...PREFIX_OPTION)
    .option(...NAMESPACE_OPTION)
    .option(...KIND_OPTION)
    .option(...ETCD_PREFIX_OPTION)
    .option('--limit <n>', 'list at most <n> keys')
    .option(...SCRATCH_OPTION)
    .action((named: string | undefined, options: KeyOptions, command: Command) =>
      run(command, async (session) => {
        const input = { ...inputOf(options), ...limitOf(options) };
        const { listKeys } = await import('./keys.ts');
        const which = await snapshotFor(session, snapshotOrPoint(session, named, options));
        return await listKeys(session, which, input);
      }),
    );
}

function addGet(snapshot: Command, run: RunInSession): void {
  withPointOptions(snapshot.command('get'))
    .description('Write the value of a key in a snapshot or at a point to stdout')
    .argument('[snapshot]', SNAPSHOT)
    .argument('[key]', 'key, written as in `snapshot keys`')
    .action(
      (first: string | undefined, second: string | undefined, options: PointOptions, command: Command) =>
        run(command, async (session) => {
          const { named, last } = withLastArgument([first, second], 'key', options);
          const input = { key: keyOfText(last), ...revisionOf(options) };
          const { getKey } = await import('./keys.ts');
          const which = await snapshotFor(session, snapshotOrPoint(session, named, options));
          return await getKey(session, which, input);
        }),
    );
}

function addDiff(snapshot: Command, run: RunInSession): void {
  const points: PointOptions[] = [];
  snapshot
    .command('diff')
    .description('List the keys that differ between two snapshots or points, or between one and the cluster')
    .argument('[before]', SNAPSHOT)
    .argument('[after]', 'the same (default: the running cluster)')
    .option('--at <time>', `a point in place of a snapshot; can be repeated: ${TIME_FORMS}`)
    .option('--revision <n>', 'a revision in place of a snapshot; can be repeated')
    .on('option:at', (at: string) => {
      points.push({ at });
    })
    .on('option:revision', (revision: string) => {
      points.push({ revision });
    })
    .option(...PREFIX_OPTION)
    .option(...NAMESPACE_OPTION)
    .option(...KIND_OPTION)
    .option(...ETCD_PREFIX_OPTION)
    .option(...SCRATCH_OPTION)
    .action((before: string | undefined, after: string | undefined, options: KeyOptions, command: Command) =>
      run(command, async (session) => {
        const input = inputOf(options);
        const sides = [
          before,
          after,
          ...points.map((each) => snapshotOrPoint(session, undefined, each)),
        ].filter((side) => side !== undefined);
        if (sides.length === 0 || sides.length > 2)
          throw new AgentError('USAGE', 'name one or two of these: a snapshot, --at TIME, --revision N');
        const names: string[] = [];
        for (const side of sides) names.push(await snapshotFor(session, side));
        const { diffSnapshots } = await import('./diff.ts');
        return await diffSnapshots(session, names, input);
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
  return revision === undefined ? {} : { revision: parseRevision(revision) };
}

function limitOf({ limit }: KeyOptions): { readonly limit?: number } {
  return limit === undefined ? {} : { limit: wholeNumber('--limit', limit) };
}
