import { PATHS } from '../../etcd/kubernetes/object-key.ts';

export interface Orderable {
  readonly path: string;
  readonly uid: string | undefined;
  readonly owners: readonly { readonly uid: string }[];
}

/** Their controllers create objects. A StatefulSet would create an empty claim if its own came later. */
const WORKLOADS = new Set([
  'controllers',
  'cronjobs',
  'daemonsets',
  'deployments',
  'jobs',
  'pods',
  'replicasets',
  'statefulsets',
]);

interface Place<T> {
  readonly object: T;
  readonly dependents: Place<T>[];
  ownersLeft: number;
}

/**
 * Orders the writes, for the case that they need several transactions.
 *
 * - The Namespace comes last. Until then, the API server lets no controller create or change objects in it.
 * - An object follows its last owner, because the garbage collector deletes one whose owners are absent.
 * - Workloads and custom objects follow the objects that they can use.
 * - Encrypted objects can have any owner, and so follow all others, except those that they can own.
 */
export function orderWrites<T extends Orderable>(objects: readonly T[]): T[] {
  const uids = new Set(objects.map(({ uid }) => uid));
  const places = objects
    .filter(({ path }) => path !== PATHS.namespaces)
    .sort((a, b) => rankOf(a, uids) - rankOf(b, uids))
    .map((object): Place<T> => ({ object, dependents: [], ownersLeft: 0 }));
  linkOwners(places);
  const ordered: T[] = [];
  const ready = places.filter(({ ownersLeft }) => ownersLeft === 0).reverse();
  for (let next = ready.pop(); next !== undefined; next = ready.pop()) {
    ordered.push(next.object);
    for (const dependent of next.dependents.toReversed()) {
      dependent.ownersLeft -= 1;
      if (dependent.ownersLeft === 0) ready.push(dependent);
    }
  }
  const inCycles = places.filter(({ ownersLeft }) => ownersLeft > 0).map(({ object }) => object);
  const namespaces = objects.filter(({ path }) => path === PATHS.namespaces);
  // The Namespace can be an owner, too. Its dependents must not come before it.
  const late = dependentsOf(namespaces, [...ordered, ...inCycles]);
  return [...[...ordered, ...inCycles].filter((object) => !late.has(object)), ...namespaces, ...late];
}

function linkOwners<T extends Orderable>(places: readonly Place<T>[]): void {
  const byUid = new Map(places.map((place) => [place.object.uid, place]));
  for (const place of places) {
    for (const { uid } of place.object.owners) {
      const owner = byUid.get(uid);
      if (owner === undefined) continue;
      owner.dependents.push(place);
      place.ownersLeft += 1;
    }
  }
}

/** @param ordered - Owners first. */
function dependentsOf<T extends Orderable>(owners: readonly T[], ordered: readonly T[]): Set<T> {
  const uids = new Set(owners.map(({ uid }) => uid));
  const found = new Set<T>();
  for (const object of ordered) {
    if (!object.owners.some(({ uid }) => uids.has(uid))) continue;
    found.add(object);
    uids.add(object.uid);
  }
  return found;
}

function rankOf({ path, uid, owners }: Orderable, uids: ReadonlySet<string | undefined>): number {
  const level = path.includes('.') ? 2 : Number(WORKLOADS.has(path));
  // Usually, custom objects own workloads, and workloads own Pods and the rest.
  if (uid === undefined) return path === PATHS.pods ? 5 : 5 - level;
  const canHaveEncryptedOwner = uids.has(undefined) && owners.some((owner) => !uids.has(owner.uid));
  return canHaveEncryptedOwner ? 6 : level;
}
