import { PATHS, type ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { definitionNameOf, hasType, objectName, shownName } from '../../etcd/kubernetes/resources.ts';
import { bindingOf, volumeNameOf } from '../../etcd/kubernetes/specs.ts';
import type { Owner } from '../../etcd/kubernetes/stored-object.ts';
import { checkServices } from './check-services.ts';
import { finding, type NamespaceFinding } from './finding.ts';
import type { LiveObject, LiveObjects } from './live-objects.ts';
import { namespaceObject, type NamespaceScope } from './namespace-scope.ts';
import type { PlannedObject } from './plan-namespace.ts';

/**
 * Compares the planned objects with the running cluster.
 *
 * @throws {AgentError} The errors of `EtcdClient`.
 */
export async function* checkNamespace(
  objects: readonly PlannedObject[],
  live: LiveObjects,
  scope: NamespaceScope,
): AsyncGenerator<NamespaceFinding> {
  yield* checkTerminating(objects, await live.get(namespaceObject(scope)));
  for await (const created of live.existing(objects.filter(({ guardRevision }) => guardRevision === 0))) {
    yield finding('created', created, 'was created after the plan');
  }
  yield* checkServices(objects, live);
  for (const planned of objects.filter(({ guardRevision }) => guardRevision !== 0)) {
    const present = await live.get(planned);
    if (present !== undefined) yield* checkReplaced(planned, present);
  }
  yield* checkEncryption(objects, live);
  yield* checkVolumes(objects, live);
  yield* checkDefinitions(objects, live);
  yield* checkOwners(objects, live, scope);
}

function* checkTerminating(
  objects: readonly PlannedObject[],
  present: LiveObject | undefined,
): Generator<NamespaceFinding> {
  if (present?.object?.isInDeletion === true) {
    yield finding('terminating', present, 'is Terminating: Kubernetes would delete the objects again');
  }
  const unreadable =
    present !== undefined && present.object === undefined
      ? present
      : objects.find(({ path, uid }) => path === PATHS.namespaces && uid === undefined);
  if (unreadable === undefined || objects.length === 0) return;
  yield finding('unreadable', unreadable, 'is encrypted or unreadable: it can be Terminating');
}

/** For Kubernetes, an object is gone when its key gets a value with another UID. */
function* checkReplaced(planned: PlannedObject, { object }: LiveObject): Generator<NamespaceFinding> {
  const isClaim = planned.path === PATHS.claims;
  if (object === undefined || planned.uid === undefined) {
    if (isClaim)
      yield finding('unreadable', planned, 'is encrypted or unreadable: it can replace a newer claim');
    return;
  }
  if (object.uid === planned.uid) return;
  const volume = isClaim ? shownName(volumeNameOf(object)) : '';
  yield volume === ''
    ? finding(
        'replaced',
        planned,
        'replaces a newer object: the garbage collector deletes what that one owns',
      )
    : finding('claim-replaced', planned, `would replace a newer claim, and release its volume ${volume}`);
}

/**
 * Names the encryption keys that the API server may have lost since the snapshot. With one value that it
 * cannot decrypt, it can list no object of that kind. etcd shows only which keys other objects use.
 */
async function* checkEncryption(
  objects: readonly PlannedObject[],
  live: LiveObjects,
): AsyncGenerator<NamespaceFinding> {
  const encrypted = objects.filter(({ encryptionKey }) => encryptionKey !== undefined);
  for (const path of new Set(encrypted.map((object) => object.path))) {
    const ofPath = encrypted.filter((object) => object.path === path);
    const unused = new Map(ofPath.map((object) => [object.encryptionKey, object]));
    let usesOtherKey = false;
    for await (const { encryptionKey } of live.list(path)) {
      usesOtherKey ||= encryptionKey !== undefined;
      unused.delete(encryptionKey);
      if (unused.size === 0) break;
    }
    for (const [name = '', object] of unused) {
      const needs = `needs the encryption key ${shownName(name)}`;
      yield usesOtherKey
        ? finding('other-key', object, `${needs}, but the cluster uses other keys`)
        : finding('key', object, `${needs} in the API server`);
    }
  }
}

/** Names the owners that will be absent after the write. */
async function* checkOwners(
  objects: readonly PlannedObject[],
  live: LiveObjects,
  scope: NamespaceScope,
): AsyncGenerator<NamespaceFinding> {
  const planned = new Map(objects.map((object) => [objectName(object), object]));
  const plannedUids = new Set(objects.map(({ uid }) => uid));
  const isPresent = async (owner: Owner): Promise<boolean> => {
    if (plannedUids.has(owner.uid)) return true;
    for (const key of placesOf(owner, scope)) {
      const found = planned.get(objectName(key)) ?? uidOf(await live.get(key));
      // Of an encrypted owner, only the name is known.
      if (found !== undefined && (found.uid ?? owner.uid) === owner.uid) return true;
    }
    return false;
  };
  for (const object of objects) {
    const absent: string[] = [];
    for (const owner of object.owners) {
      if (!(await isPresent(owner))) absent.push(shownName(`${owner.kind} ${owner.name}`));
    }
    if (absent.length === 0) continue;
    const fate = absent.length === object.owners.length ? ': the garbage collector will delete it' : '';
    yield finding('owner', object, `its owner ${absent.join(', ')} is absent or has another UID${fate}`);
  }
}

function placesOf(owner: Owner, { resources, namespace }: NamespaceScope): ObjectKey[] {
  return resources
    .filter((resource) => hasType(resource, owner))
    .flatMap(({ path }) =>
      [namespace, undefined].map((each) => ({ path, namespace: each, name: owner.name })),
    );
}

function uidOf(found: LiveObject | undefined): { readonly uid: string | undefined } | undefined {
  return found && { uid: found.object?.uid };
}

/** Names the claims that Kubernetes will not bind to their volume again. */
async function* checkVolumes(
  objects: readonly PlannedObject[],
  live: LiveObjects,
): AsyncGenerator<NamespaceFinding> {
  for (const claim of objects.filter(({ path }) => path === PATHS.claims)) {
    if (claim.uid === undefined)
      yield finding('volume', claim, 'is encrypted or unreadable: check its volume');
    if (claim.volumeName === '') continue;
    const volume = await live.get({ path: PATHS.volumes, namespace: undefined, name: claim.volumeName });
    const problem = volumeProblem(claim, volume);
    if (problem !== undefined)
      yield finding('volume', claim, `its volume ${shownName(claim.volumeName)} ${problem}`);
  }
}

/** Kubernetes: syncBoundClaim in pkg/controller/volume/persistentvolume. */
function volumeProblem(claim: PlannedObject, volume: LiveObject | undefined): string | undefined {
  if (volume === undefined) return 'is absent: the claim will be Lost';
  if (volume.object === undefined) return 'is encrypted or unreadable: check the claim afterwards';
  if (volume.object.isInDeletion) return 'is being deleted';
  const { claim: holder, isRetained } = bindingOf(volume.object);
  if (holder === undefined) return undefined;
  if (holder.uid !== claim.uid)
    return `belongs to another claim, ${shownName(holder.name)}: this one will be Lost`;
  const wasReleased = claim.guardRevision === 0;
  return wasReleased && !isRetained ? 'lacks the reclaim policy Retain: its data can be gone' : undefined;
}

/** Names the custom resources that the API server does not serve. */
async function* checkDefinitions(
  objects: readonly PlannedObject[],
  live: LiveObjects,
): AsyncGenerator<NamespaceFinding> {
  for (const path of new Set(objects.map((object) => object.path))) {
    const name = definitionNameOf(path);
    if (name === undefined) continue;
    const key = { path: PATHS.definitions, namespace: undefined, name };
    const found = await live.get(key);
    if (found === undefined)
      yield finding('definition', key, 'is absent: its objects stay invisible until it is back');
    else if (found.object?.isInDeletion === true) yield finding('definition', key, 'is being deleted');
  }
}
