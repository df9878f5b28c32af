import { PATHS } from '../../etcd/kubernetes/object-key.ts';
import { shownName } from '../../etcd/kubernetes/resources.ts';
import { volumeNameOf } from '../../etcd/kubernetes/specs.ts';
import { checkEncryption } from './check-encryption.ts';
import { checkDefinitions, checkOwners, checkVolumes } from './check-references.ts';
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
