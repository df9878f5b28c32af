import type { ObjectCatalog } from '../../etcd/kubernetes/catalog.ts';
import { keyOfObject, PATHS, type ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import type { Selection } from '../keys/selection.ts';

/** One namespace of one Kubernetes cluster. */
export interface NamespaceScope extends ObjectCatalog {
  readonly namespace: string;
}

export function namespaceObject({ namespace }: NamespaceScope): ObjectKey {
  return { path: PATHS.namespaces, namespace: undefined, name: namespace };
}

/** A namespace is no prefix: it has one under each resource. */
export function selectionOf(scope: NamespaceScope, without: readonly string[] = []): Selection {
  const { prefix, namespace, pathsOfNamespace } = scope;
  return {
    keys: [keyOfObject(namespaceObject(scope), prefix)],
    prefixes: [...pathsOfNamespace]
      .filter((path) => path !== PATHS.namespaces && !without.includes(path))
      .map((path) => keyOfObject({ path, namespace, name: '' }, prefix)),
  };
}
