import { AgentError } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import { describeUsers, processesUsing, type FileUser } from '../procfs/open-files.ts';

const DEFAULT_TIMEOUT_MS = 1000;
const POLL_MS = 50;

/**
 * Resolves when no other process has a file in the directories open.
 *
 * @param timeoutMs - The time that an exiting process may take to close its files.
 * @throws {AgentError} `ETCD_STILL_RUNNING`; `details.pids` contains the process IDs.
 */
export async function waitUntilUnused(
  directories: readonly string[],
  clock: Clock,
  signal: AbortSignal,
  timeoutMs = DEFAULT_TIMEOUT_MS,
): Promise<void> {
  const deadline = clock.now() + timeoutMs;
  for (;;) {
    signal.throwIfAborted();
    const users = await processesUsing(directories);
    if (users.length === 0) return;
    if (clock.now() >= deadline) throw stillRunning(users);
    await clock.sleep(POLL_MS, signal);
  }
}

/**
 * Verifies before a start that no other process writes to the directories. A second etcd would wait
 * for the database lock, and take the directory over when the first one exits. Readers are
 * harmless.
 *
 * @throws {AgentError} `ETCD_STILL_RUNNING`; `details.pids` contains the process IDs.
 */
export async function requireNoWriters(directories: readonly string[]): Promise<void> {
  const writers = (await processesUsing(directories)).filter(({ writing }) => writing);
  if (writers.length > 0) throw stillRunning(writers);
}

function stillRunning(users: readonly FileUser[]): AgentError {
  return new AgentError('ETCD_STILL_RUNNING', describeUsers(users), {
    details: { pids: users.map(({ pid }) => String(pid)) },
  });
}
