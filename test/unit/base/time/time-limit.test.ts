import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { orTimeout } from '../../../../src/base/time/time-limit.ts';

test('a timeout that is joined with another signal fires after a garbage collection', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const limited = orTimeout(new AbortController().signal, 200);
  await nextTurn();
  collectGarbage();
  await expect
    .poll(() => limited.reason as unknown, { timeout: 10_000 })
    .toMatchObject({ name: 'TimeoutError' });
});
