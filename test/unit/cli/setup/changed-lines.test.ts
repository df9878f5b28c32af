import fc from 'fast-check';
import { expect, test } from 'vitest';
import { changedLines } from '../../../../src/cli/setup/changed-lines.ts';

test('only the lines that change are shown, the old one before the new one', () => {
  expect(changedLines('a\r\nb\r\nc\r\nd\r\n', 'new\na\n\nB\nc\n')).toEqual(['+ new', '- b', '+ B', '- d']);
  expect(changedLines('a\nb\n', 'b\na\n')).toEqual(['- a', '+ a']);
});

test('the old lines, without the removed and with the added ones, are the new lines', () => {
  const lines = fc.array(fc.constantFrom('a', 'b', 'c', 'd'));
  fc.assert(
    fc.property(lines, lines, (before, after) => {
      const diff = changedLines(before.join('\n'), after.join('\n'));
      const marked = (mark: string): string[] =>
        diff.filter((line) => line.startsWith(mark)).map((line) => line.slice(2));
      expect([...before, ...marked('+')].toSorted()).toEqual([...after, ...marked('-')].toSorted());
    }),
  );
});

test('a certificate in a comment and a post-quantum key take one short line each', () => {
  const certificate = '# -----BEGIN CERTIFICATE-----\n# MIIB\n# -----END CERTIFICATE-----';
  expect(changedLines(certificate, `- age1pq1${'q'.repeat(1950)}`)).toEqual([
    '- # (CERTIFICATE)',
    `+ - age1pq1${'q'.repeat(25)}…${'q'.repeat(16)}`,
  ]);
});
