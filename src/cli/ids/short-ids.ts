import { shortIdOf } from './match-id.ts';

/** All forms that `shortIdOf` tries have at least so many characters. */
const KEY_LENGTH = 6;
const TIME_LENGTH = 16;

/** Returns `shortIdOf` for the rows of a table. It compares each ID only with those that can match. */
export function shortIdsAmong(ids: readonly string[]): (id: string) => string {
  const byKey = new Map<string, string[]>();
  for (const id of new Set(ids)) {
    for (const key of [id.slice(0, KEY_LENGTH), id.slice(-KEY_LENGTH), id.slice(0, TIME_LENGTH)]) {
      const others = byKey.get(key) ?? [];
      // Two matches make a form ambiguous.
      if (others.length < 3) byKey.set(key, [...others, id]);
    }
  }
  const rivalsOf = (id: string): string[] =>
    [id.slice(-KEY_LENGTH), id.slice(0, TIME_LENGTH)].flatMap((key) => byKey.get(key) ?? []);
  return (id) => shortIdOf(id, [id, ...rivalsOf(id)]);
}
