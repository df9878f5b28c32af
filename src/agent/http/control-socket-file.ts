import { once } from 'node:events';
import { chmod, chown, lstat, mkdir, rm, readFile } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { dirname } from 'node:path';
import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { ifPresent } from '../../base/files/if-present.ts';

interface SocketFileOptions {
  readonly socketPath: string;
  /** The group that may use the socket. Default: the group of the agent. */
  readonly group?: string;
}

/**
 * Makes `server` listen on a Unix socket with mode 0660. At no moment can other users open the
 * socket. Creates the directory (0755) if necessary, and replaces the socket file of a stopped
 * agent.
 *
 * @throws {AgentError} `AGENT_ALREADY_RUNNING` if another process listens on the socket.
 *   `CONFIG_INVALID` if the path is not a socket, or if the group is unknown or this user cannot
 *   assign the group.
 */
export async function listenOnSocketFile(server: Server, options: SocketFileOptions): Promise<void> {
  const { socketPath, group } = options;
  const groupId = group === undefined ? undefined : await groupIdOf(group);
  await mkdir(dirname(socketPath), { recursive: true, mode: 0o755 });
  await clearStaleSocket(socketPath);
  await listenAsOwner(server, socketPath);
  try {
    if (groupId !== undefined) await chown(socketPath, -1, groupId);
    await chmod(socketPath, 0o660);
  } catch (cause) {
    server.close();
    await once(server, 'close');
    throw new AgentError(
      'CONFIG_INVALID',
      `agent.controlSocketGroup: cannot change the group of ${socketPath} to ${group ?? 'its group'}: ${messageOf(cause)}`,
      { cause },
    );
  }
}

async function clearStaleSocket(socketPath: string): Promise<void> {
  const found = await ifPresent(lstat(socketPath));
  if (found === undefined) return;
  if (!found.isSocket()) {
    throw new AgentError('CONFIG_INVALID', `agent.controlSocket: ${socketPath} exists and is not a socket`);
  }
  if (await hasListener(socketPath)) throw alreadyRunning(socketPath);
  await rm(socketPath, { force: true });
}

/**
 * Only a refused connection shows that no process listens. Other errors can come from a busy agent.
 */
async function hasListener(socketPath: string): Promise<boolean> {
  const socket = connect(socketPath);
  try {
    await once(socket, 'connect');
    return true;
  } catch (error) {
    return systemCodeOf(error) !== 'ECONNREFUSED';
  } finally {
    socket.destroy();
  }
}

/**
 * Creates the socket file with mode 0600: `listen` binds before it returns, and the mode follows
 * the umask.
 */
async function listenAsOwner(server: Server, socketPath: string): Promise<void> {
  const listening = once(server, 'listening');
  const umask = process.umask(0o177);
  try {
    server.listen(socketPath);
  } finally {
    process.umask(umask);
  }
  try {
    await listening;
  } catch (error) {
    if (systemCodeOf(error) === 'EADDRINUSE') throw alreadyRunning(socketPath);
    throw error;
  }
}

function alreadyRunning(socketPath: string): AgentError {
  return new AgentError('AGENT_ALREADY_RUNNING', `an agent is already listening on ${socketPath}`, {
    details: { socketPath },
  });
}

/**
 * Returns the ID of a group from a file in the format of group(5).
 *
 * @throws {AgentError} `CONFIG_INVALID` if the group does not exist.
 */
async function groupIdOf(name: string, groupFile = '/etc/group'): Promise<number> {
  const text = await readFile(groupFile, 'utf8');
  for (const line of text.split('\n')) {
    const [group, , id] = line.split(':');
    if (group === name && id !== undefined && /^\d+$/.test(id)) return Number(id);
  }
  throw new AgentError(
    'CONFIG_INVALID',
    `agent.controlSocketGroup: group ${name} does not exist in ${groupFile}`,
  );
}
