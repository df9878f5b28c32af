import type { Generation } from '../../../formats/cluster/generation.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import { commandText, parseCommand, type NextCommand } from '../../../formats/status/next-command.ts';
import { inHistoryOrder } from '../../history/history-order.ts';

const DAY_MS = 86_400_000;
const OVER: readonly OperationView['phase'][] = ['finished', 'aborted', 'rolled-back', 'released'];

/** A stuck operation is not over. */
export function isOver({ phase }: Pick<OperationView, 'phase'>): boolean {
  return OVER.includes(phase);
}

/**
 * Returns the operation that runs or is stuck, or else the newest one that ended within a day.
 *
 * @param views - Of one host, the newest first.
 */
export function newestOperation(views: readonly OperationView[], nowMs: number): OperationView | undefined {
  const isRecent = ({ endedAt }: OperationView): boolean =>
    endedAt !== undefined && nowMs - Date.parse(endedAt) < DAY_MS;
  return views.find((view) => !isOver(view)) ?? views.find(isRecent);
}

/**
 * Replaces the next commands of a host that this release would not print. A newer or a hostile peer
 * can send any, and operators copy them.
 */
export function withOwnCommands(view: OperationView, host: string): OperationView {
  const note = `run \`lifeboat status\` on ${host}: it advises a command that this release does not know`;
  const next = view.next.map((text) =>
    isOwn(parseCommand(text)) ? text : commandText({ name: 'status', note }),
  );
  return { ...view, next: [...new Set(next)] };
}

/** The commands for an operation name only IDs, hosts, units and reasons. */
function isOwn(command: NextCommand | undefined): boolean {
  const words = [command?.arg ?? '', ...Object.values(command?.options ?? {})].flat();
  return command !== undefined && words.every((word) => /^[\w@ .:=\\-]*$/.test(String(word)));
}

/**
 * Chooses from the views of several hosts: the newest operation, or one that is not over. The coordinator knows most, and
 * after a takeover the newest one.
 */
export function mostInformed(
  views: readonly OperationView[],
  generations: readonly Generation[] = [],
): OperationView | undefined {
  const ended = new Set(views.filter(isOver).map(({ operation }) => operation));
  const running = views.filter(({ operation }) => !ended.has(operation));
  const newest = inHistoryOrder(running.length > 0 ? running : views, generations, (view) => view).at(-1);
  const rank = ({ epoch = 0, role }: OperationView): number => 2 * epoch + Number(role === 'coordinator');
  return views
    .filter(({ operation }) => operation === newest?.operation)
    .sort((a, b) => rank(b) - rank(a))[0];
}
