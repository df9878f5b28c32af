import { momentText } from '../../../base/text/moment-text.ts';
import type { WantedPoint } from '../../../formats/log/point.ts';
import { commandText, type NextCommand, type NextOptions } from '../../../formats/status/next-command.ts';

/** Returns a member to the current cluster after its data was lost, refused or superseded. */
export const REJOIN_COMMAND = commandText({ name: 'member rejoin' });

/** Shows the next step for each host. */
export const STATUS_COMMAND = commandText({ name: 'status', options: { '--all': true } });

/** Lets etcd start without data, or keeps the cluster that it founded so. */
export const NEW_CLUSTER_COMMAND = commandText({ name: 'member start', options: { '--new-cluster': true } });

/** Takes a snapshot of the local member. Works without quorum. */
export const SAVE_COMMAND = commandText({ name: 'snapshot save' });

/** Shows what a restore would do and lose. Changes nothing. */
export const PLAN_COMMAND = commandText({ name: 'restore plan' });

/** Lets a cluster write to the off-site store of the one that it replaces. */
export const TAKE_OVER_STORE_COMMAND = commandText({ name: 'snapshot take-over-store' });

export function planWith(options: NextOptions): NextCommand {
  return { name: 'restore plan', options };
}

/** Returns the options that restore the data of a member, which has no hash. */
export function memberOptions(agent: string, reason: string): NextOptions {
  return { '--from-member': agent, '--skip-hash-check': true, '--reason': reason };
}

/** Returns the options that select the same point again. */
export function pointOptions(point: WantedPoint): NextOptions {
  if (point.by === 'revision')
    return { '--snapshot': point.snapshot, '--revision': String(point.revision), '--history': point.history };
  if (point.by === 'time') return { '--at': momentText(point.atMs) };
  const end = point.history === undefined ? { '--at': 'now' } : { '--history': point.history };
  return { ...end, '--skip-unreadable': point.skipsUnreadable };
}

/** Makes the snapshot of a point in time from the off-site store. */
export function fetchPointCommand(point: WantedPoint, needsKey = true): NextCommand {
  const options = { ...pointOptions(point), '--snapshot': false, '--identity-file': needsKey && 'PATH' };
  return { name: 'snapshot fetch', arg: point.by === 'revision' ? point.snapshot : undefined, options };
}

/** Returns to the data from before a restore. */
export function undoCommand(operation: string): string {
  return commandText({ name: 'restore undo', arg: operation });
}

/** Recommendations for a problem that one check found, without an assessment of the cluster. */
export const HINTS = {
  noQuorum: `Start the stopped members. If their data is lost, run \`${PLAN_COMMAND}\`.`,
  waitsForPeers: `etcd is also silent while it waits for other members: \`${STATUS_COMMAND}\` shows the next step.`,
  fenced: `Run \`${REJOIN_COMMAND}\` to join the current cluster.`,
  missingDirectory: `If this host lost its data, \`${STATUS_COMMAND}\` shows the next step. If the path is wrong, correct \`etcd.dataDir\` or \`etcd.walDir\`.`,
} as const;

export const BY_HAND_TEXT = `a restore of the cluster is by hand: \`${PLAN_COMMAND}\` prints the commands`;
