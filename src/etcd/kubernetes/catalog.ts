import { AgentError } from '../../base/errors/agent-error.ts';
import type { PageFile } from '../bbolt/page-file.ts';
import { findPrefixes } from './find-prefixes.ts';
import { belongsTo, parseObjectKey, PATHS } from './object-key.ts';
import { isCalled, resourceName, shownName, type Resource } from './resources.ts';
import { readObject, type ObjectType } from './stored-object.ts';
import { valueOfChange, visitChanges, type Visit } from './visit-changes.ts';

/** The largest clusters have a few thousand resources. */
export const MAX_RESOURCES = 10_000;
const MAX_NAMED = 300;

/** What the history of Kubernetes in some snapshots contains, deleted objects included. */
export interface ObjectCatalog {
  readonly prefix: string;
  readonly resources: readonly Resource[];
  /** The paths that have objects of the namespace in question. */
  readonly pathsOfNamespace: ReadonlySet<string>;
}

export interface CatalogQuery {
  /** Default: see `findPrefixes`. */
  readonly etcdPrefix?: string | undefined;
  readonly namespace?: string | undefined;
}

export interface NamedFile {
  readonly name: string;
  readonly file: PageFile;
}

/**
 * @throws {AgentError} `NOT_KUBERNETES`, `NAMESPACE_UNKNOWN`; `USAGE` if the snapshots have several
 *   prefixes; the errors of `visitChanges`.
 */
export async function readCatalog(
  snapshots: readonly NamedFile[],
  { etcdPrefix, namespace }: CatalogQuery,
  signal: AbortSignal,
): Promise<ObjectCatalog> {
  const where = snapshots.map(({ name }) => name).join(' or ');
  const prefix = etcdPrefix ?? (await onlyPrefix(snapshots, where, signal));
  const types = new Map<string, ObjectType | undefined>();
  const pathsOfNamespace = new Set<string>();
  const namespaces = new Set<string>();
  const onChange: Visit['onChange'] = (key, change) => {
    const object = parseObjectKey(key, prefix);
    if (object === undefined) return;
    const { path, name } = object;
    if (types.get(path) === undefined) types.set(path, typeIn(valueOfChange(change)));
    if (types.size > MAX_RESOURCES) throw notKubernetes(`${where} has more than ${MAX_RESOURCES} kinds`);
    if (namespace !== undefined && belongsTo(object, namespace)) pathsOfNamespace.add(path);
    if (path === PATHS.namespaces && namespaces.size <= MAX_NAMED) namespaces.add(name);
  };
  for (const { file } of snapshots) await visitChanges(file, { onChange }, signal);
  if (types.size === 0) throw notKubernetes(`no objects under ${shownName(prefix)} in ${where}`);
  if (namespace !== undefined && pathsOfNamespace.size === 0) {
    const names = [...namespaces].sort().map(shownName);
    throw new AgentError(
      'NAMESPACE_UNKNOWN',
      `no namespace ${shownName(namespace)} in ${where}. Present: ${listText(names)}`,
    );
  }
  return { prefix, resources: [...types].map(([path, type]) => ({ path, type })), pathsOfNamespace };
}

/**
 * Returns the resources that the words name. A word without a group can name several.
 *
 * @throws {AgentError} `KIND_UNKNOWN`.
 */
export function resourcesCalled({ resources }: ObjectCatalog, words: readonly string[]): Resource[] {
  return words.flatMap((word) => {
    const found = resources.filter((resource) => isCalled(resource, word));
    if (found.length > 0) return found;
    const present = resources.map(resourceName).sort();
    throw new AgentError('KIND_UNKNOWN', `no objects of kind ${word}. Present: ${listText(present)}`, {
      details: { present },
    });
  });
}

export function typeIn(value: Buffer): ObjectType | undefined {
  const object = readObject(value);
  return object && { kind: object.kind, group: object.group };
}

async function onlyPrefix(
  snapshots: readonly NamedFile[],
  where: string,
  signal: AbortSignal,
): Promise<string> {
  const found = new Set<string>();
  for (const { file } of snapshots) {
    for (const prefix of await findPrefixes(file, Infinity, signal)) found.add(prefix);
  }
  const [first] = found;
  if (first === undefined) throw notKubernetes(`no objects of Kubernetes in ${where}`);
  if (found.size === 1) return first;
  const prefixes = [...found].map(shownName).join(', ');
  throw new AgentError('USAGE', `several Kubernetes clusters use this etcd (${prefixes}): add --etcd-prefix`);
}

function listText(names: readonly string[]): string {
  return [...names.slice(0, MAX_NAMED), ...(names.length > MAX_NAMED ? ['…'] : [])].join(', ') || 'none';
}

function notKubernetes(message: string): AgentError {
  return new AgentError('NOT_KUBERNETES', message);
}
