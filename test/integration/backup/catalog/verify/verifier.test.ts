import { readdir, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { openVerifier } from '../../../../../src/backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../../../src/base/errors/agent-error.ts';
import { takeIdleThread } from '../../../../../src/base/threads/idle-threads.ts';
import { sha256Of, unpackFixture } from '../../../../support/etcd/damage.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { bundledThread, testVerifier, threadFromSource } from '../../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;
const SIXTEEN_GIB = 16 * 2 ** 30;
const TURNS = 1000;

async function openOf(kind: 'task' | 'fd'): Promise<number> {
  return (await readdir(`/proc/self/${kind}`)).length;
}

test('both readings of a file tell what it is, and change nothing in it', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'streamed.db');
  await unpackFixture('streamed', path);
  const before = await sha256Of(path);

  const { bytes, keyspace } = await testVerifier.verifyFile(path, { signal: NEVER });

  expect(bytes).toMatchObject({ sha256: before, hasTrailerSize: true, trailerFits: true });
  expect(keyspace).toMatchObject({
    findingCount: 0,
    findings: [],
    facts: { revision: 126, compactRevision: 60 },
    keyCount: 113,
    hashKv: { revision: 126, compactRevision: 60 },
  });
  expect(await testVerifier.readFacts(path, NEVER)).toMatchObject({ revision: 126 });
  expect(await sha256Of(path)).toBe(before);
});

test('the program of the threads runs from its sources as from the bundle', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'copied.db');
  await unpackFixture('copied', path);
  const program = threadFromSource(new URL('../../../../../src/thread.ts', import.meta.url));
  const fromSource = openVerifier(program);

  const verification = await fromSource.verifyKeyspace(path, { signal: NEVER });

  expect(verification).toEqual(await openVerifier(bundledThread).verifyKeyspace(path, { signal: NEVER }));
  // A later test counts the threads.
  await takeIdleThread(program)?.terminate();
});

test('a file that is no database is a verdict, and one that is not there is none', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'zeros.db');
  await unpackFixture('copied', path);
  await truncate(path, 0);
  await truncate(path, 1 << 20);

  const { bytes, keyspace } = await testVerifier.verifyFile(path, { signal: NEVER });

  expect(bytes.sizeBytes).toBe(1 << 20);
  expect(keyspace).toBeInstanceOf(AgentError);
  expect(keyspace).toMatchObject({ code: 'SNAPSHOT_NOT_A_DATABASE' });
  const absent = join(directory.path, 'absent.db');
  await expect(testVerifier.verifyFile(absent, { signal: NEVER })).rejects.toMatchObject({
    code: 'FILE_UNREADABLE',
    message: expect.stringContaining(absent) as string,
  });
});

test('an abort in the middle of a large file ends the verification, its threads and its files', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'large.db');
  await unpackFixture('copied', path);
  // Only a small file leaves an idle thread.
  await truncate(path, 8 << 20);
  await testVerifier.verifyFile(path, { signal: NEVER });
  const before = { task: await openOf('task'), fd: await openOf('fd') };
  // What lies behind the last page is hashed too.
  await truncate(path, SIXTEEN_GIB);
  const abort = new AbortController();
  const reason = new Error('the agent stops');
  let turns = 0;
  const verifying = testVerifier.verifyFile(path, {
    signal: abort.signal,
    onBytes: () => {
      if (turns >= TURNS) abort.abort(reason);
    },
  });
  const ended = verifying.then(
    () => 'verified',
    (error: unknown) => error,
  );

  // The loop of this thread turns meanwhile.
  for (; turns < TURNS; turns += 1) await setImmediate();

  expect(await ended).toBe(reason);
  expect({ task: await openOf('task'), fd: await openOf('fd') }).toEqual(before);
});
