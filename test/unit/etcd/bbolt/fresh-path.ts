import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

/** Returns a new path each time, in a directory that is removed after the tests of this file. */
export function freshPaths(): () => string {
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>;
  let files = 0;
  beforeAll(async () => {
    directory = await temporaryDirectory();
  });
  afterAll(async () => {
    await directory[Symbol.asyncDispose]();
  });
  return () => {
    files += 1;
    return join(directory.path, `${files}.db`);
  };
}
