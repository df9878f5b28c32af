import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { open, type FileHandle } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { AgentError, ignoreFullDisk, messageOf } from '../errors/agent-error.ts';
import { systemClock } from '../time/clock.ts';
import { ifPresent } from './if-present.ts';

/** A lock on a directory. Ends with `close` or with the process. */
export interface DirectoryLock {
  /**
   * Returns the other processes that hold the same lock, for example `process 4711 on h2`. This
   * happens only on a network file system that does not share locks between hosts. The others
   * appear once they have called this method, too.
   */
  otherHolders(): Promise<string[]>;
  close(): Promise<void>;
}

const FLOCK_CONFLICT = 1;
const RETRY_MS = 100;
const MAX_FILE_BYTES = 4096;

/**
 * Takes the kernel's `flock` on `directory/lock`. The lock belongs to the open file description. So flock(1) can take the
 * lock on an inherited descriptor, and this process keeps the lock when flock(1) exits. The kernel releases the lock after
 * a crash, and reused process ids do not matter.
 *
 * @param directory - Must exist.
 * @throws {AgentError} `AGENT_ALREADY_RUNNING` with the process id of the other agent.
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  const path = join(directory, 'lock');
  const file = await open(path, 'a+', 0o600);
  try {
    const exitStatus = await flock(file);
    if (exitStatus === FLOCK_CONFLICT) throw await alreadyRunning(file, directory);
    if (exitStatus !== 0) {
      throw new AgentError('COMMAND_FAILED', `flock on ${path} ended with exit status ${String(exitStatus)}`);
    }
    const ownLine = `${process.pid} ${hostname()} ${randomBytes(4).toString('hex')}`;
    await file.truncate(0);
    // The lock holds without this line, and the agent must start on a full disk.
    await file.appendFile(`${ownLine}\n`).catch(ignoreFullDisk);
    return {
      otherHolders: () => otherHolders(file, ownLine),
      close: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Runs short work while no other process does so for this directory. Waits for the other one. */
export async function whileLocked<T>(directory: string, work: () => Promise<T>): Promise<T> {
  await using file = await ifPresent(open(directory, 'r'));
  while (file !== undefined && (await flock(file)) === FLOCK_CONFLICT) await systemClock.sleep(RETRY_MS);
  return await work();
}

/** Each holder removes the lines of all others when it takes the lock, and later adds its own line again. */
async function otherHolders(file: FileHandle, ownLine: string): Promise<string[]> {
  const lines = await linesOf(file);
  if (!lines.includes(ownLine)) await file.appendFile(`${ownLine}\n`).catch(ignoreFullDisk);
  return lines.filter((line) => line !== ownLine).map(describeHolder);
}

async function linesOf(file: FileHandle): Promise<string[]> {
  const { buffer, bytesRead } = await file.read({ buffer: Buffer.alloc(MAX_FILE_BYTES), position: 0 });
  return buffer
    .toString('utf8', 0, bytesRead)
    .split('\n')
    .filter((line) => line !== '');
}

function describeHolder(line: string): string {
  const [pid = 'unknown', host = hostname()] = line.split(' ');
  return host === hostname() ? `process ${pid}` : `process ${pid} on ${host}`;
}

async function alreadyRunning(file: FileHandle, directory: string): Promise<AgentError> {
  const [line = 'unknown'] = await linesOf(file);
  const [holder = ''] = line.split(' ');
  return new AgentError(
    'AGENT_ALREADY_RUNNING',
    `another agent, ${describeHolder(line)}, uses ${directory}`,
    {
      details: { directory, holder },
    },
  );
}

async function flock(file: FileHandle): Promise<unknown> {
  const child = spawn('flock', ['--nonblock', '--exclusive', '3'], {
    stdio: ['ignore', 'ignore', 'ignore', file.fd],
    timeout: 10_000,
  });
  try {
    const [exitStatus] = (await once(child, 'exit')) as [unknown];
    return exitStatus;
  } catch (cause) {
    throw new AgentError('COMMAND_NOT_FOUND', `cannot run flock: ${messageOf(cause)}`, { cause });
  }
}
