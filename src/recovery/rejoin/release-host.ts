import { messageOf } from '../../base/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { Log } from '../../base/log/log.ts';
import type { JoinPlan } from '../../formats/membership.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';

interface Releasing {
  readonly supervisor: Pick<Supervisor, 'liftFence' | 'start'>;
  readonly log: Log;
}

/**
 * Whether a failed join can simply end: the data on this host may be good, and no step has moved it
 * yet.
 */
export async function isHostUnchanged({ decided, setAside }: JoinPlan): Promise<boolean> {
  if (decided.etcdIs === undefined) return false;
  for (const { to } of setAside) if (await pathExists(to)) return false;
  return true;
}

/**
 * Returns this host to its state from before the join: removes the fence, and starts etcd unless it
 * was stopped before.
 *
 * @throws {AgentError} The errors of the supervisor.
 */
export async function releaseHost(
  { id, decided }: JoinPlan,
  { supervisor, log }: Releasing,
  signal: AbortSignal,
): Promise<void> {
  await supervisor.liftFence(signal);
  log.warn({ join: id }, 'the rejoin ended before it changed the data of this host');
  if (decided.etcdIs === 'stopped') return;
  // This etcd failed before the join too. Its supervisor retries as before.
  await supervisor.start(signal).catch((error: unknown) => {
    log.warn({ join: id, reason: messageOf(error) }, 'etcd has failed again');
  });
}
