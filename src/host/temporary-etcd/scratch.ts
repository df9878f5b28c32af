import { randomBytes } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { changeIn, lookAt } from '../../base/disks/directory-access.ts';
import { requireFreeSpace } from '../../base/disks/free-space.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { namesIn, removeIfEmpty } from '../../base/files/directories.ts';
import type { Clock } from '../../base/time/clock.ts';
import { endProcesses } from '../procfs/end-processes.ts';

const SCRATCH = 'temporary-etcd';

/**
 * Returns the directory for the data of temporary etcds. It is in the snapshot directory, to keep the
 * load away from the disk of the member.
 */
export function scratchRoot(snapshotDirectory: string): string {
  return join(snapshotDirectory, SCRATCH);
}

/** The directory of one temporary etcd. Disposing removes it. */
export interface Scratch extends AsyncDisposable {
  readonly path: string;
}

/**
 * Creates a directory with a random name.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if less than `neededBytes` are free.
 */
export async function openScratch(root: string, neededBytes: number): Promise<Scratch> {
  try {
    // The space of the same directory as everywhere, so that a share that hangs blocks only one thread.
    await requireFreeSpace(dirname(root), neededBytes);
  } catch (error) {
    const { code, message } = asAgentError(error);
    if (code !== 'NO_SPACE') throw error;
    throw new AgentError('TEST_RESTORE_UNAVAILABLE', message, { cause: error });
  }
  const path = join(root, randomBytes(8).toString('hex'));
  await changeIn(dirname(root), () => mkdir(path, { recursive: true, mode: 0o700 }));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}

/**
 * Stops temporary etcds that a crash of the agent left, and removes their data.
 *
 * @returns The removed directories.
 * @throws {AgentError} `DIRECTORY_UNRESPONSIVE`. The removal then continues when the directory
 *   responds. Also the file system's error.
 */
export async function clearScratch(root: string, clock: Clock, signal: AbortSignal): Promise<string[]> {
  // Only a temporary etcd has this directory on its command line.
  await endProcesses((args) => args.some((arg) => arg.startsWith(`--data-dir=${root}/`)), clock, signal);
  return await lookAt(dirname(root), async () => {
    // By name: another temporary etcd can start before the removal ends.
    const removed = (await namesIn(root)).map((name) => join(root, name));
    for (const path of removed) await rm(path, { recursive: true, force: true });
    await removeIfEmpty(root);
    return removed;
  });
}
