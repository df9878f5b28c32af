import { expect, test } from 'vitest';
import { markColours, printable } from '../../../src/cli/terminal/printable.ts';
import { formatFields, formatTable, indent, lineWithText } from '../../../src/cli/terminal/table.ts';

test('pads columns to their widest cell, without trailing spaces', () => {
  const lines = formatTable(
    [{ header: 'ID' }, { header: 'SIZE', align: 'right' }, { header: 'NOTE' }],
    [
      ['a-long-name', '7', ''],
      ['b', '1,234,567', 'x'],
    ],
  );

  expect(lines).toEqual([
    'ID                SIZE  NOTE',
    'a-long-name          7',
    'b            1,234,567  x',
  ]);
});

test('ignores colour codes in the width of a cell', () => {
  const lines = formatTable(
    [{ header: 'A' }, { header: 'B' }],
    [[markColours('\u001B[31mred\u001B[39m'), 'x']],
  );

  expect(lines.map(printable)).toEqual(['A    B', '\u001B[31mred\u001B[39m  x']);
});

test('a text that does not fit on the line follows below it', () => {
  const columns = [
    { header: 'ID' },
    { header: 'SIZE', align: 'right' },
    { header: 'NOTE', isText: true },
  ] as const;
  const path = `/var/lib/${'x'.repeat(80)}`;
  const words = 'before the upgrade of all members to the next release of etcd';

  expect(
    formatTable(columns, [
      ['a', '7', 'short'],
      ['b', '10', `${words}, ${words}`],
      ['c', '1', path],
    ]),
  ).toEqual([
    'ID  SIZE  NOTE',
    'a      7  short',
    'b     10',
    `    ${words}, before the`,
    '    upgrade of all members to the next release of etcd',
    'c      1',
    `    ${path}`,
  ]);
});

test('a text below its line keeps a command whole', () => {
  const command = 'lifeboat restore clean 20261123T150000Z-a1b2c3';

  expect(lineWithText('h1', `newest set-aside data; to remove it: ${command}`)).toEqual([
    'h1',
    '    newest set-aside data; to remove it:',
    `    ${command}`,
  ]);
});

test('a wide character takes two columns', () => {
  expect(formatTable([{ header: 'KEY' }, { header: 'B' }], [['鍵鍵', 'x']])).toEqual(['KEY   B', '鍵鍵  x']);
});

test('prints only the headers of an empty table', () => {
  expect(formatTable([{ header: 'A' }, { header: 'B' }], [])).toEqual(['A  B']);
});

test('skips fields without a value and aligns the others', () => {
  expect(
    formatFields([
      ['id', 'x'],
      ['revision', undefined],
      ['size', '1 B'],
    ]),
  ).toEqual(['id    x', 'size  1 B']);
});

test('does not indent empty lines', () => {
  expect(indent(['a', ''])).toEqual(['  a', '']);
});
