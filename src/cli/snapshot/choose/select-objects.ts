import { readCatalog, resourcesCalled, type NamedFile } from '../../../etcd/kubernetes/catalog.ts';
import { belongsTo, parseObjectKey } from '../../../etcd/kubernetes/object-key.ts';
import { kindName, resourceName, shownName } from '../../../etcd/kubernetes/resources.ts';
import type { LiveKeysOptions } from '../../../etcd/mvcc/live-keys/live-keys.ts';
import type { ObjectQuery } from './object-options.ts';

export interface SelectedObjects {
  readonly filter: Pick<LiveKeysOptions, 'only'>;
  /** The field `object` of a key in JSON. */
  readonly fieldsOf: (key: Buffer) => object;
}

/**
 * Applies `--namespace` and `--kind`. Without them, it selects all keys and reads nothing.
 *
 * @throws {AgentError} The errors of `readCatalog` and `resourcesCalled`.
 */
export async function selectObjects(
  snapshots: readonly NamedFile[],
  query: ObjectQuery | undefined,
  signal: AbortSignal,
): Promise<SelectedObjects> {
  if (query === undefined) return { filter: {}, fieldsOf: () => ({}) };
  const { namespace, kinds } = query;
  const catalog = await readCatalog(snapshots, query, signal);
  const wanted = kinds.length === 0 ? catalog.resources : resourcesCalled(catalog, kinds);
  const names = new Map(
    wanted.map((each) => [each.path, { resource: resourceName(each), kind: kindName(each) }]),
  );
  const only = (key: string): boolean => {
    const object = parseObjectKey(key, catalog.prefix);
    if (object === undefined || !names.has(object.path)) return false;
    return namespace === undefined || belongsTo(object, namespace);
  };
  const fieldsOf = (key: Buffer): object => {
    const found = parseObjectKey(key.toString('latin1'), catalog.prefix);
    if (found === undefined) return {};
    const place = { namespace: found.namespace && shownName(found.namespace), name: shownName(found.name) };
    return { object: { ...names.get(found.path), ...place } };
  };
  return { filter: { only }, fieldsOf };
}
