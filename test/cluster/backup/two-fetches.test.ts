import { expect, test } from 'vitest';
import { untilLinked } from '../../../tools/release/use-cluster.ts';
import { openScene, putKeys, save } from '../restore-scene.ts';

test('requests that need the same snapshot of a peer at the same time all get it', async () => {
  await using scene = await openScene({ hosts: 2 });
  const { lab } = scene;
  await untilLinked(lab);
  await putKeys(lab.host(0), 100);
  const { id, revision } = await save(scene, lab.host(0));
  const params = { point: { by: 'revision' as const, revision }, identities: [] };
  const fetched = await Promise.all([1, 2, 3].map(() => lab.ask(lab.host(1), 'snapshot.point', params)));
  expect(fetched.map(({ manifest }) => manifest.id)).toEqual([id, id, id]);
});
