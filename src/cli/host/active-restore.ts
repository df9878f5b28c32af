import { join } from 'node:path';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { namesIn, pathExists } from '../../base/files/directories.ts';
import { callAgent } from '../control-client.ts';

const RUN = '/run';
const ENDED = ['finished', 'aborted', 'rolled-back', 'stuck'];

/**
 * Returns an unfinished restore of any agent that the packaged units run on this host, as `OPERATION (PHASE)`.
 * Ignores unreachable agents: their unfinished restores are found by the hold file.
 */
export async function activeRestore(signal: AbortSignal, runDirectory = RUN): Promise<string | undefined> {
  for (const socketPath of await controlSockets(runDirectory)) {
    const restore = await activeRestoreOf(socketPath, signal);
    if (restore !== undefined) return restore;
  }
  return undefined;
}

async function activeRestoreOf(socketPath: string, signal: AbortSignal): Promise<string | undefined> {
  try {
    const { operations } = await callAgent({ socketPath, method: 'restore.status', params: {}, signal });
    const active = operations.find(({ phase }) => !ENDED.includes(phase));
    return active === undefined ? undefined : `${active.operation} (${active.phase})`;
  } catch (error) {
    if (asAgentError(error).code === 'AGENT_UNREACHABLE') return undefined;
    throw error;
  }
}

async function controlSockets(runDirectory: string): Promise<string[]> {
  const sockets = (await namesIn(runDirectory))
    .filter((name) => /^etcd-lifeboat(-.+)?$/.test(name))
    .map((name) => join(runDirectory, name, 'control.sock'));
  const present = await Promise.all(sockets.map(pathExists));
  return sockets.filter((_, index) => present[index] === true);
}
