import { expect, test } from 'vitest';
import { LineageStore } from '../../../../src/health/history/lineage-store.ts';
import { sampleUndo } from '../../../support/control-samples.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const { undoes, operation: UNDO } = sampleUndo().decided;

test('a host returns to the old cluster after an undo, also after a restart', async () => {
  await using directory = await temporaryDirectory();
  const history = await LineageStore.open(directory.path);
  await history.add(undoes);
  expect(history.record.clusterId).toBe(undoes.clusterId);
  await history.revoke(undoes, UNDO);
  const { record } = await LineageStore.open(directory.path);
  expect(record).toEqual(history.record);
  expect(record).toMatchObject({
    clusterId: undoes.parentClusterId,
    generations: [{ operation: undoes.operation, revokedBy: UNDO }],
  });
});

test('a host that missed a restore records it when it takes part in the undo', async () => {
  await using directory = await temporaryDirectory();
  const history = await LineageStore.open(directory.path);
  await history.revoke(undoes, UNDO);
  expect(history.record.generations).toEqual([{ ...undoes, revokedBy: UNDO }]);
});

test('a restore that finishes after its undo is known stays revoked', async () => {
  await using directory = await temporaryDirectory();
  const history = await LineageStore.open(directory.path);
  await history.learn([{ ...undoes, revokedBy: UNDO }]);
  await history.add(undoes);
  expect(history.record.generations).toEqual([{ ...undoes, revokedBy: UNDO }]);
});
