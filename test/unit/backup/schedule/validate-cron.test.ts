import fc from 'fast-check';
import { expect, test } from 'vitest';
import { validateCron } from '../../../../src/backup/schedule/validate-cron.ts';
import { parseCron } from '../../../../src/base/time/cron-expression.ts';

function cronProblem(expression: string): string | undefined {
  const times = parseCron(expression);
  return 'problem' in times ? times.problem : undefined;
}

test.each([
  '* * * * *',
  '*/15 0-6,22 1 jan,JUL mon-fri',
  '0 0 * * 7',
  '59 23 31 12 sun',
  '30 0-59/7 * * * *',
])('the configuration and the scheduler accept %j', (expression) => {
  expect(cronProblem(expression)).toBeUndefined();
  expect(validateCron(expression, 'UTC')).toBeUndefined();
});

test.each([
  '',
  '* * * *',
  '* * * * * * *',
  '60 * * * *',
  '* 24 * * *',
  '* * 0 * *',
  '* * * 13 *',
  '* * * * 8',
  '*/0 * * * *',
  '5/10 * * * *',
  '1,,2 * * * *',
  'a * * * *',
  '*-5 * * * *',
  '1-2-3 * * * *',
  '-5 * * * *',
  '5-1 * * * *',
  '@reboot',
  '@hourly *',
])('the configuration and the scheduler reject %j', (expression) => {
  expect(cronProblem(expression)).toMatch(/^(must|field)/);
  expect(validateCron(expression, 'UTC')).toBeDefined();
});

test('the scheduler accepts all expressions that the configuration accepts, if the date exists', () => {
  const field = (lowest: number, highest: number): fc.Arbitrary<string> => {
    const value = fc.integer({ min: lowest, max: highest });
    const step = fc.oneof(
      fc.constant(''),
      fc.integer({ min: 1, max: 99 }).map((every) => `/${every}`),
    );
    const range = fc.tuple(value, value).map(([a, b]) => `${Math.min(a, b)}-${Math.max(a, b)}`);
    const item = fc.oneof(
      value.map(String),
      fc.tuple(fc.oneof(fc.constant('*'), range), step).map((parts) => parts.join('')),
    );
    return fc.array(item, { minLength: 1, maxLength: 3 }).map((items) => items.join(','));
  };
  const expression = fc
    .tuple(field(0, 59), field(0, 23), field(1, 28), field(1, 12), field(0, 7))
    .map((fields) => fields.join(' '));
  fc.assert(
    fc.property(expression, (cron) => {
      expect(cronProblem(cron)).toBeUndefined();
      expect(validateCron(cron, 'UTC')).toBeUndefined();
    }),
    { numRuns: 300 },
  );
});

test('the scheduler rejects dates that never exist', () => {
  expect(cronProblem('0 0 31 2 *')).toBeUndefined();
  expect(validateCron('0 0 31 2 *', 'UTC')).toContain('impossible');
});

test('rejects an unknown time zone', () => {
  expect(validateCron('* * * * *', 'Mars/Olympus')).toContain('Mars/Olympus');
});
