import { expect, test } from 'vitest';
import {
  jsonWithFormerFields,
  withTodaysFields,
} from '../../../../src/formats/earlier-releases/former-fields.ts';
import type { FormerField } from '../../../../src/formats/earlier-releases/former-names.ts';

const FIELDS: readonly FormerField[] = [
  { within: 'items[]', former: 'old', today: 'new' },
  { former: 'things', today: 'items' },
];

test('adds former fields only at their paths, and leaves the document unchanged', () => {
  const document = { items: [{ new: 1, names: { new: 2 } }, {}, null], new: 3 };
  const before = structuredClone(document);
  const items = [{ new: 1, old: 1, names: { new: 2 } }, {}, null];

  expect(JSON.parse(jsonWithFormerFields(document, FIELDS))).toEqual({ items, things: items, new: 3 });
  expect(document).toEqual(before);
});

test('adds them to what `toJSON` returns', () => {
  const document = { items: [{ toJSON: (): object => ({ new: 1 }) }] };
  expect(JSON.parse(jsonWithFormerFields(document, FIELDS))).toHaveProperty('items.0', { new: 1, old: 1 });
});

test('renames former fields inside of a renamed one', () => {
  expect(withTodaysFields({ things: [{ old: 1 }] }, FIELDS)).toEqual({ items: [{ new: 1 }] });
});

test.each([[{ things: 1, items: 2 }], [null], ['text'], [[{ things: 1 }]]])(
  'leaves %j for the schema to judge',
  (document) => {
    expect(withTodaysFields(document, FIELDS)).toEqual(document);
  },
);
