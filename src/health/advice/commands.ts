import { momentText } from '../../base/moment-text.ts';
import { shellWord } from '../../base/shell-word.ts';
import type { WantedPoint } from '../../formats/point.ts';

/** Returns a member to the current cluster after its data was lost, refused or superseded. */
export const REJOIN_COMMAND = 'lifeboat member rejoin';

/** Gives the place of a dead member to a host with another name and address. */
export function replaceCommand(name: string): string {
  return `lifeboat member replace ${shellWord(name)}`;
}

/** Shows the next step for each host. */
export const STATUS_COMMAND = 'lifeboat status --all';

/** Starts the local member on its data. */
export const START_COMMAND = 'lifeboat member start';

/** Lets etcd start without data, or keeps the cluster that it founded so. */
export const NEW_CLUSTER_COMMAND = `${START_COMMAND} --new-cluster`;

/** Takes a snapshot of the local member. Works without quorum. */
export const SAVE_COMMAND = 'lifeboat snapshot save';

/** Shows what a restore would do and lose. Changes nothing. */
export const PLAN_COMMAND = 'lifeboat restore plan';

/** Lets a cluster write to the off-site store of the one that it replaces. */
export const TAKE_OVER_STORE_COMMAND = 'lifeboat snapshot take-over-store';

export function planCommandWithout(deadAgents: readonly string[]): string {
  return [PLAN_COMMAND, ...deadAgents.map((agent) => `--without ${agent}`)].join(' ');
}

/** With the log, it restores the newest point. It shows its plan, and asks. */
export function runCommandWithout(deadAgents: readonly string[]): string {
  return ['lifeboat restore run', ...deadAgents.map((agent) => `--without ${agent}`)].join(' ');
}

/** Returns the options that select the same point again. */
export function pointOptions(point: WantedPoint): string[] {
  if (point.by !== 'revision') return ['--at', point.by === 'now' ? 'now' : momentText(point.atMs)];
  const { revision, snapshot } = point;
  return [...(snapshot === undefined ? [] : ['--snapshot', snapshot]), '--revision', String(revision)];
}

/** Makes the snapshot of a point in time from the off-site store. */
export function fetchPointCommand(point: WantedPoint, needsKey = true): string {
  const options = pointOptions(point).filter((word) => word !== '--snapshot');
  return `lifeboat snapshot fetch ${options.join(' ')}${needsKey ? ' --identity-file PATH' : ''}`;
}

/** Returns to the data from before a restore. */
export function undoCommand(operation: string): string {
  return `lifeboat restore undo ${operation}`;
}

/** Lifts a fence if the restore never took place. */
export function unfenceCommand(operation: string): string {
  return `lifeboat member unfence ${operation}`;
}

/** Recommendations for a problem that one check found, without an assessment of the cluster. */
export const HINTS = {
  noQuorum: `Start the stopped members. If their data is lost, run \`${PLAN_COMMAND}\`.`,
  waitsForPeers: `etcd is also silent while it waits for other members: \`${STATUS_COMMAND}\` shows the next step.`,
  fenced: `Run \`${REJOIN_COMMAND}\` to join the current cluster.`,
  missingDirectory: `If this host lost its data, run \`${REJOIN_COMMAND}\`, or without quorum \`${STATUS_COMMAND}\`. If the path is wrong, correct \`etcd.dataDir\` or \`etcd.walDir\`.`,
} as const;
