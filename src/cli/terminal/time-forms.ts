export const DAY_MS = 86_400_000;

const UNITS = [
  [/^ms$/, 1],
  [/^(s|secs?|seconds?)$/, 1000],
  [/^(m|mins?|minutes?)$/, 60_000],
  [/^(h|hrs?|hours?)$/, 3_600_000],
  [/^(d|days?)$/, DAY_MS],
  [/^(w|weeks?)$/, 7 * DAY_MS],
  [/^y$/, 365 * DAY_MS],
] as const;
const AMOUNT = /(\d{1,6}(?:\.\d{1,9})?) ?([a-z]+) ?/gy;

const MONTHS = 'JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC'.split(' ');
const WEEKDAY = '(?:(?<weekday>MON|TUE|WED|THU|FRI|SAT|SUN),? )?';
const YEAR = String.raw`(?<year>\d{4})`;
const MONTH = `(?<month>${MONTHS.join('|')})`;
const DAY = String.raw`(?<day>\d\d?)`;
const SECOND = String.raw`(?<second>\d\d)(?:[.,](?<fraction>\d{1,9}))?`;
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::${SECOND})?(?: ?(?<half>[AP]M))?`;
const OFFSET = String.raw`[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?`;
const NAME = '(?!AGO)[A-Z]{3,5}';
/** Go, and so kubectl, can print the zone again after its offset: `+0100 CET` or `+0400 +04`. */
const AGAIN = String.raw`(?:(?<=\d) (?:${NAME}|${OFFSET}))?`;
const ZONE = `(?: ?(?:(?<offset>${OFFSET}|Z|UTC|GMT)${AGAIN}|(?<name>${NAME})))?`;
const FORMS = [
  String.raw`(?:${WEEKDAY}${YEAR}[-/](?<month>\d\d)[-/]${DAY}[T ])?${CLOCK}${ZONE}`,
  String.raw`${YEAR}(?<month>\d\d)(?<day>\d\d)T(?<hour>\d\d)(?<minute>\d\d)(?:${SECOND})?${ZONE}`,
  ...[`${WEEKDAY}${MONTH} ${DAY}`, `${WEEKDAY}${DAY} ${MONTH}`].flatMap((date) => [
    `${date}(?:,? ${YEAR})? ${CLOCK}${ZONE}`,
    `${date} ${CLOCK}${ZONE} ${YEAR}`,
    `${date} ${CLOCK} ${YEAR}${ZONE}`,
  ]),
];

type DatePart = 'weekday' | 'year' | 'month' | 'day';
type ClockPart = 'hour' | 'minute' | 'second' | 'fraction' | 'half';
export type TimeParts = Partial<Record<DatePart | ClockPart | 'offset' | 'name', string>>;

/** Parses `90s`, `1h30m`, `1.5 s` or `1 week 2 days`. */
export function durationMsOf(text: string): number | undefined {
  if (text === '' || text.replace(AMOUNT, '') !== '') return undefined;
  let sumMs = 0;
  for (const [, count, unit = ''] of text.matchAll(AMOUNT))
    sumMs += Number(count) * (UNITS.find(([names]) => names.test(unit))?.[1] ?? NaN);
  return Number.isNaN(sumMs) ? undefined : Math.round(sumMs);
}

/** Parses the forms that need no time zone: `now`, an age, and seconds since the epoch. */
export function countedTimeMsOf(text: string, nowMs: number): number | undefined {
  if (/^(just )?now$/.test(text)) return nowMs;
  const [, seconds, fraction = ''] = /^(?:@|(?=\d{10}\b))(\d{1,11})(?:\.(\d{1,9}))?$/.exec(text) ?? [];
  if (seconds !== undefined) return Number(`${seconds}${millisecondDigits(fraction)}`);
  const ageMs = durationMsOf(text.replace(/^-| ago$/, ''));
  return ageMs === undefined ? undefined : nowMs - ageMs;
}

/** Splits a time into its parts. Leaves out the age that plans and systemctl print after it. */
export function timePartsOf(text: string): TimeParts | undefined {
  const time = text.replace(/[,;] (\d[\w. ]* ago|just now)$/, '').toUpperCase();
  return FORMS.map((form) => new RegExp(`^${form}$`).exec(time)?.groups).find(Boolean);
}

/** Returns the date and the time of day as if they were in UTC. `undefined` if invalid. */
export function wallMsOf(parts: TimeParts, todayMs: number): number | undefined {
  const written = `${dateOf(parts, todayMs)}T${clockOf(parts)}Z`;
  const date = new Date(written);
  // `Date` takes February 30 for a day in March.
  if (date.toJSON() !== written) return undefined;
  const weekday = date.toUTCString().slice(0, 3).toUpperCase();
  return (parts.weekday ?? weekday) === weekday ? date.getTime() : undefined;
}

function dateOf({ year, month = '', day }: TimeParts, todayMs: number): string {
  if (day === undefined) return new Date(todayMs).toISOString().slice(0, 10);
  const date = `${twoDigits(MONTHS.includes(month) ? MONTHS.indexOf(month) + 1 : month)}-${twoDigits(day)}`;
  // The date of tomorrow comes from another time zone or from a mistake, not from last year.
  const tomorrow = new Date(todayMs + DAY_MS);
  const yearsAgo = date > tomorrow.toISOString().slice(5, 10) ? 1 : 0;
  return `${year ?? tomorrow.getUTCFullYear() - yearsAgo}-${date}`;
}

function clockOf({ hour, minute, second = '00', fraction = '', half }: TimeParts): string {
  let hours = Number(hour);
  if (half !== undefined) hours = hours > 12 ? NaN : (hours % 12) + (half === 'PM' ? 12 : 0);
  return `${twoDigits(hours)}:${minute}:${second}.${millisecondDigits(fraction)}`;
}

function twoDigits(value: number | string): string {
  return String(value).padStart(2, '0');
}

function millisecondDigits(fraction: string): string {
  return fraction.padEnd(3, '0').slice(0, 3);
}
