import { basename, dirname } from 'node:path';
import { majorityOf } from '../../base/majority.ts';
import { shellWord } from '../../base/shell-word.ts';
import type { HostRelease } from '../../formats/host-release.ts';
import type { OperationPlan } from '../../formats/restore-plan.ts';
import type { Successor } from '../history/successors.ts';
import { PLAN_COMMAND, REJOIN_COMMAND, undoCommand } from './commands.ts';

/** Returns the command that plans an aborted or rolled back operation anew. */
export function commandAfterFailure({ decided }: OperationPlan): string {
  return 'undoes' in decided ? undoCommand(decided.undoes.operation) : PLAN_COMMAND;
}

/**
 * Returns the next commands after a finished operation.
 *
 * @param place - What happened after the operation finished.
 */
export function commandsAfterFinish(
  { decided, measured }: OperationPlan,
  place: Successor | undefined,
): string[] {
  if (place?.kind === 'undone') return [];
  const id = decided.operation;
  const vacated = 'undoes' in decided ? decided.hosts.filter(({ action }) => action === 'vacate') : [];
  return [
    ...vacated.map(({ agent }) => `${REJOIN_COMMAND}  # on ${agent}, which has no etcd member now`),
    ...commandsForLeftOut(decided),
    ...measured.hosts.flatMap(({ agent, unitNotEnabled: unit }) =>
      unit === undefined
        ? []
        : [`systemctl enable ${shellWord(unit)}  # on ${agent}, where etcd will not start at the next boot`],
    ),
    ...(place?.kind === 'newest' && canUndo({ decided, measured })
      ? [
          `${undoCommand(id)}  # if the cluster is not good; returns to the set-aside data and loses all later writes`,
        ]
      : []),
    `lifeboat restore clean ${id}  # on each host, after you checked the cluster; deletes the set-aside data`,
  ];
}

/** A restore with `--without` makes a smaller cluster. Each host that rejoins adds a member again. */
function commandsForLeftOut(decided: OperationPlan['decided']): string[] {
  if ('undoes' in decided) return [];
  return decided.without.flatMap(({ agent }) => [
    `${REJOIN_COMMAND}  # on ${agent} when it is back, or on a new host after it has joined; adds the missing member`,
    `lifeboat member forget ${agent}  # if ${agent} never returns under this name`,
  ]);
}

/** False if the restore found too few members with data: the old cluster could not form a quorum again. */
function canUndo({ decided, measured }: Pick<OperationPlan, 'decided' | 'measured'>): boolean {
  if ('undoes' in decided) return true;
  const { hosts, without, supersedes } = decided;
  const members = Math.min(supersedes?.memberIds?.length ?? Infinity, hosts.length + without.length);
  // An etcd that fails without data leaves files, but no revision.
  const unreadable = measured.hosts
    .filter(({ revision }) => revision === undefined)
    .map(({ agent }) => agent);
  const withData = hosts.filter(({ agent, found }) => found !== 'absent' && !unreadable.includes(agent));
  return withData.length >= majorityOf(members);
}

interface ReleasedHost {
  /** Whether the hold is removed. */
  readonly isDone: boolean;
  /** The `member` directory, if it does not exist. */
  readonly missing?: string | undefined;
  /** The data of the operation that still exists. */
  readonly left: HostRelease['left'];
}

/**
 * Returns the next commands on a host that the operator released from an operation. Never suggests
 * to delete data while etcd has none.
 */
export function commandsAfterRelease(id: string, { isDone, missing, left }: ReleasedHost): string[] {
  if (!isDone) return [releaseCommand(id, 'the release was interrupted; this completes it')];
  if (missing === undefined)
    return left.length === 0 ? [] : [`lifeboat restore clean ${id}  # deletes the data that is left`];
  return [
    ...returnCommand(id, missing, left),
    `${REJOIN_COMMAND}  # if the cluster has quorum on the other hosts`,
    `${PLAN_COMMAND}  # if it has no quorum`,
  ];
}

/** With a separate WAL directory, the files of two directories must move back. The manual explains it. */
function returnCommand(id: string, missing: string, left: HostRelease['left']): string[] {
  const [path = '', ...others] = left.flatMap((one) => (one.holds === 'before' ? [one.path] : []));
  if (!path.startsWith(`${missing}.before-`) || others.length > 0) return [];
  const move = `cd ${shellWord(dirname(missing))} && mv ${shellWord(basename(path))} ${shellWord(basename(missing))}`;
  return [`${move} && lifeboat restore release ${id}  # returns to the old data of this host`];
}

/** Returns the command that is always accepted, because it needs no other host. */
export function releaseCommand(
  id: string,
  why = 'gives up the restore on this host only; deletes no data',
): string {
  return `lifeboat restore release ${id}  # ${why}`;
}
