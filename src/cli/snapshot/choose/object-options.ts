import { AgentError } from '../../../base/errors/agent-error.ts';
import { keyOfText } from '../../../etcd/mvcc/changes/key-text.ts';

function collect(text: string, others: readonly string[] | undefined): string[] {
  return [...(others ?? []), text];
}

export function namespaceOption(description: string): readonly [string, string, typeof collect] {
  return ['--namespace <name>', description, collect];
}

export const KIND_OPTION = [
  '--kind <kind>',
  'Kubernetes: only objects of this kind, such as Secret or deployments.apps; can be repeated',
  collect,
] as const;

export const ETCD_PREFIX_OPTION = [
  '--etcd-prefix <text>',
  'Kubernetes: the --etcd-prefix of the API server (default: found in the snapshot)',
] as const;

export interface ObjectOptions {
  readonly namespace?: readonly string[];
  readonly kind?: readonly string[];
  readonly etcdPrefix?: string;
}

/** The objects of Kubernetes that the operator selected. */
export interface ObjectQuery {
  readonly namespace: string | undefined;
  readonly kinds: readonly string[];
  readonly etcdPrefix: string | undefined;
}

/** A label of RFC 1123, as Kubernetes requires. */
const NAMESPACE = /^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/;

/**
 * @returns `undefined` without `--namespace` and `--kind`.
 * @throws {AgentError} `USAGE`.
 */
export function objectQueryOf(options: ObjectOptions): ObjectQuery | undefined {
  const { kind = [], etcdPrefix } = options;
  const namespace = namespaceOf(options.namespace ?? []);
  const kinds = kind.flatMap((words) => words.split(',')).map((word) => word.trim());
  if (kinds.includes('')) throw new AgentError('USAGE', '--kind cannot be empty');
  if (namespace !== undefined || kinds.length > 0)
    return { namespace, kinds, etcdPrefix: etcdPrefixOf(options) };
  if (etcdPrefix === undefined) return undefined;
  throw new AgentError('USAGE', '--etcd-prefix selects nothing by itself: add --namespace, or use --prefix');
}

/** Adds the slashes at both ends, as the API server does. */
export function etcdPrefixOf({ etcdPrefix }: ObjectOptions): string | undefined {
  if (etcdPrefix === undefined) return undefined;
  const parts = keyOfText(etcdPrefix).toString('latin1').split('/');
  return ['', ...parts.filter((part) => part !== ''), ''].join('/');
}

function namespaceOf([name, ...more]: readonly string[]): string | undefined {
  if (more.length > 0) throw new AgentError('USAGE', 'use --namespace once');
  if (name === undefined || NAMESPACE.test(name)) return name;
  throw new AgentError('USAGE', `--namespace '${name}' is no name of a namespace: use a-z, 0-9 and -`);
}
