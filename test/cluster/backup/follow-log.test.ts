import { join } from 'node:path';
import { expect, test } from 'vitest';
import { StoredPieces } from '../../../src/backup/archive/stored-pieces.ts';
import { keysIn } from '../../support/log/followed-member.ts';
import { openHealthyScene, PATIENT, plan, putKeys, run, save } from '../restore-scene.ts';

test('an agent takes and keeps a base for each chain, and goes on after a kill and a restore', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    overrides: ({ directory }) => ({ snapshots: { directory: join(directory, 'kept'), keep: 1, log: {} } }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  const pieces = new StoredPieces(join(host.directory, 'kept'), host.name);
  const bases = async (): Promise<string[]> =>
    (await lab.ask(host, 'snapshot.prune', { dryRun: true, requestedBy: 'test' })).snapshots
      .filter(({ reasons }) => reasons.includes('base of the log'))
      .map(({ id }) => id);
  await expect.poll(bases, PATIENT).toHaveLength(1);
  const first = await bases();

  await lab.stopAgent(host, 'SIGKILL');
  await putKeys(host, 3);
  await lab.startAgent(host);
  await expect.poll(async () => await keysIn(pieces, await pieces.list()), PATIENT).not.toEqual([]);
  const { id, clusterId } = await save(scene, host);
  expect(await bases()).toEqual(first);

  await run(scene, host, await plan(scene, host, '--snapshot', id, '--discard-current'));
  await expect.poll(bases, PATIENT).toHaveLength(2);
  await lab.stopAgent(host, 'SIGTERM');
  const { closed, left } = await pieces.find();
  expect(left).toEqual([]);
  expect(new Set(closed.map((piece) => piece.clusterId === clusterId))).toEqual(new Set([true, false]));
});
