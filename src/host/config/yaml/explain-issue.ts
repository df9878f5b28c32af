import type * as z from 'zod';
import type { Problem } from './problem.ts';

const TYPE_MESSAGES: Readonly<Record<string, string>> = {
  string: 'must be text. Put numbers and dates in quotes',
  boolean: 'must be true or false',
  array: 'must be a list',
  object: 'must be a section with keys',
  number: 'must be a number',
};

/** Converts the errors of a schema to problems for the operator. Each unknown key is a separate problem. */
export function explainIssues(issues: readonly z.core.$ZodIssue[], raw: unknown): Problem[] {
  // zod also checks the length of a value of the wrong type, and would call a long text a long list.
  const mistyped = new Set(
    issues.filter(({ code }) => code === 'invalid_type').map(({ path }) => path.join('.')),
  );
  return issues
    .filter(({ code, path }) => code === 'invalid_type' || !mistyped.has(path.join('.')))
    .flatMap((issue) => explainIssue(issue, raw));
}

function explainIssue(issue: z.core.$ZodIssue, raw: unknown): Problem[] {
  const path = issue.path.map((part) => (typeof part === 'symbol' ? String(part) : part));
  if (issue.code === 'unrecognized_keys')
    return issue.keys.map((key) => unknownKey(asWritten(path, raw), key));
  if (issue.code === 'invalid_union' && issue.errors.length > 0) {
    const inner = closestVariant(issue.errors).map((one) => ({ ...one, path: [...issue.path, ...one.path] }));
    return explainIssues(inner, raw);
  }
  const written = asWritten(path, raw);
  const value = valueAt(raw, written);
  if (value === null) return [{ path: written, message: 'has no value' }];
  return [{ path: written, message: value === undefined ? 'is missing' : messageFor(issue, value) }];
}

/** Leaves out the index of a list that the file has as a single value. */
function asWritten(path: Problem['path'], raw: unknown): Problem['path'] {
  return path.reduce<Problem['path']>(
    (above, part) => (part === 0 && !Array.isArray(valueAt(raw, above)) ? above : [...above, part]),
    [],
  );
}

/** Returns the problems of the variant that the operator meant: the first one of the right type. */
function closestVariant(variants: readonly z.core.$ZodIssue[][]): readonly z.core.$ZodIssue[] {
  const isOtherType = ({ code, path }: z.core.$ZodIssue): boolean =>
    code === 'invalid_type' && path.length === 0;
  return variants.find((issues) => !issues.some(isOtherType)) ?? variants[0] ?? [];
}

function unknownKey(parent: readonly (string | number)[], key: string): Problem {
  return { path: [...parent, key], message: 'unknown key', atKey: true };
}

function messageFor(issue: z.core.$ZodIssue, value: unknown): string {
  if (issue.code === 'invalid_value') return `must be ${issue.values.map(String).join(' or ')}`;
  if (issue.code === 'invalid_union' && 'options' in issue) {
    return `must be ${issue.options.map(String).join(' or ')}`;
  }
  if (issue.code === 'too_small' || issue.code === 'too_big') return withNumber(issue.message, value);
  if (issue.code !== 'invalid_type') return issue.message;
  const message = typeMessage(issue.expected, issue.message);
  // Do not show the number: it could be a password without quotes.
  return issue.expected === 'string' ? message : withNumber(message, value);
}

function typeMessage(expected: string, message: string): string {
  return message.startsWith('Invalid input')
    ? (TYPE_MESSAGES[expected] ?? `must be of type ${expected}`)
    : message;
}

function withNumber(message: string, value: unknown): string {
  return typeof value === 'number' ? `${message} (found ${value})` : message;
}

function valueAt(raw: unknown, path: readonly (string | number)[]): unknown {
  let value = raw;
  for (const part of path) {
    if (typeof value !== 'object' || value === null) return undefined;
    value = (value as Readonly<Record<string | number, unknown>>)[part];
  }
  return value;
}
