import { expect, test } from 'vitest';
import { expectedRevision } from '../../../src/recovery/restore/operation/expected-cluster.ts';
import { variant } from '../../support/all-cases.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import {
  contentsOf,
  expectContentsEverywhere,
  expectNewCluster,
  expectTidy,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  run,
  save,
  type Scene,
} from '../restore-scene.ts';
import { ResumingWatch } from './resuming-watch.ts';

const STEP = 1_000_000_000;

/** Puts the values one after the other, each with a revision of its own. */
async function putColours({ lab }: Scene, host: LabHost, ...values: string[]): Promise<void> {
  for (const value of values) await lab.ctl(host, 'put', 'colour', value);
}

async function revisionOf({ lab }: Scene, host: LabHost): Promise<number> {
  return (await lab.ask(host, 'status', {})).etcd.revision ?? 0;
}

test('a watch from before the disaster is told "compacted", and takes no old value for a new one', async () => {
  await using scene = await openHealthyScene({ hosts: 3 });
  const h1 = scene.lab.host(0);
  await using watch = new ResumingWatch(h1.clientUrl, 'colour');
  await putKeys(h1, 300);
  await putColours(scene, h1, 'red');
  const snapshot = await save(scene, h1);
  const held = await contentsOf(scene, h1);
  await putColours(scene, h1, 'green', 'yellow');
  await expect.poll(() => watch.values, PATIENT).toEqual(['red', 'green', 'yellow']);

  const made = await plan(scene, h1, '--discard-current');
  const { exitCode, view } = await run(scene, h1, made);

  // One step after the two writes that the restore loses.
  const by = STEP + 2;
  expect(view).toMatchObject({ phase: 'finished', revisionBump: by });
  expect(exitCode).toBe(0);
  const revision = snapshot.revision + by;
  expect(made.decided.revisions).toEqual({ action: 'bump', by, to: revision });
  expect(view.result).toMatchObject({ revision, keyCount: 301 });
  await expect.poll(() => watch.compactedAt, PATIENT).toBe(revision);
  await putColours(scene, h1, 'blue');
  expect(watch.values).toEqual(['red', 'green', 'yellow']);
  expect(await scene.lab.ctl(h1, 'get', 'colour', '--print-value-only')).toBe('blue');
  await scene.lab.ctl(h1, 'put', 'colour', 'red');
  await scene.lab.ctl(h1, 'del', 'colour');
  const others = held.filter((line) => !line.startsWith(Buffer.from('colour').toString('base64')));
  await expectContentsEverywhere(scene, others);
  await expectNewCluster(scene, made, snapshot.clusterId ?? '');
  await expectTidy(scene);

  // What the raise skipped was written by nobody: going back again loses what was written since, and no more.
  const again = await plan(scene, h1, '--discard-current', '--snapshot', snapshot.id);
  const writtenSince = (await revisionOf(scene, h1)) - revision;
  expect(again.measured.lostRevisions).toBe(writtenSince);
  expect(expectedRevision(again.decided)).toBe(revision + writtenSince + STEP);
});

variant(
  'after several restores of one snapshot, each adds one step, and the loss is what clients wrote',
  async () => {
    await using scene = await openHealthyScene({ hosts: 1 });
    const h1 = scene.lab.host(0);
    await putColours(scene, h1, 'red');
    const { id, revision } = await save(scene, h1);
    const flags = ['--snapshot', id, '--no-test-restore'];
    for (const steps of [1, 2]) {
      await run(scene, h1, await plan(scene, h1, '--discard-current', ...flags));
      expect(await revisionOf(scene, h1)).toBe(revision + steps * STEP);
    }
    await putColours(scene, h1, 'green', 'yellow', 'blue');

    const made = await plan(scene, h1, '--discard-current', ...flags);

    const { decided, measured } = made;
    expect(measured.lostRevisions).toBe(3);
    expect((await run(scene, h1, made)).view).toMatchObject({ lostRevisions: 3, lostAtMost: 3 });
    expect(expectedRevision(decided)).toBe(revision + 3 * STEP + 3);
  },
);

variant(
  'without the raise a watch goes on as if nothing had happened, and misses what was written',
  async () => {
    await using scene = await openHealthyScene({ hosts: 1 });
    const h1 = scene.lab.host(0);
    await using watch = new ResumingWatch(h1.clientUrl, 'colour');
    const namespace = '{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"default"}}';
    await scene.lab.ctl(h1, 'put', '/registry/namespaces/default', namespace);
    await scene.lab.ctl(h1, 'put', '/registry/masterleases/10.0.0.7', '');
    await putColours(scene, h1, 'red');
    await save(scene, h1);
    await putColours(scene, h1, 'green', 'yellow');
    await expect.poll(() => watch.values, PATIENT).toEqual(['red', 'green', 'yellow']);

    const made = await plan(scene, h1, '--discard-current', '--no-bump-revision');
    expect((await run(scene, h1, made)).exitCode).toBe(0);
    expect(made.decided.revisions).toEqual({ action: 'keep' });
    expect(made.measured.warnings.join()).toContain('Restart clients with watches and caches');
    expect(made.measured.warnings.join()).toMatch(
      /from Kubernetes.*last seen at 10\.0\.0\.7.*your task.*systemctl restart kubelet/,
    );

    await putColours(scene, h1, 'blue', 'black', 'white');
    await expect.poll(() => watch.values, PATIENT).toEqual(['red', 'green', 'yellow', 'white']);
    expect(watch.compactedAt).toBeUndefined();
  },
);

variant('the operator says by how much, also for a copy without a hash that was compacted', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const h1 = scene.lab.host(0);
  await putKeys(h1, 300);
  await scene.lab.ctl(h1, 'put', 'gone', 'x');
  await scene.lab.ctl(h1, 'del', 'gone');
  const revision = await revisionOf(scene, h1);
  await scene.lab.ctl(h1, 'compact', String(revision), '--physical');
  const held = await contentsOf(scene, h1);
  const anyway = ['--skip-hash-check', '--reason', 'nothing better is left'];

  const made = await plan(
    scene,
    h1,
    '--discard-current',
    '--from-member',
    'h1',
    ...anyway,
    '--bump-revision',
    '5,000',
  );
  const { exitCode, view } = await run(scene, h1, made);

  expect(exitCode).toBe(0);
  expect(made.decided.revisions).toEqual({ action: 'bump', by: 5000, to: revision + 5000 });
  expect(view.result).toMatchObject({ revision: revision + 5000 });
  await expectContentsEverywhere(scene, held);
});
