import { keyText } from '../mvcc/changes/key-text.ts';
import type { ObjectKey } from './object-key.ts';
import type { ObjectType } from './stored-object.ts';

/** The objects under one path. */
export interface Resource {
  readonly path: string;
  /** `undefined` if no value is readable, for example because all are encrypted. */
  readonly type: ObjectType | undefined;
}

/** Kubernetes: SpecialDefaultResourcePrefixes in pkg/kubeapiserver. */
const PLURAL_OF_ODD_PATH = new Map([
  ['controllers', 'replicationcontrollers'],
  ['ingress', 'ingresses'],
  ['minions', 'nodes'],
  ['podsecuritypolicy', 'podsecuritypolicies'],
  ['services/endpoints', 'endpoints'],
  ['services/specs', 'services'],
]);

/** The kinds that are often encrypted. */
const TYPE_OF_PATH = new Map<string, ObjectType>([
  ['secrets', { kind: 'Secret', group: '' }],
  ['configmaps', { kind: 'ConfigMap', group: '' }],
]);

/** Returns the name that kubectl accepts, such as `deployments.apps`. It is safe to print. */
export function resourceName(resource: Resource): string {
  const group = groupOf(resource) ?? '';
  return shownName(`${pluralOf(resource.path)}${group === '' ? '' : `.${group}`}`);
}

/** It is safe to print. */
export function kindName(resource: Resource): string | undefined {
  const type = typeOf(resource);
  return type && shownName(type.kind);
}

/** Such as `services shop/web`. It is safe to print. */
export function objectName({ path, namespace, name }: ObjectKey): string {
  const whole = namespace === undefined ? name : `${namespace}/${name}`;
  return `${resourceName({ path, type: undefined })} ${shownName(whole)}`;
}

/** Escapes Latin-1 text from a key or a value. */
export function shownName(text: string): string {
  return keyText(Buffer.from(text, 'latin1'));
}

/** @param word - A kind or a plural, with or without `.GROUP`, in any case. */
export function isCalled(resource: Resource, word: string): boolean {
  const [name = '', ...rest] = word.toLowerCase().split('.');
  return hasName(resource, name) && (rest.length === 0 || isInGroup(resource, rest.join('.')));
}

export function hasType(resource: Resource, { kind, group }: ObjectType): boolean {
  return hasName(resource, kind.toLowerCase()) && isInGroup(resource, group);
}

/** @returns The name of the CustomResourceDefinition, or `undefined` for a built-in resource. */
export function definitionNameOf(path: string): string | undefined {
  const group = groupInPath(path);
  return group && `${pluralOf(path)}.${group}`;
}

function hasName(resource: Resource, name: string): boolean {
  const plural = pluralOf(resource.path);
  const type = typeOf(resource);
  if (type !== undefined) return name === plural || name === type.kind.toLowerCase();
  return [name, `${name}s`, `${name}es`, name.replace(/y$/, 'ies')].includes(plural);
}

/** The key of a built-in resource has no group. The groups of Kubernetes have no dot, or its domain. */
function isInGroup(resource: Resource, group: string): boolean {
  const known = groupOf(resource);
  return known === undefined ? !group.includes('.') || group.endsWith('.k8s.io') : known === group;
}

function typeOf({ path, type }: Resource): ObjectType | undefined {
  return type ?? TYPE_OF_PATH.get(path);
}

function groupOf(resource: Resource): string | undefined {
  return groupInPath(resource.path) ?? typeOf(resource)?.group;
}

function groupInPath(path: string): string | undefined {
  const [first = ''] = path.split('/');
  return first.includes('.') ? first : undefined;
}

function pluralOf(path: string): string {
  return PLURAL_OF_ODD_PATH.get(path) ?? path.slice(path.indexOf('/') + 1);
}
