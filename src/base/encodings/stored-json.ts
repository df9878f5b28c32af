/** One difference between a value and its schema. */
interface Issue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
  /** Of a union: the issues of each alternative. */
  readonly errors?: readonly (readonly Issue[])[];
}

/** The part of a schema from `formats/` that a reader needs. */
export interface Schema<T> {
  safeParse(
    value: unknown,
  ):
    | { readonly success: true; readonly data: T }
    | { readonly success: false; readonly error: { readonly issues: readonly Issue[] } };
}

/**
 * Why stored text cannot be used. `damaged`: it is empty, cut off, or has the wrong shape. `newer`: a
 * newer release wrote it in a version that this one does not know.
 */
export interface UnusableText {
  readonly state: 'damaged' | 'newer';
  /** For example `the file is empty`. */
  readonly problem: string;
}

export type StoredText<T> = { readonly state: 'read'; readonly value: T } | UnusableText;

const MAX_ISSUES = 5;
const MAX_DEPTH = 64;
/** The names of the field with the version. Two off-site files use `format`. */
const VERSION_FIELDS = new Set<unknown>(['version', 'format']);

/**
 * Parses JSON that an agent stored. Only this function decides whether stored JSON is damaged or too new.
 *
 * @param noun - Names the text in a problem.
 */
export function parseStoredJson<T>(text: string, schema: Schema<T>, noun = 'file'): StoredText<T> {
  if (isTooDeep(text))
    return { state: 'damaged', problem: `the ${noun} is nested deeper than ${MAX_DEPTH} levels` };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    const found = text === '' ? 'is empty' : `is not JSON (${text.length} characters)`;
    return { state: 'damaged', problem: `the ${noun} ${found}` };
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return { state: 'read', value: parsed.data };
  const { issues } = parsed.error;
  const newer = findNewerVersion(value, issues);
  if (newer !== undefined) return { state: 'newer', problem: `the ${noun} was ${newer}` };
  const problems = issues.map(({ path, message }) => `${path.join('.') || noun}: ${message}`);
  return { state: 'damaged', problem: problems.slice(0, MAX_ISSUES).join('; ') };
}

/** JSON.parse needs seconds for megabytes of brackets, and code that walks the result runs out of stack. */
function isTooDeep(text: string): boolean {
  let depth = 0;
  let isInString = false;
  for (let index = 0; index < text.length && depth <= MAX_DEPTH; index += 1) {
    const character = text.charAt(index);
    if (character === '\\') index += 1;
    else if (character === '"') isInString = !isInString;
    else if (isInString) continue;
    else if ('[{'.includes(character)) depth += 1;
    else if (']}'.includes(character)) depth -= 1;
  }
  return depth > MAX_DEPTH;
}

/**
 * For example `written by 0.4.0 (format version 2): upgrade this host`. From version 2 on, each format
 * names its release in `writtenBy`, beside the version.
 */
export function writtenByNewer(version: number, document: unknown): string {
  const named = fieldOf(document, 'writtenBy');
  // The text can come from a bucket that others write to.
  const release = typeof named === 'string' && /^[\w.+-]{1,64}$/.test(named) ? named : 'a newer release';
  return `written by ${release} (format version ${version}): upgrade this host`;
}

/** Looks for a version that the schema refused. Every schema accepts all versions from 1 to its own. */
function findNewerVersion(value: unknown, issues: readonly Issue[]): string | undefined {
  for (const { path, errors = [] } of issues) {
    const found = path.reduce(fieldOf, value);
    if (VERSION_FIELDS.has(path.at(-1)) && Number.isInteger(found) && Number(found) > 1)
      return writtenByNewer(Number(found), path.slice(0, -1).reduce(fieldOf, value));
    const inner = findNewerVersion(found, errors.flat());
    if (inner !== undefined) return inner;
  }
  return undefined;
}

function fieldOf(value: unknown, key: PropertyKey): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, key) : undefined;
}

export function jsonIfValid(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
