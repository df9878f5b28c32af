import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { AgentError } from '../../../src/base/errors/agent-error.ts';
import { errorText } from '../../../src/cli/session.ts';
import { paintFor } from '../../../src/cli/terminal/colour.ts';
import { LiveBlock } from '../../../src/cli/terminal/live-block.ts';
import { printable, printableLines } from '../../../src/cli/terminal/printable.ts';
import { formatTable } from '../../../src/cli/terminal/table.ts';
import { typed } from '../../support/command-line.ts';

test.each([
  ['clears the screen', 'h1\u001B[2J', String.raw`h1\u001b[2J`],
  ['has a colour of this program', '\u001B[32mready', String.raw`\u001b[32mready`],
  ['overwrites the line', 'error\rready', String.raw`error\rready`],
  ['adds a row', 'a\nb\u0085c\u2028d', String.raw`a\nb\u0085c\u2028d`],
  ['sets the title', '\u001B]0;title\u0007h1', String.raw`\u001b]0;title\u0007h1`],
  ['is an 8-bit sequence', 'h1\u009B2J', String.raw`h1\u009b2J`],
  ['reverses the direction', 'a\u202Eb\u2067c\u061C', String.raw`a\u202eb\u2067c\u061c`],
])('a text that %s is printed with escapes, and keeps its meaning in JSON', (_what, text, shown) => {
  expect(printable(text)).toBe(shown);
  const written: string[] = [];
  new LiveBlock({ write: (part) => written.push(part) }).show([text]);
  expect(written.join('')).toBe(`${shown}\n`);
  expect(JSON.parse(printable(JSON.stringify(text)))).toBe(text);
});

test('all languages are printed', () => {
  expect(printable('Zürich 東京 שלום →')).toBe('Zürich 東京 שלום →');
});

test('a table keeps its own colours, its rows and its columns, whatever its cells contain', () => {
  vi.stubEnv('FORCE_COLOR', '1');
  const paint = paintFor(Object.assign(new PassThrough(), { isTTY: true }));
  const rows = [
    [paint('red', '$&\u001B[32m'), 'x'],
    ['a\nb', 'y'],
  ];
  vi.unstubAllEnvs();
  expect(printableLines(formatTable([{ header: 'A' }, { header: 'B' }], rows)).split('\n')).toEqual([
    'A             B',
    '\u001B[31m$&\\u001b[32m\u001B[39m  x',
    'a\\nb          y',
    '',
  ]);
});

test('a message of several lines cannot pose as a hint', () => {
  const lines = errorText(new AgentError('USAGE', 'first\nhint: remove the data'));
  expect(lines.slice(0, 2)).toEqual(['error USAGE: first', '  hint: remove the data']);
});

test.each([
  ['--config', 'a\nb', 'status'],
  ['status', '--socket', '/run/\u001B[2J'],
  ['snapshot', 'export', 'latest', 'a\tb'],
  ['snapshot', 'import', 'a\u202Eb'],
  ['snapshot', 'verify', 'good.db', 'a\u009Bb'],
  ['snapshot', 'diff', 'a.db', 'b\r'],
  ['snapshot', 'keys', 'latest', '--scratch', 'a\nb'],
  ['restore', 'plan', '--file', 'a\nb'],
  ['config', 'init', '--write', 'a\nb'],
  ['audit', 'show', 'a\nb'],
])('refuses a path with control characters: %j %j %j', async (...args) => {
  const { exitCode, stderr } = await typed(args);
  expect(exitCode).toBe(2);
  expect(stderr).toMatch(/^error USAGE: \P{Cc}+: a path must not contain control characters\nhint: /u);
});
