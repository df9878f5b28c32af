import { expect, test } from 'vitest';
import { linesOf, never, restoreKeysScene, type RestoreKeysScene } from './scene.ts';

const ALL = { key: '/app/', rangeEnd: '/app0' };

function keysWith(value: string, count = 5): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [`/app/${index}`, value]));
}

async function undoDeletion(scene: RestoreKeysScene, snapshot: string, ...flags: string[]) {
  const done = await scene.restoreKeys([
    snapshot,
    '--prefix',
    '/app/',
    '--before-deletion',
    '--yes',
    ...flags,
  ]);
  expect(done).toMatchObject({ exitCode: 0 });
  return done;
}

test('a key that was created again blocks the others, unless only the missing ones are wanted', async () => {
  await using scene = await restoreKeysScene();
  await scene.put(keysWith('old'));
  const snapshot = await scene.save();
  await scene.client.deleteRange(ALL, never);
  await scene.put({ '/app/2': 'new' });
  const command = [snapshot, '--prefix', '/app/', '--yes'];

  expect((await scene.restoreKeys(command)).stderr).toContain('--missing');
  expect((await scene.restoreKeys([...command, '--missing', '--overwrite'])).exitCode).toBe(2);
  expect(linesOf(await scene.restoreKeys([...command, '--missing', '-o', 'json']))).toMatchObject({
    present: [{ key: '/app/2' }],
    plan: [{ create: 4, present: 1, conflict: 0 }],
  });
  expect(await scene.get()).toEqual({ ...keysWith('old'), '/app/2': 'new' });
});

test('the revision before a deletion has the last values, and no key of an earlier deletion', async () => {
  await using scene = await restoreKeysScene();
  await scene.put({ ...keysWith('first'), '/app/obsolete': 'x' });
  await scene.client.deleteRange({ key: '/app/obsolete' }, never);
  await scene.put({ '/app/3': 'last' });
  const revision = await scene.revision();
  await scene.client.deleteRange(ALL, never);
  await scene.put({ '/app/2': 'new', '/app/lock': 'x' });
  await scene.client.deleteRange({ key: '/app/lock' }, never);
  const snapshot = await scene.save();

  expect(
    (await scene.restoreKeys([snapshot, '/app/0', '--before-deletion', '--revision', '3'])).exitCode,
  ).toBe(2);
  expect(linesOf(await undoDeletion(scene, snapshot, '--missing', '-o', 'json'))).toMatchObject({
    plan: [{ revision, deletion: { firstRevision: revision + 1, lastRevision: revision + 1, keyCount: 5 } }],
  });
  expect(await scene.get()).toEqual({ ...keysWith('first'), '/app/2': 'new', '/app/3': 'last' });
});

test('keys that were deleted one by one come back together, although a larger deletion was undone before', async () => {
  await using scene = await restoreKeysScene();
  await scene.put(keysWith('first', 9));
  await scene.client.deleteRange(ALL, never);
  await scene.put(keysWith('second', 9));
  for (const key of Object.keys(keysWith('', 3))) {
    await scene.client.deleteRange({ key }, never);
    await scene.put({ '/app/8': 'second' });
  }

  expect((await undoDeletion(scene, await scene.save())).stdout).toContain('before the deletion of 3 keys');
  expect(await scene.get()).toEqual(keysWith('second', 9));
});

test('a snapshot from before the deletion gives its newest values, although it has an older deletion', async () => {
  await using scene = await restoreKeysScene();
  await scene.put({ ...keysWith('first'), '/app/obsolete': 'x' });
  await scene.client.deleteRange({ key: '/app/obsolete' }, never);
  await scene.put(keysWith('last'));
  const snapshot = await scene.save();
  await scene.client.deleteRange(ALL, never);

  expect((await undoDeletion(scene, snapshot)).stdout).toContain(
    'the newest: the deletion is not in this snapshot',
  );
  expect(await scene.get()).toEqual(keysWith('last'));
});

test('after a compaction, the error says to use an older snapshot', async () => {
  await using scene = await restoreKeysScene();
  await scene.put(keysWith('gone'));
  await scene.client.deleteRange(ALL, never);
  await scene.etcd.ctl('compact', '--physical', String(await scene.revision()));

  const { exitCode, stderr } = await scene.restoreKeys([
    await scene.save(),
    '--prefix',
    '/app/',
    '--before-deletion',
    '--yes',
  ]);
  expect([exitCode, await scene.get()]).toEqual([1, {}]);
  expect(stderr).toContain('Use an older snapshot');
});
