import {
  Composer,
  CST,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  Parser,
  type Document,
  type ParseOptions,
  type SchemaOptions,
} from 'yaml';
import { messageOf } from '../../../base/errors/agent-error.ts';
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
  TAB_AS_INDENT: 'the line is indented with a tab. YAML allows only spaces',
  TAG_RESOLVE_FAILED: 'unknown YAML tag. Put a value that starts with ! in quotes',
  UNEXPECTED_TOKEN: 'unexpected text. Put values that start with * or another special character in quotes',
};

/** Prevents a small file with nested aliases from filling the memory. */
const MAX_ALIAS_EXPANSIONS = 100;
/** Keys, values and punctuation. A large configuration has 1,000. The time to parse grows with the square of the keys. */
const MAX_TOKENS = 10_000;
const MAX_LINES = 30_000;
const MAX_DEPTH = 32;
const NOT_COUNTED: ReadonlySet<unknown> = new Set(['space', 'newline', 'comment', 'scalar']);

/** How another program reads YAML, if it differs from YAML 1.2. */
export interface Dialect {
  readonly options: ParseOptions & SchemaOptions;
  /** Ignore warnings, and all documents after the first. */
  readonly isLenient: boolean;
}

const STRICT: Dialect = { options: { uniqueKeys: true }, isLenient: false };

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

/** YAML also allows CR alone as a line end, but the library does not. */
export function withLineFeeds(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n');
}

export function readYaml(written: string, { options, isLenient }: Dialect = STRICT): YamlText {
  const text = withLineFeeds(written);
  const lines = new LineCounter();
  const refused = (faults: readonly Fault[]): YamlText => ({
    value: undefined,
    syntaxProblems: firstOfEachLine(
      faults.map(({ offset, message }) => ({ ...lines.linePos(offset), message })),
    ),
    placeOf: () => lines.linePos(0),
  });
  const tokens = parseWithinLimits(text, lines);
  if (!Array.isArray(tokens)) return refused([tokens]);
  const [document, second] = new Composer(options).compose(tokens, true, text.length);
  if (document === undefined) return refused([]);
  const faults = isLenient ? faultsOf(document.errors) : strictFaults(document, second);
  if (faults.length > 0) return refused(faults);
  try {
    const value: unknown = document.toJS({ maxAliasCount: MAX_ALIAS_EXPANSIONS });
    return { value, syntaxProblems: [], placeOf: (problem) => lines.linePos(offsetOf(document, problem)) };
  } catch (error) {
    return refused([{ offset: 0, message: aliasProblem(messageOf(error)) }]);
  }
}

interface Fault {
  readonly offset: number;
  readonly message: string;
}

/** Stops at the first token above a limit. `parseDocument` would need seconds for a wrong file. */
function parseWithinLimits(text: string, lines: LineCounter): CST.Token[] | Fault {
  const parser = new Parser((offset) => {
    lines.addNewLine(offset);
  });
  const tokens: CST.Token[] = [];
  let count = 0;
  lines.addNewLine(0);
  for (const source of new Lexer().lex(text)) {
    for (const token of parser.next(source)) tokens.push(token);
    if (!NOT_COUNTED.has(CST.tokenType(source))) count += 1;
    const { offset, stack } = parser;
    if (count > MAX_TOKENS)
      return { offset, message: `the file has more than ${MAX_TOKENS} keys, values and punctuation marks` };
    if (lines.lineStarts.length > MAX_LINES)
      return { offset, message: `the file has more than ${MAX_LINES} lines` };
    // The stack also holds the document and the present value.
    if (stack.length > MAX_DEPTH + 2)
      return { offset, message: `the nesting is deeper than ${MAX_DEPTH} levels` };
  }
  return [...tokens, ...parser.end()];
}

/** Warnings count as errors: a value with an unknown tag, for example, can have an unexpected meaning. */
function strictFaults({ errors, warnings }: Document.Parsed, second: Document.Parsed | undefined): Fault[] {
  const message = 'the file must contain only one YAML document. Remove the `---` line';
  const more = second === undefined ? [] : [{ offset: second.range[0], message }];
  return [...faultsOf([...errors, ...warnings]), ...more];
}

function faultsOf(errors: Document.Parsed['errors']): Fault[] {
  return errors.map(({ pos, code }) => ({
    offset: pos[0],
    message: SYNTAX[code] ?? `not valid YAML (${code})`,
  }));
}

function aliasProblem(libraryMessage: string): string {
  return libraryMessage.startsWith('Excessive alias')
    ? 'the YAML aliases expand to too many values'
    : 'a YAML alias refers to nothing that it can use. Put a value that starts with * in quotes';
}

function firstOfEachLine<T extends Place>(faults: readonly T[]): T[] {
  const firstOfLine = new Map(faults.toReversed().map((fault) => [fault.line, fault]));
  return faults.filter((fault) => firstOfLine.get(fault.line) === fault);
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
