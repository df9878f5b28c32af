import { expect, test } from 'vitest';
import { VerificationQueue } from '../../../../../src/backup/catalog/verify/verification-queue.ts';
import type { Verifier } from '../../../../../src/backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../../../src/base/errors/agent-error.ts';
import type { ThreadOptions } from '../../../../../src/base/threads/run-in-thread.ts';

const REFUSAL = new AgentError('SNAPSHOT_DAMAGED', 'for the test');

/** Verifications that last until the test ends them: with a refusal, which is the shortest verdict there is. */
function heldVerifier(): {
  verifier: Verifier;
  started: string[];
  running: Map<string, ThreadOptions>;
  end: (path: string) => void;
} {
  const started: string[] = [];
  const running = new Map<string, ThreadOptions>();
  const ends = new Map<string, () => void>();
  const hold = async (path: string, options: ThreadOptions): Promise<never> => {
    started.push(path);
    running.set(path, options);
    await new Promise<void>((resolve) => {
      ends.set(path, resolve);
    });
    running.delete(path);
    throw REFUSAL;
  };
  return {
    verifier: {
      verifyKeyspace: hold,
      verifyFile: hold,
      readFacts: () => Promise.reject(REFUSAL),
      readFactsAndMembers: () => Promise.reject(REFUSAL),
      countChangedKeys: () => Promise.reject(REFUSAL),
      findEncryptionNeeds: () => Promise.reject(REFUSAL),
      checkLogin: () => Promise.reject(REFUSAL),
    },
    started,
    running,
    end: (path) => ends.get(path)?.(),
  };
}

function outcomeOf(verification: Promise<unknown>): Promise<unknown> {
  return verification.catch((error: unknown) => error);
}

const { signal } = new AbortController();

test('the third verification waits until one of two has ended, and a restore goes before those that came earlier', async () => {
  const { verifier, started, running, end } = heldVerifier();
  const queue = new VerificationQueue(verifier, { maxRunning: 2 });
  const verifications = [
    outcomeOf(queue.routine.verifyFile('a', { signal })),
    outcomeOf(queue.routine.verifyKeyspace('b', { signal })),
    outcomeOf(queue.routine.verifyFile('c', { signal })),
    outcomeOf(queue.urgent.verifyKeyspace('restore', { signal })),
    outcomeOf(queue.urgent.verifyKeyspace('restore too', { signal })),
  ];
  expect(started).toEqual(['a', 'b']);
  end('b');
  await expect.poll(() => started).toEqual(['a', 'b', 'restore']);
  end('a');
  await expect.poll(() => started).toEqual(['a', 'b', 'restore', 'restore too']);
  expect(running.size).toBe(2);
  end('restore');
  await expect.poll(() => started.at(-1)).toBe('c');
  end('restore too');
  end('c');
  expect(await Promise.all(verifications)).toEqual(verifications.map(() => REFUSAL));
  const later = ['d', 'e'].map((path) => outcomeOf(queue.routine.verifyFile(path, { signal })));
  expect(started.slice(-2)).toEqual(['d', 'e']);
  for (const path of ['d', 'e']) end(path);
  await Promise.all(later);
});

test('who waits for a turn hears that those who run move on, and is no longer in the way once it is aborted', async () => {
  const { verifier, started, running, end } = heldVerifier();
  const queue = new VerificationQueue(verifier, { maxRunning: 1 });
  const heard: [string, number][] = [];
  const verificationOf = (path: string, options: Partial<ThreadOptions> = {}): Promise<unknown> =>
    outcomeOf(
      queue.routine.verifyFile(path, {
        signal,
        onBytes: (bytes) => {
          heard.push([path, bytes]);
        },
        ...options,
      }),
    );
  const first = verificationOf('first');
  const gone = new AbortController();
  const [second, third] = [verificationOf('second', { signal: gone.signal }), verificationOf('third')];
  running.get('first')?.onBytes?.(8);
  expect(heard).toEqual([
    ['first', 8],
    ['second', 0],
    ['third', 0],
  ]);
  const reason = new Error('nobody waits for it');
  gone.abort(reason);
  expect(await second).toBe(reason);
  end('first');
  await expect.poll(() => started).toEqual(['first', 'third']);
  end('third');
  expect(await Promise.all([first, third])).toEqual([REFUSAL, REFUSAL]);
});
