import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import type { Surroundings } from '../../../../src/cli/session.ts';
import type { Finished } from '../../../support/command-line.ts';
import {
  applyChanges,
  DELETION,
  jsonObject,
  OBJECTS,
  OTHER_SERVICE,
  recordedValue,
  type Change,
} from '../../../support/kubernetes/recorded-objects.ts';
import { personAtTerminal } from '../../../support/person-at-terminal.ts';
import { linesOf, never, restoreKeysScene, type RestoreKeysScene } from '../keys/scene.ts';

const RESTORED = [
  'configmaps/shop/kube-root-ca.crt',
  'configmaps/shop/of-gear',
  'deployments/shop/web',
  'ingress/shop/web',
  'namespaces/shop',
  'persistentvolumeclaims/shop/data',
  'pods/shop/bare',
  'replicasets/shop/web-6f99ccb8b9',
  'secrets/shop/login',
  'serviceaccounts/shop/default',
  'services/endpoints/shop/db',
  'services/specs/shop/db',
  'services/specs/shop/web',
  'shop.example.com/widgets/shop/gear',
  'shop.example.com/widgets/shop/of-policy',
];
const ENCRYPTED = Buffer.from('k8s:enc:aescbc:v1:key2:....');
const NEW_NAMESPACE: Change = ['/registry/namespaces/shop', jsonObject('v1 Namespace', { uid: 'new' })];

interface Shop extends RestoreKeysScene {
  /** A snapshot from before the deletion. */
  readonly before: string;
  apply(changes: readonly Change[]): Promise<void>;
  /** Restores `shop` without a prompt. The wait for the second look takes no time. */
  restore(snapshot: string, flags?: string, changes?: Partial<Surroundings>): Promise<Finished>;
}

async function shop(deletion: readonly Change[] = DELETION, more: readonly Change[] = []): Promise<Shop> {
  const scene = await restoreKeysScene();
  const apply = (changes: readonly Change[]) => applyChanges(scene.client, changes);
  await apply([...OBJECTS, ...more]);
  const before = await scene.save();
  await apply(deletion);
  return {
    ...scene,
    before,
    apply,
    restore: (snapshot, flags = '', changes = {}) =>
      scene.restoreKeys([snapshot, ...`--namespace shop --yes ${flags}`.trim().split(' ')], {
        ...duringWait(() => Promise.resolve()),
        ...changes,
      }),
  };
}

function duringWait(work: () => Promise<void>): Pick<Surroundings, 'clock'> {
  const sleep = (ms: number, signal?: AbortSignal) =>
    ms === 15_000 ? work() : systemClock.sleep(ms, signal);
  return { clock: { ...systemClock, sleep } };
}

async function expectRefused(
  scene: Shop,
  run: () => Promise<Finished>,
  text: string | RegExp,
): Promise<void> {
  const revision = await scene.revision();
  const { exitCode, stderr } = await run();
  expect(stderr).toMatch(text);
  expect([exitCode, await scene.revision()]).toEqual([3, revision]);
}

test('one transaction brings back the namespace as it was before it began to terminate', async () => {
  await using scene = await shop();
  const [after, others, revision] = [await scene.save(), await scene.get(), await scene.revision()];
  expect((await scene.restore(after)).stderr).toMatch(/shop is absent .* Use --before-deletion/);
  expect((await scene.restore(after, '--before-deletion --dry-run')).stdout).toContain('one transaction');
  expect((await scene.restore(after, '--prefix /a')).exitCode).toBe(2);

  const done = await scene.restore(after, '--before-deletion -o json');

  expect(done.exitCode).toBe(0);
  expect(linesOf(done)).toMatchObject({
    namespace: [{ leftOut: { 'controlled-pod': 1, event: 2, endpoints: 3 }, transactions: 1, findings: [] }],
    'second-look': [{ written: 15, kept: 15 }],
  });
  const restored = RESTORED.map(
    (name) => [`/registry/${name}`, recordedValue(name).toString('latin1')] as const,
  );
  expect(await scene.get()).toEqual({ ...others, ...Object.fromEntries(restored) });
  expect(await scene.revision()).toBe(revision + 1);
});

