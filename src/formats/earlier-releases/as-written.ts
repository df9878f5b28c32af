import * as z from 'zod';

/**
 * For a document that a hash or a signature covers. The parsed value has only the fields that this
 * release knows, under today's names. But as JSON it is the document as it was written, so its hash
 * stays valid when this host checks it, stores it or passes it on. A changed copy is a new document.
 *
 * @param convert - Converts an earlier shape of the document.
 */
export function keepAsWritten<T extends object>(
  schema: z.ZodType<T>,
  convert: (document: unknown) => unknown = (document) => document,
): z.ZodType<T> {
  // Parsing is synchronous, so both functions see the same document.
  let written: unknown;
  const before = (input: unknown): unknown => {
    written = asWritten(input);
    return convert(written);
  };
  return z.preprocess(before, schema).transform((value) => {
    const document = written;
    return Object.defineProperty(value, 'toJSON', { value: () => document });
  });
}

/** Returns a parsed document with all fields that its author wrote. Returns any other value as it is. */
export function asWritten<T>(value: T): T {
  const toJSON: unknown =
    typeof value === 'object' && value !== null ? Reflect.get(value, 'toJSON') : undefined;
  return typeof toJSON === 'function' ? (toJSON as () => T)() : value;
}
