import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stampOfLog } from '../../../../../src/etcd/wal/records/segments.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

test('the stamp of a log changes with a write that keeps its size, and is missing just after one', async () => {
  await using directory = await temporaryDirectory();
  const segment = join(directory.path, '0000000000000000-0000000000000000.wal');
  const later = (): Promise<string | undefined> => stampOfLog(directory.path, Date.now() + 60_000);
  await writeFile(segment, 'first');
  const { ctimeMs } = await stat(segment);
  const first = await later();

  expect(await stampOfLog(directory.path, ctimeMs + 1)).toBeUndefined();
  expect([first, await later()]).toEqual([expect.any(String), first]);
  while ((await stat(segment)).ctimeMs === ctimeMs) await writeFile(segment, 'other', { flag: 'r+' });
  expect(await later()).not.toBe(first);
});
