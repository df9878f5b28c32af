import { isAlias, isMap, isScalar, isSeq, LineCounter, parseDocument, type Document } from 'yaml';
import { messageOf } from '../../base/agent-error.ts';
import type { Problem } from './problem.ts';

/**
 * Replaces the messages of the YAML library, because those quote the line, which could contain a
 * secret.
 */
const SYNTAX: Readonly<Record<string, string>> = {
  BAD_ALIAS: 'a value that starts with * is an alias in YAML. Put the value in quotes',
  BAD_COLLECTION_TYPE: 'the YAML tag does not match its value',
  BAD_DQ_ESCAPE: 'unknown escape sequence in double quotes. Use single quotes',
  BAD_INDENT: 'the indentation does not match the lines above',
  BAD_SCALAR_START: 'a value that starts with this character must be in quotes',
  BLOCK_AS_IMPLICIT_KEY:
    'two keys are on one line. Use separate lines, or put a value that contains a colon in quotes',
  DUPLICATE_KEY: 'duplicate key',
  MISSING_CHAR: 'a closing quote, a bracket, a brace, a comma or the space after a colon is missing',
  MULTILINE_IMPLICIT_KEY: 'the colon after a key is missing, or the value needs quotes',
  MULTIPLE_DOCS: 'the file must contain only one YAML document. Remove the `---` line',
  RESOURCE_EXHAUSTION: 'the nesting is too deep',
  TAB_AS_INDENT: 'the line is indented with a tab. YAML allows only spaces',
  TAG_RESOLVE_FAILED: 'unknown YAML tag. Put a value that starts with ! in quotes',
  UNEXPECTED_TOKEN: 'unexpected text. Put values that start with * or another special character in quotes',
};

/** Prevents a small file with nested aliases from filling the memory. */
const MAX_ALIAS_EXPANSIONS = 100;

export interface Place {
  readonly line: number;
  readonly col: number;
}

/** A parsed YAML file that can locate its keys. */
export interface YamlText {
  /** `undefined` if there are syntax problems. */
  readonly value: unknown;
  /** At most one per line, because further problems in a line usually have the same cause. */
  readonly syntaxProblems: readonly (Place & { readonly message: string })[];
  /** Returns line and column of a problem. If the key is missing, those of its nearest parent. */
  placeOf(problem: Problem): Place;
}

export function readYaml(text: string): YamlText {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false, uniqueKeys: true });
  // Warnings count as errors: a value with an unknown tag, for example, can have an unexpected
  // meaning.
  const faults = [...document.errors, ...document.warnings].map((fault) => ({
    ...lines.linePos(fault.pos[0]),
    message: SYNTAX[fault.code] ?? `not valid YAML (${fault.code})`,
  }));
  const placeOf = (problem: Problem): Place => lines.linePos(offsetOf(document, problem));
  if (faults.length > 0) return { value: undefined, syntaxProblems: firstOfEachLine(faults), placeOf };
  try {
    return { value: document.toJS({ maxAliasCount: MAX_ALIAS_EXPANSIONS }), syntaxProblems: [], placeOf };
  } catch (error) {
    if (!messageOf(error).includes('alias')) throw error;
    const message = 'the YAML aliases expand to too many values';
    return { value: undefined, syntaxProblems: [{ line: 1, col: 1, message }], placeOf };
  }
}

function firstOfEachLine<T extends Place>(faults: readonly T[]): T[] {
  return faults.filter((fault, index) => faults.findIndex(({ line }) => line === fault.line) === index);
}

function offsetOf(document: Document.Parsed, problem: Problem): number {
  let node: unknown = document.contents;
  let offset = document.contents?.range[0] ?? 0;
  for (const [depth, part] of problem.path.entries()) {
    if (isAlias(node)) node = node.resolve(document);
    const found = childOf(node, part);
    if (found === undefined) return offset;
    const last = depth === problem.path.length - 1;
    offset =
      (last && problem.atKey === true ? undefined : rangeStart(found.value)) ??
      rangeStart(found.key) ??
      offset;
    node = found.value;
  }
  return offset;
}

function childOf(node: unknown, part: string | number): { key: unknown; value: unknown } | undefined {
  if (isSeq(node)) {
    const value = typeof part === 'number' ? node.items[part] : undefined;
    return value === undefined ? undefined : { key: undefined, value };
  }
  if (!isMap(node)) return undefined;
  return node.items.find(({ key }) => isScalar(key) && String(key.value) === String(part));
}

function rangeStart(node: unknown): number | undefined {
  if (!isScalar(node) && !isMap(node) && !isSeq(node) && !isAlias(node)) return undefined;
  return node.range?.[0];
}