test('a Terminating namespace is refused, in the cluster and in the snapshot', async () => {
  await using scene = await shop(DELETION.slice(0, -1));
  const during = await scene.save();
  for (const flags of ['', '--missing', '--overwrite --allow-unchecked', '--dry-run']) {
    await expectRefused(scene, () => scene.restore(scene.before, flags), 'namespaces shop is Terminating');
  }
  await scene.apply(DELETION.slice(-1));
  expect((await scene.restore(during)).stderr).toContain('shop is Terminating at revision');
  expect((await scene.restore(during, '--before-deletion')).stdout).toContain('15 of 15 still there');
});

test('an address or a node port that was given away is refused by name, and the advice works', async () => {
  const early = Array.from({ length: 40 }, (_, index): Change => [
    `/registry/services/specs/a/${index}`,
    jsonObject('v1 Service', {}),
  ]);
  await using scene = await shop([...DELETION, ...early, ...OTHER_SERVICE]);
  await expectRefused(
    scene,
    () => scene.restore(scene.before, '--allow-unchecked'),
    /shop\/web: its address 10.96.0.80 now belongs to services default\/other; .*node port 30081/,
  );
  await scene.apply([
    NEW_NAMESPACE,
    ['/registry/services/specs/shop/web', jsonObject('v1 Service', { uid: 'web' })],
  ]);
  await expectRefused(scene, () => scene.restore(scene.before, '--overwrite'), 'now belongs to');
  await expectRefused(scene, () => scene.restore(scene.before), 'RESTORE_KEYS_CONFLICT');
  expect((await scene.restore(scene.before, '--missing')).stdout).toContain('13 of 13 still there');
});

test('what changes while the operator reads the plan is checked again', async () => {
  await using scene = await shop();
  const person = personAtTerminal(
    'Write these keys?',
    () => scene.apply([...OTHER_SERVICE, NEW_NAMESPACE]),
    'y\r',
  );
  const { exitCode } = await scene.restoreKeys([scene.before, '--namespace', 'shop'], person);
  expect(person.complained()).toMatch(/namespaces shop was created after the plan.*now belongs to/s);
  expect([exitCode, await scene.get('/registry/deployments/')]).toEqual([3, {}]);
});

test('what encryption hides is not taken for free, active or readable', async () => {
  await using scene = await shop([...DELETION, ['/registry/services/specs/a/hidden', ENCRYPTED]]);
  const restore = () => scene.restore(scene.before, '--missing');
  await expectRefused(scene, restore, 'services a/hidden is encrypted');
  await scene.apply([['/registry/services/specs/a/hidden'], ['/registry/namespaces/shop', ENCRYPTED]]);
  await expectRefused(scene, restore, 'it can be Terminating');
  await scene.apply([
    ['/registry/namespaces/shop'],
    ['/registry/secrets/kube-system/bootstrap-token-lablab', ENCRYPTED],
  ]);
  await expectRefused(scene, restore, 'secrets shop/login needs the encryption key aesgcm:v1:key1');
  expect((await scene.restore(scene.before, '--allow-unchecked')).exitCode).toBe(0);

  await scene.apply([['/registry/services/specs/shop/web', ENCRYPTED]]);
  const hidden = await scene.save();
  await scene.apply([['/registry/services/specs/shop/web']]);
  await expectRefused(scene, () => scene.restore(hidden), 'services shop/web is encrypted');
});

test('the plan names objects in deletion, and absent owners, volumes and definitions', async () => {
  const gone = [
    'persistentvolumes/disk',
    'shop.example.com/policies/shop',
    'apiextensions.k8s.io/customresourcedefinitions/widgets.shop.example.com',
  ].map((name): Change => [`/registry/${name}`]);
  const leaving = '/registry/configmaps/shop/leaving';
  await using scene = await shop(
    [...DELETION, ...gone, [leaving]],
    [[leaving, recordedValue('configmaps/shop2/leaving')]],
  );
  const { stdout } = await scene.restore(scene.before);
  expect(stdout).toMatch(/objects that were being deleted: 1\n +\/registry\/configmaps\/shop\/leaving/);
  expect(stdout).toContain('shop/data: its volume disk is absent');
  expect(stdout).toContain('shop/of-policy: its owner Policy shop is absent');
  expect(stdout).toContain('widgets.shop.example.com is absent');
  expect(await scene.get(leaving)).toEqual({});
});

