import { parseObjectKey, PATHS, type ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { allocationsOf, volumeNameOf } from '../../etcd/kubernetes/specs.ts';
import {
  encryptionKeyOf,
  readObject,
  type Owner,
  type StoredObject,
} from '../../etcd/kubernetes/stored-object.ts';
import { rangeOfPrefix } from '../../etcd/mvcc/changes/key-range.ts';
import type { ChangePlace } from '../../etcd/mvcc/changes/keyspace-entries.ts';
import { batchesOf, requestBytes } from '../keys/batches.ts';
import type { KeySource, SnapshotKey } from '../keys/key-source.ts';
import {
  planRestoreKeys,
  type KeyPlan,
  type Planning,
  type RestoreKeysPlan,
} from '../keys/plan-restore-keys.ts';
import { PlannedWrites, type PlannedWrite } from '../keys/planned-writes.ts';
import { rangesOf } from '../keys/selection.ts';
import { reasonToLeaveOut, type LeftOutReason } from './leave-out.ts';
import { selectionOf, type NamespaceScope } from './namespace-scope.ts';
import { orderWrites } from './order-writes.ts';

/** An object to write, without its value. */
export interface PlannedObject extends ObjectKey, PlannedWrite {
  readonly requestBytes: number;
  readonly encryptionKey: string | undefined;
  /** `undefined` if the value is encrypted or unreadable. The following fields are then empty. */
  readonly uid: string | undefined;
  readonly owners: readonly Owner[];
  /** Of a Service: see `allocationsOf`. */
  readonly allocations: readonly string[];
  /** Of a claim. */
  readonly volumeName: string;
}

export interface NamespacePlan extends RestoreKeysPlan {
  /** In the order of `writes`. */
  readonly objects: readonly PlannedObject[];
  readonly leftOut: Readonly<Record<LeftOutReason, number>>;
  /** With etcd's default limits. */
  readonly transactions: number;
}

export interface NamespacePlanning extends Planning {
  readonly onLeftOut: (key: Buffer, reason: LeftOutReason) => Promise<void>;
}

export interface NamespaceInSnapshot {
  readonly state: 'absent' | 'terminating' | 'unreadable' | 'active';
  /** Where the Services are, by name. */
  readonly services: ReadonlyMap<string, ChangePlace>;
}

/** @throws {AgentError} The errors of `KeySource`. */
export async function findNamespace(
  scope: NamespaceScope,
  source: KeySource,
  signal: AbortSignal,
): Promise<NamespaceInSnapshot> {
  const ofServices = Buffer.from(`${scope.prefix}${PATHS.services}/${scope.namespace}/`, 'latin1');
  const ranges = [...rangesOf({ ...selectionOf(scope), prefixes: [] }), rangeOfPrefix(ofServices)];
  const services = new Map<string, ChangePlace>();
  let state: NamespaceInSnapshot['state'] = 'absent';
  for await (const key of source.keys(ranges, signal)) {
    const named = parseObjectKey(key.key.toString('latin1'), scope.prefix);
    if (named?.path === PATHS.services) services.set(named.name, key);
    if (named?.path === PATHS.namespaces) state = stateOf(readObject(source.read(key).value));
  }
  return { state, services };
}

function stateOf(namespace: StoredObject | undefined): NamespaceInSnapshot['state'] {
  if (namespace === undefined) return 'unreadable';
  return namespace.isInDeletion ? 'terminating' : 'active';
}

/**
 * Like `planRestoreKeys`, for the objects of a namespace. Writes nothing.
 *
 * @throws {AgentError} The errors of `planRestoreKeys`.
 */
export async function planNamespace(
  scope: NamespaceScope & NamespaceInSnapshot,
  planning: NamespacePlanning,
  signal: AbortSignal,
): Promise<NamespacePlan> {
  const { source } = planning;
  const leftOut = { 'controlled-pod': 0, event: 0, endpoints: 0, 'in-deletion': 0 };
  const found: PlannedObject[] = [];
  async function* keys(...wanted: Parameters<KeySource['keys']>): AsyncGenerator<SnapshotKey> {
    for await (const key of source.keys(...wanted)) {
      const named = parseObjectKey(key.key.toString('latin1'), scope.prefix);
      if (named === undefined) continue;
      const place = named.path === PATHS.endpoints ? scope.services.get(named.name) : undefined;
      const service = place && readObject(source.read(place).value);
      const reason = reasonToLeaveOut({ ...named, object: readObject(source.read(key).value), service });
      if (reason === undefined) {
        yield key;
        continue;
      }
      leftOut[reason] += 1;
      await planning.onLeftOut(key.key, reason);
    }
  }
  const onKey = async (key: KeyPlan): Promise<void> => {
    found.push(...plannedObject(key, source, scope.prefix));
    await planning.onKey?.(key);
  };
  const filtered = { ...planning, source: { ...source, keys }, onKey };
  const plan = await planRestoreKeys(selectionOf(scope), filtered, signal);
  const objects = orderWrites(found);
  const writes = new PlannedWrites();
  for (const object of objects) writes.add(object);
  // The operator named no key, so none is a typing error.
  const unmet = { keys: [], prefixes: [] };
  return { ...plan, unmet, writes, objects, leftOut, transactions: await countTransactions(objects) };
}

/** @returns None if the key needs no write. */
function plannedObject(key: KeyPlan, source: KeySource, prefix: string): PlannedObject[] {
  const { decision, modRevision, sub } = key;
  const named = parseObjectKey(key.key.toString('latin1'), prefix);
  if (named === undefined || (decision.kind !== 'create' && decision.kind !== 'overwrite')) return [];
  const guardRevision = decision.kind === 'create' ? 0 : decision.modRevision;
  const { value } = source.read(key);
  return [
    {
      ...named,
      modRevision,
      sub,
      guardRevision,
      requestBytes: requestBytes(key.key.length, key.valueSizeBytes),
      encryptionKey: encryptionKeyOf(value),
      ...factsOf(named.path, readObject(value)),
    },
  ];
}

function factsOf(
  path: string,
  object: StoredObject | undefined,
): Pick<PlannedObject, 'uid' | 'owners' | 'allocations' | 'volumeName'> {
  if (object === undefined) return { uid: undefined, owners: [], allocations: [], volumeName: '' };
  return {
    uid: object.uid,
    owners: object.owners,
    allocations: path === PATHS.services ? allocationsOf(object) : [],
    volumeName: path === PATHS.claims ? volumeNameOf(object) : '',
  };
}

async function countTransactions(objects: readonly PlannedObject[]): Promise<number> {
  const batches = batchesOf(objects, (object) => object.requestBytes);
  let count = 0;
  while ((await batches.next()).done !== true) count += 1;
  return count;
}
