/** The values that an expression allows in each field, in ascending order. */
export interface CronTimes {
  readonly seconds: readonly number[];
  readonly minutes: readonly number[];
  readonly hours: readonly number[];
  readonly days: readonly number[];
  readonly months: readonly number[];
  /** 0 is Sunday. */
  readonly weekdays: readonly number[];
  /** Whether it is enough that `days` or `weekdays` has a day. In crontab(5), it is if neither field starts with `*`. */
  readonly isEitherDay: boolean;
  /**
   * Whether a local time that comes twice is due twice. In cron(8), it is if the minute or the hour
   * starts with `*`. A list of all hours counts as `*`.
   */
  readonly isRepeated: boolean;
}

interface CronField {
  readonly name: string;
  readonly lowest: number;
  readonly highest: number;
  readonly words?: readonly string[];
}

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const WEEKDAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];

const FIELDS: readonly CronField[] = [
  { name: 'second', lowest: 0, highest: 59 },
  { name: 'minute', lowest: 0, highest: 59 },
  { name: 'hour', lowest: 0, highest: 23 },
  { name: 'day of month', lowest: 1, highest: 31 },
  { name: 'month', lowest: 1, highest: 12, words: MONTHS },
  { name: 'day of week', lowest: 0, highest: 7, words: WEEKDAYS },
];

/** An expression that lists every value has 600. */
const MAX_CHARACTERS = 2000;

const NICKNAMES = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

/**
 * Parses an expression of crontab(5): `*`, numbers, names of months and weekdays, ranges, lists, steps and nicknames. A sixth
 * field at the start is seconds. A problem follows the name of the key, and does not contain the expression.
 */
export function parseCron(expression: string): CronTimes | { readonly problem: string } {
  const text = expression.trim().toLowerCase();
  if (text.length > MAX_CHARACTERS) return { problem: `must be at most ${MAX_CHARACTERS} characters` };
  if (text.startsWith('@') && !NICKNAMES.has(text))
    return { problem: `must have 5 fields, or be one of ${[...NICKNAMES.keys()].join(', ')}` };
  const written = (NICKNAMES.get(text) ?? text).match(/\S+/g) ?? [];
  if (written.length !== 5 && written.length !== 6)
    return {
      problem: `must have 5 fields, or 6 fields if the first one is seconds (found ${written.length})`,
    };
  return parseFields(written);
}

function parseFields(written: readonly string[]): ReturnType<typeof parseCron> {
  const words = written.length === 6 ? written : ['0', ...written];
  const values = FIELDS.map((field, index) => valuesOf(words[index] ?? '', field));
  const wrongIndex = values.findIndex((allowed) => allowed.length === 0);
  const wrong = FIELDS[wrongIndex];
  if (wrong !== undefined) {
    const position = wrongIndex + 1 - (words.length - written.length);
    return {
      problem: `field ${position} (${wrong.name}) must be * or a number from ${wrong.lowest} to ${wrong.highest}. Ranges (1-5), lists (1,3) and steps (*/15) are also valid`,
    };
  }
  const at = (index: number): readonly number[] => values[index] ?? [];
  return {
    seconds: at(0),
    minutes: at(1),
    hours: at(2),
    days: at(3),
    months: at(4),
    weekdays: ascending(at(5).map((weekday) => weekday % 7)),
    isEitherDay: [words[3], words[5]].every((word) => word?.startsWith('*') === false),
    isRepeated: at(2).length === 24 || [words[1], words[2]].some((word) => word?.startsWith('*') === true),
  };
}

/** Returns no values if an item of the list is invalid. */
function valuesOf(list: string, field: CronField): number[] {
  const items = list.split(',').map((item) => valuesOfItem(item, field));
  return items.some((values) => values.length === 0) ? [] : ascending(items.flat());
}

function valuesOfItem(item: string, field: CronField): number[] {
  const [, range = '', step] = /^([^/]+)(?:\/(0?[1-9]\d{0,2}))?$/.exec(item) ?? [];
  // Cron implementations interpret `5/10` differently. `5-59/10` is unambiguous.
  if (step !== undefined && !/[*-]/.test(range)) return [];
  const [first, last] = range === '*' ? [field.lowest, field.highest] : boundsOf(range, field);
  if (first === undefined || last === undefined) return [];
  const all = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  return all.filter((_, index) => index % Number(step ?? 1) === 0);
}

function boundsOf(range: string, field: CronField): readonly (number | undefined)[] {
  const [, from = '', to = from] = /^(\w+)(?:-(\w+))?$/.exec(range) ?? [];
  const first = valueOf(from, field);
  // Sunday is both 0 and 7, so `sat-sun` is a range.
  return [first, to === 'sun' && field.words === WEEKDAYS && first !== 0 ? 7 : valueOf(to, field)];
}

function valueOf(word: string, field: CronField): number | undefined {
  const named = field.words?.indexOf(word) ?? -1;
  if (named >= 0) return named + field.lowest;
  if (!/^\d{1,2}$/.test(word)) return undefined;
  const value = Number(word);
  return value >= field.lowest && value <= field.highest ? value : undefined;
}

function ascending(values: readonly number[]): number[] {
  return [...new Set(values)].sort((left, right) => left - right);
}
