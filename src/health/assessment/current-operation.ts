import type { Generation } from '../../formats/generation.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import { inHistoryOrder } from '../history/history-order.ts';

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

/** Each quote is closed. After an open one, a shell would not take the note for a comment. */
const WORD = String.raw`(?:[\w@.:=-]+|'[\w@ .:=\\-]+')`;
const ABSOLUTE_WORD = String.raw`(?:/[\w@%+=:,./-]*|'/(?:[^'\p{Cc}]|'\\'')*')`;
const OWN_COMMANDS = [
  `lifeboat(?: ${WORD})+`,
  `systemctl enable ${WORD}`,
  'systemctl restart kubelet',
  String.raw`cd ${ABSOLUTE_WORD} && mv member\.before-[\w-]+ member && lifeboat restore release [\w-]+`,
];
const COMMAND = new RegExp(String.raw`^(?:${OWN_COMMANDS.join('|')})(?: {2}# \P{Cc}*)?$`, 'u');

/** Removes the next commands that this product would not print. A hostile peer could send any, and operators copy them. */
export function withOwnCommands(view: OperationView): OperationView {
  return { ...view, next: view.next.filter((command) => COMMAND.test(command)) };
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
