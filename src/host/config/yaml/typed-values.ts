import type * as z from 'zod';
import { isJsonObject } from '../../../formats/earlier-releases/former-fields.ts';

/** A corrected `kind` selects the keys that the second round checks. */
const ROUNDS = 2;
/** Not `1.000`, which is a thousand in some countries. */
const NUMBER = /^[+-]?\d+(\.\d{1,2})?$/;
const SWITCHES = new Map(
  Object.entries({ true: true, yes: true, on: true, false: false, no: false, off: false }),
);
/** The fixed words of keys that also take other text. */
const WORDS = new Map<unknown, RegExp>([
  // Not `None`: see `recipientOrNone`.
  ['encryptTo', /^(?!None)[nN][oO][nN][eE]$/],
  ['proxy', /^none$/i],
  ['within', /^\d+[hd]$/i],
]);

/**
 * Converts numbers and switches in quotes, and fixed words in another letter case. Changes only
 * values that the schema refuses, so a name such as `"007"` stays text.
 */
export function withPlainValues(schema: z.ZodType, written: unknown): unknown {
  let value = written;
  for (let round = 0; round < ROUNDS; round += 1) {
    const issues = schema.safeParse(value).error?.issues ?? [];
    if (issues.length === 0) break;
    value = issues.reduce((whole, issue) => corrected(whole, issue, issue.path), value);
  }
  return value;
}

/** Copies what it changes, because a YAML alias can share a value with another key. */
function corrected(value: unknown, issue: z.core.$ZodIssue, path: readonly PropertyKey[]): unknown {
  const [key, ...below] = path;
  if (key === undefined) return correctedHere(value, issue);
  if (Array.isArray(value))
    return value.map((entry: unknown, index) => (index === key ? corrected(entry, issue, below) : entry));
  // The file has a list as its only entry.
  if (key === 0) return corrected(value, issue, below);
  if (!isJsonObject(value) || !Object.hasOwn(value, key)) return value;
  return { ...value, [key]: corrected(value[String(key)], issue, below) };
}

function correctedHere(value: unknown, issue: z.core.$ZodIssue): unknown {
  if (issue.code === 'invalid_union' && issue.errors.length > 0)
    return issue.errors
      .flat()
      .reduce(
        (whole, inner) => corrected(whole, { ...inner, path: [...issue.path, ...inner.path] }, inner.path),
        value,
      );
  if (typeof value !== 'string') return value;
  if (issue.code === 'invalid_type') return converted(value.trim(), issue.expected) ?? value;
  const lower = value.toLowerCase();
  if (wordsOf(issue).includes(lower) || WORDS.get(issue.path.at(-1))?.test(value) === true) return lower;
  return value.replace(/^[a-z]+:\/\//i, (scheme) => scheme.toLowerCase());
}

function converted(text: string, expected: string): number | boolean | undefined {
  if (expected === 'boolean') return SWITCHES.get(text.toLowerCase());
  return expected === 'number' && NUMBER.test(text) ? Number(text) : undefined;
}

function wordsOf(issue: z.core.$ZodIssue): readonly unknown[] {
  if (issue.code === 'invalid_value') return issue.values;
  return issue.code === 'invalid_union' && 'options' in issue ? issue.options : [];
}
