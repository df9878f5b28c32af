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

/** Why stored text cannot be used. `damaged`: it is empty, cut off, or has the wrong shape. */
export interface UnusableText {
  readonly state: 'damaged' | 'other-version';
  /** For example `the file is empty`. */
  readonly problem: string;
}

export type StoredText<T> = { readonly state: 'read'; readonly value: T } | UnusableText;

const MAX_ISSUES = 5;

/**
 * Parses JSON that an agent stored. Only this function decides whether stored JSON is damaged or has another version.
 *
 * @param noun - Names the text in a problem.
 */
export function parseStoredJson<T>(text: string, schema: Schema<T>, noun = 'file'): StoredText<T> {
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
  const version = refusedVersion(value, issues);
  if (version !== undefined) {
    const problem = `the ${noun} has version ${version}, which this release cannot read`;
    return { state: 'other-version', problem };
  }
  const problems = issues.map(({ path, message }) => `${path.join('.') || noun}: ${message}`);
  return { state: 'damaged', problem: problems.slice(0, MAX_ISSUES).join('; ') };
}

/** Returns the number in a field `version` that the schema refused. */
function refusedVersion(value: unknown, issues: readonly Issue[]): number | undefined {
  for (const { path, errors = [] } of issues) {
    const found = path.reduce(fieldOf, value);
    if (path.at(-1) === 'version' && Number.isInteger(found)) return Number(found);
    const inner = refusedVersion(found, errors.flat());
    if (inner !== undefined) return inner;
  }
  return undefined;
}

function fieldOf(value: unknown, key: PropertyKey): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, key) : undefined;
}
