import { LOST_DATA } from '../../../formats/host/supervisor-records.ts';
import type { FileUser } from '../../../host/procfs/open-files.ts';
import { UNKNOWN_OPERATION, type Fence } from '../../../host/supervisor/hold-file.ts';
import { HINTS, STATUS_COMMAND } from '../../advice/commands/commands.ts';
import { fail, ok, warn, type Check } from './check.ts';

/**
 * Checks that the agent can see which processes use etcd's data. Without this, the agent cannot verify that etcd
 * is stopped.
 */
export function checkVisibility(users: readonly FileUser[], pid: number | undefined, user: string): Check {
  const id = 'supervisor.sight';
  if (pid === undefined) return ok(id, 'etcd is stopped, and no process uses its data');
  const writers = users.filter(({ writing }) => writing);
  const others = writers.filter((other) => other.pid !== pid);
  if (!writers.some((writer) => writer.pid === pid)) {
    return fail(
      id,
      `user ${user} cannot see that etcd (process ${pid}) uses the data directory`,
      'Check that `etcd.dataDir` is the directory of this etcd, and run the agent as the same user as etcd.',
    );
  }
  if (others.length > 0) {
    const names = others.map((other) => `process ${other.pid} (${other.command})`).join(', ');
    return warn(
      id,
      `other processes than etcd (process ${pid}) use its data: ${names}`,
      'Stop these processes. A restore waits until no process uses the data.',
    );
  }
  return ok(id, `etcd (process ${pid}) uses the data directory`);
}

/** Checks whether a hold or a fence prevents etcd from starting. */
export function checkHold(
  heldBy: string | undefined,
  activeOperation: string | undefined,
  fence: Fence | undefined,
): Check {
  const id = 'supervisor.hold';
  if (fence?.by === LOST_DATA && heldBy === undefined)
    return fail(
      id,
      `etcd is fenced since ${fence.since}: this host has lost its data`,
      `Run \`${STATUS_COMMAND}\`.`,
    );
  if (fence !== undefined && heldBy === undefined) {
    return fail(
      id,
      `etcd is fenced since ${fence.since}: operation ${fence.by} superseded this member`,
      HINTS.fenced,
    );
  }
  if (heldBy === undefined) return ok(id, 'no hold prevents etcd from starting');
  if (heldBy === UNKNOWN_OPERATION) {
    return fail(
      id,
      'the file `hold` in the state directory holds etcd, and its content is damaged or from an operator',
      'If no restore is running (`lifeboat status --all`), remove the hold: `lifeboat restore release`.',
    );
  }
  if (heldBy === activeOperation) {
    return warn(
      id,
      `restore ${heldBy} is running and holds etcd`,
      'Follow the restore: `lifeboat restore status`.',
    );
  }
  return fail(
    id,
    `operation ${heldBy} holds etcd, but is not active on this host`,
    'Run `lifeboat restore status`. It shows how the operation ended and what to do next.',
  );
}

/**
 * Checks that systemd starts etcd at the next boot.
 *
 * @param command - The command that makes systemd do so, if it does not. See `commandForBoot`.
 */
export function checkBoot(unit: string, command: string | undefined): Check {
  const id = 'supervisor.boot';
  if (command === undefined) return ok(id, `systemd starts ${unit} at boot`);
  return warn(id, `${unit} will not start at the next boot`, `Run \`${command}\`.`);
}

/**
 * Checks that the agent could start etcd as a new member.
 *
 * @param refusal - The message of `JOIN_UNSUPPORTED`. Its last sentence says what to change.
 */
export function checkRejoin(refusal: string | undefined): Check {
  const id = 'supervisor.rejoin';
  if (refusal === undefined) return ok(id, 'the agent can start etcd as a new member');
  const end = refusal.lastIndexOf('. ');
  const [reason, advice] = end < 0 ? [refusal, ''] : [refusal.slice(0, end), `${refusal.slice(end + 2)}. `];
  return warn(
    id,
    `\`member rejoin\` and \`member replace\` would be refused on this host: ${reason}`,
    `${advice}Until then, a lost member must be added by hand.`,
  );
}
