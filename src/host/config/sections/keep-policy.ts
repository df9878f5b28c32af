import * as z from 'zod';

const keptNumber = (): z.ZodInt =>
  z.int('must be a whole number').min(1, 'must be at least 1').max(10_000, 'must be at most 10000');

const keepRules = z
  .strictObject({
    last: keptNumber().exactOptional().describe('Number of newest snapshots to keep.'),
    hourly: keptNumber()
      .exactOptional()
      .describe('Keep the newest snapshot of each of the last hours that have one, this many.'),
    daily: keptNumber().exactOptional().describe('The same for days, in UTC.'),
    weekly: keptNumber().exactOptional().describe('The same for weeks, which begin on Monday.'),
    monthly: keptNumber().exactOptional().describe('The same for months.'),
    within: z
      .string()
      .regex(/^[1-9]\d{0,4}[hd]$/, 'must be hours or days, for example 36h or 7d')
      .exactOptional()
      .describe('Keep all snapshots that are at most this much older than the newest one, for example `7d`.'),
  })
  .check(({ value, issues }) => {
    // An unknown key is reported by itself.
    if (Object.keys(value).length > 0 || issues.length > 0) return;
    issues.push({
      code: 'custom',
      input: value,
      message: 'must have at least one rule, for example `last: 24`',
    });
  });

/** The rules of `keep`, for snapshots on a host and for copies. A number means `last`. */
export const keepPolicy = z
  .union([keptNumber(), keepRules])
  .transform((rules) => (typeof rules === 'number' ? { last: rules } : rules));
