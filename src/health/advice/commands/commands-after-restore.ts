import { basename, dirname } from 'node:path';
import { majorityOf } from '../../../base/majority.ts';
import type { HostRelease } from '../../../formats/recovery/host-release.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import type { NextCommand } from '../../../formats/status/next-command.ts';
import type { Successor } from '../../history/successors.ts';
import { planWith } from './commands.ts';

const UNDO_NOTE = 'if the cluster is not good; returns to the old data, and loses later writes';
const CLEAN_NOTE = 'on each host with old data, after you checked the cluster; deletes it';

/** Returns the command that plans an aborted or rolled back operation anew. */
export function commandAfterFailure({ decided }: OperationPlan): NextCommand {
  return 'undoes' in decided ? { name: 'restore undo', arg: decided.undoes.operation } : planWith({});
}

/**
 * Returns the next commands after a finished operation.
 *
 * @param place - What happened after the operation finished.
 */
export function commandsAfterFinish(
  { decided, measured }: OperationPlan,
  place: Successor | undefined,
): NextCommand[] {
  if (place?.kind === 'undone') return [];
  const id = decided.operation;
  const vacated = 'undoes' in decided ? decided.hosts.filter(({ action }) => action === 'vacate') : [];
  const rejoins = vacated.map(({ agent }) => rejoinOn(`${agent}, which has no etcd member now`));
  const enables = measured.hosts.flatMap(({ agent, unitNotEnabled: arg }): NextCommand[] => {
    const note = `on ${agent}, where etcd will not start at the next boot`;
    return arg === undefined ? [] : [{ name: 'systemctl enable', arg, note }];
  });
  const undo: NextCommand = { name: 'restore undo', arg: id, note: UNDO_NOTE };
  const undos = place?.kind === 'newest' && canUndo({ decided, measured }) ? [undo] : [];
  const clean: NextCommand = { name: 'restore clean', arg: id, note: CLEAN_NOTE };
  return [...rejoins, ...commandsForLeftOut(decided), ...enables, ...undos, clean];
}

function rejoinOn(host: string): NextCommand {
  return { name: 'member rejoin', note: `on ${host}` };
}

/** A restore with `--without` makes a smaller cluster. Each host that rejoins adds a member again. */
function commandsForLeftOut(decided: OperationPlan['decided']): NextCommand[] {
  if ('undoes' in decided) return [];
  return decided.without.flatMap(({ agent }) => [
    rejoinOn(`${agent} when it is back, or on a new host after it has joined; adds the missing member`),
    { name: 'member forget', arg: agent, note: `if ${agent} never returns under this name` },
  ]);
}

/** False if the restore found too few members with data: the old cluster could not form a quorum again. */
function canUndo({ decided, measured }: Pick<OperationPlan, 'decided' | 'measured'>): boolean {
  if ('undoes' in decided) return true;
  const { hosts, without, supersedes } = decided;
  const members = Math.min(supersedes?.memberIds?.length ?? Infinity, hosts.length + without.length);
  // An etcd that fails without data leaves files, but no revision.
  const unusable = measured.hosts
    .filter(({ revision, isStray }) => revision === undefined || isStray === true)
    .map(({ agent }) => agent);
  const withData = hosts.filter(({ agent, found }) => found !== 'absent' && !unusable.includes(agent));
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
export function commandsAfterRelease(id: string, { isDone, missing, left }: ReleasedHost): NextCommand[] {
  if (!isDone) return [{ ...releaseCommand(id), note: 'the release was interrupted; this completes it' }];
  if (missing === undefined)
    return left.length === 0
      ? []
      : [{ name: 'restore clean', arg: id, note: 'deletes the data that is left' }];
  return [
    ...returnCommand(id, missing, left),
    { name: 'member rejoin', note: 'if the cluster has quorum on the other hosts' },
    { name: 'restore plan', note: 'if it has no quorum' },
  ];
}

/** With a separate WAL directory, the files of two directories must move back. The manual explains it. */
function returnCommand(id: string, missing: string, left: HostRelease['left']): NextCommand[] {
  const [path = '', ...others] = left.flatMap((one) => (one.holds === 'before' ? [one.path] : []));
  if (!path.startsWith(`${missing}.before-`) || others.length > 0) return [];
  const movesBack = { directory: dirname(missing), name: basename(path) };
  return [{ ...releaseCommand(id), movesBack, note: 'returns to the old data of this host' }];
}

/** Returns the command that is always accepted, because it needs no other host. */
export function releaseCommand(arg: string): NextCommand {
  return { name: 'restore release', arg, note: 'gives up the restore on this host only; deletes no data' };
}
