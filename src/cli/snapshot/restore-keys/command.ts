import { tmpdir } from 'node:os';
import type { Command } from 'commander';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { keyOfText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { RunInSession, Session } from '../../session.ts';
import { namesSnapshot } from '../choose/find-snapshot.ts';
import {
  ETCD_PREFIX_OPTION,
  namespaceOption,
  objectQueryOf,
  type ObjectOptions,
} from '../choose/object-options.ts';
import {
  HISTORY_OPTION,
  parseRevision,
  SKIP_OPTION,
  TIME_FORMS,
  wantedPointOf,
  type PointOptions,
} from '../choose/point-options.ts';
import type { RestoreKeysInput } from './restore-keys.ts';

interface RestoreKeysOptions extends ObjectOptions, PointOptions {
  readonly prefix?: readonly string[];
  readonly scratch?: string;
  readonly beforeDeletion?: boolean;
  readonly missing?: boolean;
  readonly overwrite?: boolean;
  readonly exact?: boolean;
  readonly continue?: string;
  readonly insteadOf?: string;
  readonly leased?: boolean;
  readonly allowDamaged?: boolean;
  readonly allowUnchecked?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** `lifeboat snapshot restore-keys` */
export function addRestoreKeysCommand(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('restore-keys')
    .description('Restore single keys from a snapshot or a point in time into the running cluster')
    .argument(
      '[snapshot]',
      'snapshot ID, latest, or path of a file; none with --at, optional with --revision',
    )
    .argument('[keys...]', 'keys to restore, written as in `snapshot keys`')
    .option(
      '--prefix <text>',
      "restore all keys with this prefix; can be repeated; '' selects every key",
      (text: string, others: readonly string[] | undefined) => [...(others ?? []), text],
    )
    .option(...namespaceOption('Kubernetes: restore this namespace and its objects'))
    .option(...ETCD_PREFIX_OPTION)
    .option('--at <time>', `restore the keys as of this point: ${TIME_FORMS}`)
    .option('--revision <n>', 'restore the keys as of this revision (default: the latest in the snapshot)')
    .option('--history <id>', HISTORY_OPTION)
    .option('--skip-unreadable', SKIP_OPTION)
    .option('--before-deletion', 'restore the keys as of the revision before they were deleted')
    .option('--missing', 'write only absent keys, and leave other values as they are')
    .option('--overwrite', 'replace keys that have another value in the cluster')
    .option('--exact', 'make the selection what it was: overwrite, and delete newer keys; can be undone')
    .option('--continue <id>', 'with --exact: finish the interrupted run that has kept this snapshot')
    .option('--instead-of <snapshot>', 'correct the keys that the cluster still has from this wrong snapshot')
    .option('--leased', 'also restore keys that had a lease; they get no lease and never expire')
    .option('--scratch <directory>', 'directory for temporary sort files (default: TMPDIR, then /tmp)')
    .option('--allow-damaged', 'restore the readable keys of a damaged snapshot')
    .option('--allow-unchecked', 'with --namespace: write although encryption prevents a check')
    .option('--dry-run', 'show the keys without writing them')
    .option('--yes', 'do not prompt')
    .action(
      (first: string | undefined, others: readonly string[], options: RestoreKeysOptions, command: Command) =>
        run(command, async (session) => {
          const { which, keys } = await sourceOf(
            session,
            first === undefined ? [] : [first, ...others],
            options,
          );
          return await loadAndRestoreKeys(session, inputOf(which, keys, options));
        }),
    );
}

/** Imports the etcd client on demand, so that other commands start fast. */
async function loadAndRestoreKeys(session: Session, input: RestoreKeysInput): Promise<number> {
  const { restoreKeys } = await import('./restore-keys.ts');
  return await restoreKeys(session, input);
}

/** With a point in time, the first argument can be a key. */
async function sourceOf(
  session: Session,
  words: readonly string[],
  options: PointOptions,
): Promise<{ readonly which: RestoreKeysInput['which']; readonly keys: readonly string[] }> {
  const [first, ...keys] = words;
  const point = wantedPointOf(options, session.surroundings.clock.now());
  if (point !== undefined && (first === undefined || !(await namesSnapshot(session, first))))
    return { which: point, keys: words };
  if (first === undefined) throw new AgentError('USAGE', 'name a snapshot, or use --at TIME or --revision N');
  if (options.at !== undefined) throw new AgentError('USAGE', `use either the snapshot ${first} or --at`);
  if (options.history !== undefined)
    throw new AgentError('USAGE', `use either the snapshot ${first} or --history`);
  return { which: first, keys };
}

function inputOf(
  which: RestoreKeysInput['which'],
  keys: readonly string[],
  options: RestoreKeysOptions,
): RestoreKeysInput {
  const { insteadOf } = options;
  const prefix = prefixesOf(keys, options);
  const { revision, scratch = tmpdir(), overwrite, leased, allowDamaged, dryRun, yes } = options;
  const namespace = namespaceOf(options);
  requireOneSelection(keys.length + prefix.length > 0, namespace !== undefined);
  requireNoContradiction(options);
  if (keys.includes('')) throw new AgentError('USAGE', 'a key cannot be empty');
  return {
    which,
    selection: { keys: keys.map(keyOfText), prefixes: prefix.map(keyOfText) },
    namespace,
    exact: exactOf(options),
    insteadOf,
    ...(revision === undefined ? {} : { revision: parseRevision(revision) }),
    scratchDirectory: scratch,
    beforeDeletion: options.beforeDeletion === true,
    missingOnly: options.missing === true,
    overwrite: overwrite === true,
    leased: leased === true,
    allowDamaged: allowDamaged === true,
    dryRun: dryRun === true,
    yes: yes === true,
  };
}

/** `--instead-of` selects every key by default, and decides alone what to write. */
function prefixesOf(keys: readonly string[], options: RestoreKeysOptions): readonly string[] {
  const { insteadOf, prefix = [], exact, missing, overwrite, leased, namespace, beforeDeletion } = options;
  if (insteadOf === undefined) return prefix;
  const others = { exact, missing, overwrite, leased, namespace, 'before-deletion': beforeDeletion };
  for (const [name, value] of Object.entries(others))
    if (value !== undefined) throw new AgentError('USAGE', `use either --instead-of or --${name}`);
  return keys.length + prefix.length === 0 ? [''] : prefix;
}

function exactOf(options: RestoreKeysOptions): RestoreKeysInput['exact'] {
  const { exact = false, missing, leased, allowDamaged, namespace, continue: keptId } = options;
  if (!exact && keptId !== undefined) throw new AgentError('USAGE', '--continue needs --exact');
  if (!exact) return undefined;
  if (namespace !== undefined)
    throw new AgentError(
      'USAGE',
      '--exact refuses objects of Kubernetes, because deleting them would bypass finalizers. Use --overwrite',
    );
  for (const [flag, isSet] of Object.entries({
    '--missing': missing,
    '--leased': leased,
    '--allow-damaged': allowDamaged,
  }))
    if (isSet === true) throw new AgentError('USAGE', `use either --exact or ${flag}`);
  return { keptId };
}

function namespaceOf(options: RestoreKeysOptions): RestoreKeysInput['namespace'] {
  const { namespace, etcdPrefix } = objectQueryOf(options) ?? {};
  const allowUnchecked = options.allowUnchecked === true;
  if (namespace !== undefined) return { name: namespace, etcdPrefix, allowUnchecked };
  if (allowUnchecked) throw new AgentError('USAGE', '--allow-unchecked needs --namespace');
  return undefined;
}

function requireOneSelection(hasKeys: boolean, hasNamespace: boolean): void {
  if (hasKeys && hasNamespace) throw new AgentError('USAGE', 'use either --namespace, or keys and --prefix');
  if (hasKeys || hasNamespace) return;
  throw new AgentError(
    'USAGE',
    "no keys selected: name keys, or use --prefix TEXT (--prefix '' selects every key), or --namespace NAME",
  );
}

function requireNoContradiction({ revision, beforeDeletion, missing, overwrite }: RestoreKeysOptions): void {
  if (missing === true && overwrite === true)
    throw new AgentError('USAGE', 'use either --missing or --overwrite');
  if (beforeDeletion === true && revision !== undefined)
    throw new AgentError('USAGE', 'use either --before-deletion or --revision');
}
