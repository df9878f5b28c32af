import { PassThrough } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ERROR_CODES } from '../../../src/base/errors/error-codes.ts';
import { printableLines, verbatim } from '../../../src/cli/terminal/printable.ts';
import { indent } from '../../../src/cli/terminal/table.ts';
import { widthOf, wrapLine } from '../../../src/cli/terminal/wrap-line.ts';

const TEXT = 'the member has no leader, and two hosts do not answer';

test.each([
  ['its indentation', `  ${TEXT}`, ['  the member has no leader, and two', '  hosts do not answer']],
  [
    'its column',
    `problem  ${TEXT}`,
    ['problem  the member has no leader, and', '         two hosts do not answer'],
  ],
  ['the text after a mark', `! ${TEXT}`, ['! the member has no leader, and two', '  hosts do not answer']],
  ['a comment', `  # ${TEXT}`, ['  # the member has no leader, and two', '  # hosts do not answer']],
  [
    'the row, if the column is narrow',
    `host1.example.org  follower  ${TEXT}`,
    ['host1.example.org  follower  the member', '    has no leader, and two hosts do not', '    answer'],
  ],
])('a line continues below %s', (_what, line, expected) => {
  expect(wrapLine(line, 40)).toEqual(expected);
});

test.each([
  'lifeboat restore plan --without h2 --without h3',
  String.raw`lifeboat restore plan --reason 'it'\''s gone, for good. Yes: gone'`,
  'mv /var/lib/etcd/member /var/lib/etcd/old && lifeboat restore release a1b2c3',
  'ETCDCTL_PASSWORD="$(cat /etc/password)" etcdctl --user root alarm disarm',
  '/opt/lifeboat/bin/lifeboat uninstall --dry-run',
])('the command %s stays whole in each place', (command) => {
  const places = ['  @', '    → @', 'next  @', 'To do so later: @', 'To do so, run @', 'Loses it. (on h3) @'];
  for (const place of [...places, 'Type `@`, and wait.']) {
    const line = place.replace('@', () => command);
    expect(wrapLine(line, 30).join('\n')).toContain(command);
  }
});

test('any command after an arrow stays whole, and a sentence does not', () => {
  const command = '  → start-etcd the first member of this host';
  expect(wrapLine(command, 30)).toEqual([command]);
  expect(wrapLine('  → Start the first member of this host', 30)).toEqual([
    '  → Start the first member of',
    '    this host',
  ]);
});

test('the text after a command is wrapped', () => {
  expect(wrapLine(`failed: systemctl start etcd: ${TEXT}`, 30)).toEqual([
    'failed: systemctl start etcd:',
    'the member has no leader, and',
    'two hosts do not answer',
  ]);
});

test('a word moves to the left if it then fits, and is never cut', () => {
  const [fitting, long] = ['a'.repeat(36), 'b'.repeat(50)];
  expect(wrapLine(`sha256  ${fitting}`, 40)).toEqual(['sha256', `    ${fitting}`]);
  expect(wrapLine(`sha256  ${long}`, 40)).toEqual([`sha256  ${long}`]);
});

test('colours take no column, and wide characters take two', () => {
  expect(wrapLine('\u001B[31mfail \u001B[39m 鍵鍵鍵鍵鍵 鍵鍵鍵鍵鍵 鍵鍵 \u001B[1mx\u001B[22m', 30)).toEqual([
    '\u001B[31mfail \u001B[39m 鍵鍵鍵鍵鍵 鍵鍵鍵鍵鍵',
    '      鍵鍵 \u001B[1mx\u001B[22m',
  ]);
});

test('the hint of each error fits a terminal, with its commands whole', () => {
  for (const { hint } of Object.values(ERROR_CODES)) {
    const lines = wrapLine(`hint: ${hint}`, 60);
    expect(lines.filter((line) => widthOf(line) > 60 && !/^ *\(?`[^`]*`\S*$/.test(line))).toEqual([]);
    for (const [command] of hint.matchAll(/`[^`]*`/g)) expect(lines.join('\n')).toContain(command);
  }
});

test('only spaces change, whatever the line is', () => {
  const parts = [
    ' ',
    ' ',
    '  ',
    'word',
    'lifeboat ',
    '`',
    "'",
    '"',
    '\\',
    ': ',
    '→ ',
    '鍵',
    '😀',
    '\u001B[31m',
  ];
  const line = fc.array(fc.constantFrom(...parts), { maxLength: 60, size: 'max' }).map((all) => all.join(''));
  fc.assert(
    fc.property(line, fc.integer({ min: 1, max: 80 }), (text, columns) => {
      const lines = wrapLine(text, columns);
      expect(lines.join('').replaceAll(' ', '')).toBe(text.replaceAll(' ', ''));
      expect(lines.slice(1).map((each) => stripVTControlCharacters(each).trim())).not.toContain('');
    }),
  );
});

test('a pipe, a terminal of unknown size and the content of a file get whole lines', () => {
  const stream = (facts: { isTTY?: boolean; columns: number }) => Object.assign(new PassThrough(), facts);
  const narrow = stream({ isTTY: true, columns: 30 });

  expect(printableLines([TEXT], narrow)).toBe('the member has no leader, and\ntwo hosts do not answer\n');
  expect(printableLines([TEXT], stream({ columns: 30 }))).toBe(`${TEXT}\n`);
  expect(printableLines([TEXT], stream({ isTTY: true, columns: 0 }))).toBe(`${TEXT}\n`);
  expect(printableLines(indent(verbatim([TEXT, ''])), narrow)).toBe(`  ${TEXT}\n\n`);
  expect(printableLines(verbatim([TEXT]))).toBe(`${TEXT}\n`);
});
