import { getHeapStatistics } from 'node:v8';
import { expect, test } from 'vitest';
import { limitGarbage } from '../../../../src/base/tasks/limit-garbage.ts';

test('dead buffers do not pile up in a thread that makes few objects', () => {
  limitGarbage();
  const { used_heap_size: objectBytes, external_memory: firstBytes } = getHeapStatistics();
  const inUse: Buffer[] = [];
  let mostBytes = 0;

  for (let count = 0; count < 400; count += 1) {
    inUse[count % 2] = Buffer.alloc(512 << 10);
    limitGarbage();
    mostBytes = Math.max(mostBytes, getHeapStatistics().external_memory);
  }

  expect(mostBytes - firstBytes).toBeLessThan((8 << 20) + (objectBytes + firstBytes) / 2);
});