test('--overwrite never releases the volume of a newer claim', async () => {
  const claim = jsonObject('v1 PersistentVolumeClaim', { uid: 'newer' }, { volumeName: 'disk' });
  const volume = jsonObject(
    'v1 PersistentVolume',
    {},
    { claimRef: { namespace: 'shop', name: 'data', uid: 'newer' } },
  );
  const key = '/registry/persistentvolumeclaims/shop/data';
  await using scene = await shop([
    ...DELETION,
    NEW_NAMESPACE,
    [key, claim],
    ['/registry/persistentvolumes/disk', volume],
  ]);
  await expectRefused(scene, () => scene.restore(scene.before, '--overwrite'), 'release its volume disk');
  await scene.apply([[key]]);
  const { stdout } = await scene.restore(scene.before, '--overwrite');
  expect(stdout).toMatch(/namespaces shop replaces a newer object.*disk belongs to another claim.*15 of 15/s);
});

test('the second look names what vanished, and a signal ends only the wait', async () => {
  await using scene = await shop();
  const replicaSet: Change = ['/registry/replicasets/shop/web-6f99ccb8b9'];
  const secret = '/registry/secrets/shop/login';
  const collected = duringWait(() => scene.apply([replicaSet, [secret], [secret, ENCRYPTED]]));
  const { exitCode, stdout, stderr } = await scene.restore(scene.before, '', collected);
  expect(stdout).toMatch(
    /13 of 15 still there.*web-6f99ccb8b9 was deleted again.*shop\/login was deleted, and/s,
  );
  expect([exitCode, stderr]).toEqual([1, expect.stringContaining('OBJECTS_VANISHED')]);

  const signals = new EventEmitter();
  const interrupted = duringWait(() => Promise.resolve(void signals.emit('SIGINT')));
  const cut = await scene.restore(scene.before, '--missing', { ...interrupted, signals });
  expect([cut.exitCode, cut.stderr]).toEqual([130, expect.stringContaining('The objects are written')]);
});

test('in a large namespace, no object is written before its owner, and none after the Namespace', async () => {
  const pairs = Array.from({ length: 100 }, (_, index) => ({
    owner: `/registry/shop.example.com/widgets/shop/w${index}`,
    dependent: `/registry/configmaps/shop/c${index}`,
  }));
  const objects = pairs.flatMap(({ owner, dependent }): Change[] => [
    [owner, jsonObject('shop.example.com/v1 Widget', { uid: owner })],
    [dependent, jsonObject('v1 ConfigMap', { uid: dependent, ownerReferences: [{ uid: owner }] })],
  ]);
  await using scene = await shop([], objects);
  await scene.client.deleteRange({ key: '/', rangeEnd: '0' }, never);
  expect((await scene.restore(scene.before)).stdout).toMatch(/2 transactions.*215 of 215/s);
  const { keyValues, revision } = await scene.client.range({ key: '/', rangeEnd: '0' }, never);
  const written = new Map(keyValues.map(({ key, modRevision }) => [key.toString(), modRevision]));
  expect(
    pairs.filter(({ owner, dependent }) => Number(written.get(owner)) > Number(written.get(dependent))),
  ).toEqual([]);
  expect(written.get('/registry/namespaces/shop')).toBe(revision);
});

test('--before-deletion takes an older snapshot as it is, and needs the history of a newer one', async () => {
  await using scene = await shop();
  const dryRun = async (snapshot: string) =>
    await scene.restore(snapshot, '--before-deletion --missing --dry-run');
  expect((await dryRun(scene.before)).stdout).toMatch(/the deletion is not in this snapshot.*create +15/s);
  await scene.apply([NEW_NAMESPACE]);
  expect((await dryRun(await scene.save())).stdout).toMatch(/before the deletion of 21 keys.*create +14/s);
  await scene.apply([['/registry/namespaces/shop']]);
  expect((await dryRun(await scene.save())).stdout).toContain(
    `--revision ${OBJECTS.length + 1}: before another`,
  );
  await scene.apply([NEW_NAMESPACE, ...DELETION.slice(0, 1)]);
  await scene.client.compact({ revision: await scene.revision(), physical: true }, never);
  expect((await dryRun(await scene.save())).stderr).toMatch(
    /REVISION_COMPACTED.*snapshot from before the deletion/,
  );
});

test('--before-deletion also undoes a deletion of objects in a namespace that still exists', async () => {
  await using scene = await shop([['/registry/deployments/shop/web'], ['/registry/services/specs/shop/web']]);
  expect((await scene.restore(await scene.save(), '--before-deletion')).stdout).toContain(
    '2 of 2 still there',
  );
});
