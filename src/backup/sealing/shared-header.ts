import { runInThread, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { AgeHeader } from './age-header.ts';
import type { HeaderToOpen } from './sealing-jobs.ts';

// Many small files can have one header of age, because the key of each payload also depends on its random
// nonce. Only the header needs the slow operations with public keys, and a thread.

/** See `makeHeader`. */
export async function makeSharedHeader(
  program: ThreadProgram,
  recipients: readonly string[],
  signal: AbortSignal,
): Promise<AgeHeader> {
  const job = { job: 'make-header', params: recipients, keepsPriority: true };
  const { bytes, fileKey } = (await runInThread(program, job, { signal })) as AgeHeader;
  // A `Buffer` arrives as a plain array of bytes.
  return { bytes: Buffer.from(bytes), fileKey };
}

/** Returns the file key. See `openHeader`. */
export async function openSharedHeader(
  program: ThreadProgram,
  header: HeaderToOpen,
  signal: AbortSignal,
): Promise<Uint8Array> {
  return (await runInThread(program, { job: 'open-header', params: header }, { signal })) as Uint8Array;
}
