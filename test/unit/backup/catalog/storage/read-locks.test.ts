import { expect, test } from 'vitest';
import { ReadLocks } from '../../../../../src/backup/catalog/storage/read-locks.ts';

test('a snapshot is removed only after its last lock is released', async () => {
  const locks = new ReadLocks();
  const removed: string[] = [];
  const remove = async (): Promise<void> => {
    await locks.removeUnlessLocked('a', () => Promise.resolve(void removed.push('a')));
  };
  const first = locks.lock('a');
  const second = locks.lock('a');

  first[Symbol.dispose]();
  first[Symbol.dispose]();
  await expect(remove()).rejects.toMatchObject({ code: 'SNAPSHOT_IN_USE' });
  expect(locks.lockedIds()).toEqual(new Set(['a']));
  second[Symbol.dispose]();
  await remove();

  expect(removed).toEqual(['a']);
});

test('a snapshot cannot be locked while it is removed', async () => {
  const locks = new ReadLocks();

  await locks.removeUnlessLocked('a', () => {
    expect(() => locks.lock('a')).toThrow(/being removed/);
    return Promise.resolve();
  });

  locks.lock('a')[Symbol.dispose]();
});
