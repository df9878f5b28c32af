import { majorityOf } from '../base/majority.ts';
import type { OperationPlan } from '../formats/restore-plan.ts';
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
    ...measured.hosts.flatMap(({ agent, unitNotEnabled: unit }) =>
      unit === undefined
        ? []
        : [`systemctl enable ${unit}  # on ${agent}, where etcd will not start at the next boot`],
    ),
    ...(place?.kind === 'newest' && canUndo(decided)
      ? [
          `${undoCommand(id)}  # if the cluster is not good; returns to the set-aside data and loses all later writes`,
        ]
      : []),
    `lifeboat restore clean ${id}  # on each host, after you checked the cluster; deletes the set-aside data`,
  ];
}

/** False if the restore found too few members with data: the old cluster could not form a quorum again. */
function canUndo(decided: OperationPlan['decided']): boolean {
  if ('undoes' in decided) return true;
  const { hosts, without, supersedes } = decided;
  const members = Math.min(supersedes?.memberIds?.length ?? Infinity, hosts.length + without.length);
  return hosts.filter(({ found }) => found !== 'absent').length >= majorityOf(members);
}
