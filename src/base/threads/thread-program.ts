import { gunzipSync } from 'node:zlib';
import type { ThreadProgram } from './run-in-thread.ts';

/**
 * Defined by the bundler, because the built program is a single file. Packed with gzip, in Base64: the
 * text itself would slow down the start of every command by a tenth.
 */
declare const LIFEBOAT_THREAD: string | undefined;
declare const LIFEBOAT_REMOTE_THREAD: string | undefined;

/**
 * Returns the code for the threads of this program. When the program runs from source, this is the file `thread.ts`.
 *
 * The built program contains the code as text. So the threads keep the release of the running agent after an upgrade replaced
 * the program file.
 */
export function threadProgram(programUrl: string): ThreadProgram {
  if (typeof LIFEBOAT_THREAD === 'string') return unpackedAtUse(LIFEBOAT_THREAD);
  return { code: new URL('./thread.ts', programUrl) };
}

/** Returns the code for the threads that make and store off-site copies: see `threadProgram`. */
export function remoteThreadProgram(programUrl: string): ThreadProgram {
  if (typeof LIFEBOAT_REMOTE_THREAD === 'string') return unpackedAtUse(LIFEBOAT_REMOTE_THREAD);
  return { code: new URL('./remote-thread.ts', programUrl) };
}

function unpackedAtUse(packed: string): ThreadProgram {
  return {
    get code(): string {
      return gunzipSync(Buffer.from(packed, 'base64')).toString('utf8');
    },
  };
}
