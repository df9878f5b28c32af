/** The default of kube-apiserver's `--etcd-prefix`. Here, a prefix always ends with a slash. */
export const DEFAULT_PREFIX = '/registry/';

/** The parts of the key `PREFIX/[GROUP/]RESOURCE/[NAMESPACE/]NAME`. All are Latin-1 text. */
export interface ObjectKey {
  /** Between the prefix and the namespace, such as `pods`, `services/specs` or `example.com/widgets`. */
  readonly path: string;
  /** `undefined` for a cluster-scoped object. */
  readonly namespace: string | undefined;
  readonly name: string;
}

export const PATHS = {
  namespaces: 'namespaces',
  services: 'services/specs',
  endpoints: 'services/endpoints',
  endpointSlices: 'endpointslices',
  events: 'events',
  pods: 'pods',
  claims: 'persistentvolumeclaims',
  volumes: 'persistentvolumes',
  definitions: 'apiextensions.k8s.io/customresourcedefinitions',
} as const;

/** The API server keeps its own state there. */
const NO_OBJECTS = new Set(['masterleases', 'peerserverleases', 'ranges']);
/** Limits the memory for keys that no API server wrote. Groups have at most 253 characters. */
const MAX_PART_LENGTH = 253;
const MAX_KEY_LENGTH = 4096;

/** @returns `undefined` if the key is not that of an object. */
export function parseObjectKey(key: string, prefix: string): ObjectKey | undefined {
  if (!key.startsWith(prefix) || key.length > MAX_KEY_LENGTH) return undefined;
  const parts = key.slice(prefix.length).split('/');
  const name = parts.pop() ?? '';
  const [first = ''] = parts;
  if (name === '' || NO_OBJECTS.has(first) || !parts.every(isPart)) return undefined;
  const pathLength = pathLengthOf(first);
  if (![pathLength, pathLength + 1].includes(parts.length)) return undefined;
  return { path: parts.slice(0, pathLength).join('/'), namespace: parts[pathLength], name };
}

export function keyOfObject({ path, namespace, name }: ObjectKey, prefix: string): Buffer {
  return Buffer.from(`${prefix}${path}/${namespace === undefined ? '' : `${namespace}/`}${name}`, 'latin1');
}

/** The Namespace object belongs to its own namespace. */
export function belongsTo({ path, namespace, name }: ObjectKey, wanted: string): boolean {
  return (namespace ?? (path === PATHS.namespaces ? name : undefined)) === wanted;
}

/** The group of a custom resource must have a dot. Most built-in groups are not part of the key. */
function pathLengthOf(firstPart: string): number {
  return firstPart.includes('.') || firstPart === 'services' ? 2 : 1;
}

function isPart(part: string): boolean {
  return part !== '' && part.length <= MAX_PART_LENGTH;
}
