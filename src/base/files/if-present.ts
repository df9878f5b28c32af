import { stat } from 'node:fs/promises';
import { systemCodeOf } from '../errors/agent-error.ts';

/** Waits for work on a path that can be missing. Returns `undefined` if it is missing (ENOENT). Throws all other errors. */
export async function ifPresent<T>(work: Promise<T>): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** Returns the size of a file in bytes, or `undefined` if the file does not exist. Follows symbolic links. */
export async function sizeOf(path: string): Promise<number | undefined> {
  return (await ifPresent(stat(path)))?.size;
}
