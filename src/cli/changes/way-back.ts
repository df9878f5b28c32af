import { DEFAULT_PREFIX, parseObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { shownName } from '../../etcd/kubernetes/resources.ts';
import type { ChangesResult } from '../../formats/log/changes.ts';
import { commandText } from '../../formats/status/next-command.ts';
import { SAVE_COMMAND } from '../../health/advice/commands/commands.ts';
import type { Burst } from './find-bursts.ts';
import type { DeletionRun } from './find-deletions.ts';

export interface WayBackOptions extends Pick<ChangesResult, 'restorable'> {
  /** Set if the operator named one. */
  readonly etcdPrefix: string | undefined;
}

/** Returns the namespace to restore. `undefined` if a prefix selects the deleted keys more exactly. Pure. */
export function namespaceOf(
  { namespace, prefix, isTermination }: DeletionRun,
  etcdPrefix: string,
): string | undefined {
  const isOneResource = parseObjectKey(`${prefix}x`, etcdPrefix)?.namespace === namespace;
  return isOneResource && !isTermination ? undefined : namespace;
}

/** Returns the commands that bring the keys of a deletion back, as they were just before it. Pure. */
export function wayBack(run: DeletionRun, { restorable, etcdPrefix }: WayBackOptions): string[] {
  const revision = run.firstRevision - 1;
  const namespace = namespaceOf(run, etcdPrefix ?? DEFAULT_PREFIX);
  const keys =
    namespace === undefined
      ? { '--prefix': shownName(run.prefix) }
      : { '--namespace': shownName(namespace), '--etcd-prefix': etcdPrefix && shownName(etcdPrefix) };
  const options = { ...keys, '--revision': String(revision), '--missing': true };
  const command = (arg: string | undefined): string =>
    commandText({ name: 'snapshot restore-keys', arg, options });
  const source = restorable.find((each) => each.firstRevision <= revision && revision <= each.lastRevision);
  // Only the member has this revision, until etcd compacts it.
  return source === undefined ? [SAVE_COMMAND, command('latest')] : [command(source.snapshot)];
}

/** Returns the commands that compare the state before a burst with the running cluster. Pure. */
export function wayToCompare({ firstRevision, prefix }: Burst, { restorable }: WayBackOptions): string[] {
  const revision = firstRevision - 1;
  const command = commandText({
    name: 'snapshot diff',
    options: { '--prefix': shownName(prefix), '--revision': String(revision) },
  });
  const isStored = restorable.some((each) => each.firstRevision <= revision && revision <= each.lastRevision);
  return isStored ? [command] : [SAVE_COMMAND, command];
}
