import * as z from 'zod';

/** Counts the entries before it checks them, because zod has no limit for the size of a record. */
export function limitedRecord<Value>(
  maxEntries: number,
  value: z.ZodType<Value>,
): z.ZodType<Record<string, Value>> {
  const hasFewEntries = z.custom<Record<string, unknown>>(
    (found) => typeof found === 'object' && found !== null && Object.keys(found).length <= maxEntries,
  );
  return hasFewEntries.pipe(z.record(z.string().max(64), value));
}
