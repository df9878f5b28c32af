import { basename } from 'node:path';
import { isMap, isNode, isScalar, isSeq, parseDocument, type Scalar, type YAMLMap, type YAMLSeq } from 'yaml';
import { AgentError } from '../../../base/errors/agent-error.ts';

// These functions replace parts of the text, so comments and formatting stay. They insert only text that
// is valid in YAML and, between braces and brackets, in JSON.

const ANNOTATION = 'etcd-lifeboat/start';
const FLAG = '--initial-cluster-state';
const VARIABLE = 'ETCD_INITIAL_CLUSTER_STATE';
const FLAG_IN_WORD = /((?:^|\s)--?initial-cluster-state(?:=|\s+))[^\s;]+/g;

/**
 * Sets the agent's annotation. The kubelet takes a manifest with a new value for a new pod, and starts
 * it without the delay that follows crashes.
 *
 * @throws {AgentError} `SUPERVISOR_FAILED` if the text is no pod that can be changed.
 */
export function withStartAnnotation(text: string, mark: string): string {
  const metadata = mapAt(podIn(text), 'metadata');
  const annotations = metadata.get('annotations', true);
  if (!isMap(annotations)) return checked(withValue(text, metadata, 'annotations', { [ANNOTATION]: mark }));
  return checked(withValue(text, annotations, ANNOTATION, mark));
}

/**
 * Sets `--initial-cluster-state` of etcd, as a flag or as a variable: etcd refuses to have both.
 *
 * @throws {AgentError} `SUPERVISOR_FAILED` if the text is no pod that can be changed.
 */
export function withClusterState(text: string, containerName: string, state: 'new' | 'existing'): string {
  const container = namedIn(mapAt(podIn(text), 'spec').get('containers', true), containerName);
  if (container === undefined) throw unchangeable(`it has no container ${containerName}`);
  const lists = ['command', 'args'].flatMap((key) => listAt(container, key) ?? []);
  const words = lists.flatMap((list) => list.items.filter((item) => isScalar(item)));
  const changes = words.flatMap((word, index) => {
    const isValue = /^--?initial-cluster-state$/.test(String(words[index - 1]?.value));
    const old = String(word.value);
    if (!isValue && old.search(FLAG_IN_WORD) === -1) return [];
    return [{ word, value: isValue ? state : old.replace(FLAG_IN_WORD, `$1${state}`) }];
  });
  if (changes.length > 0)
    return checked(changes.reduceRight((rest, { word, value }) => withWord(rest, word, value), text));

  const variables = listAt(container, 'env');
  const variable = namedIn(variables, VARIABLE);
  const entry = { name: VARIABLE, value: state };
  if (variable !== undefined) return checked(replaced(text, variable, JSON.stringify(entry)));
  const flag = firstFlagOf(words);
  const list = lists.find(({ items }) => items.includes(flag));
  if (list !== undefined) return checked(withItem(text, list, flag, `${FLAG}=${state}`));
  if (variables?.items[0] === undefined) return checked(withValue(text, container, 'env', [entry]));
  return checked(withItem(text, variables, variables.items[0], entry));
}

/** Returns `undefined` if a shell runs etcd, or if etcd has no flags. */
function firstFlagOf(words: readonly Scalar[]): Scalar | undefined {
  const program = words.findIndex(
    ({ value }) => /^\S+$/.test(String(value)) && basename(String(value)) === 'etcd',
  );
  if (program === -1 && !String(words[0]?.value).startsWith('--')) return undefined;
  const next = words[program + 1];
  return String(next?.value).startsWith('-') ? next : undefined;
}

function podIn(text: string): YAMLMap {
  const { contents, errors } = parseDocument(text, { uniqueKeys: false });
  const [error] = errors.filter(({ code }) => code !== 'MULTIPLE_DOCS');
  if (error !== undefined) throw unchangeable(error.message.split('\n')[0] ?? '');
  if (!isMap(contents)) throw unchangeable('it is no pod');
  return contents;
}

function checked(text: string): string {
  podIn(text);
  return text;
}

function mapAt(parent: YAMLMap, key: string): YAMLMap {
  const node = parent.get(key, true);
  if (!isMap(node)) throw unchangeable(`it has no section ${key}`);
  return node;
}

function listAt(parent: YAMLMap, key: string): YAMLSeq | undefined {
  const node: unknown = parent.get(key, true);
  if (isSeq(node)) return node;
  if (node === undefined || isEmpty(node)) return undefined;
  throw unchangeable(`${key} is no plain list`);
}

function isEmpty(node: unknown): boolean {
  return isScalar(node) && node.value === null;
}

function namedIn(list: unknown, name: string): YAMLMap | undefined {
  return isSeq(list)
    ? list.items.filter((item) => isMap(item)).find((item) => item.get('name') === name)
    : undefined;
}

/** Sets the value of a key. A new key comes first. */
function withValue(text: string, map: YAMLMap, key: string, value: unknown): string {
  const json = JSON.stringify(value);
  const old: unknown = map.get(key, true);
  if (old !== undefined) {
    if (!isScalar(old) && !isSeq(old)) throw unchangeable(`${key} is an alias`);
    const [start, end] = rangeOf(old);
    return replaced(text, old, start === end ? ` ${json} ` : json);
  }
  const [first] = map.items;
  if (first === undefined) return replaced(text, map, JSON.stringify({ [key]: value }));
  const [start] = rangeOf(first.key);
  if (map.flow === true) return inserted(text, start, `"${key}": ${json}, `);
  return inserted(text, start, `${key}: ${json}${newLineAt(text, start)}`);
}

/** Inserts an item before another one. */
function withItem(text: string, list: YAMLSeq, before: unknown, value: unknown): string {
  const [start] = rangeOf(before);
  if (list.flow === true) return inserted(text, start, `${JSON.stringify(value)}, `);
  const item = typeof value === 'string' ? value : JSON.stringify(value);
  return inserted(text, start, `${item}${newLineAt(text, rangeOf(list)[0])}- `);
}

/** Keeps the style of the word, unless its text has escapes or folded lines. */
function withWord(text: string, word: Scalar, value: string): string {
  const old = String(word.value);
  if (old === value) return text;
  const source = text.slice(...rangeOf(word));
  return replaced(
    text,
    word,
    source.includes(old) ? source.replace(old, () => value).trimEnd() : JSON.stringify(value),
  );
}

/** Keeps the line break at the end of a block. */
function replaced(text: string, node: unknown, by: string): string {
  const [start, end] = rangeOf(node);
  return text.slice(0, start) + by + text.slice(start + text.slice(start, end).trimEnd().length);
}

function inserted(text: string, at: number, added: string): string {
  return text.slice(0, at) + added + text.slice(at);
}

/** Returns a line break, and the spaces up to the column of `offset`. */
function newLineAt(text: string, offset: number): string {
  const column = offset - (text.lastIndexOf('\n', offset - 1) + 1);
  return (text.includes('\r\n') ? '\r\n' : '\n') + ' '.repeat(column);
}

function rangeOf(node: unknown): [number, number] {
  const [start, end] = (isNode(node) ? node.range : undefined) ?? [];
  if (start === undefined || end === undefined) throw unchangeable('it has an empty entry');
  return [start, end];
}

function unchangeable(reason: string): AgentError {
  return new AgentError('SUPERVISOR_FAILED', reason);
}
