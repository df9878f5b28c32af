import { expect } from 'vitest';
import { printableLines } from '../../../src/cli/terminal/printable.ts';

const [COLUMNS, ROWS] = [80, 24];

/** Compares lines, as a terminal shows them, with `test/screens/NAME.txt`. `vitest -u` writes that file. */
export async function expectScreen(name: string, lines: readonly string[]): Promise<void> {
  const screen = printableLines(lines, { isTTY: true, columns: COLUMNS });
  await expect(screen).toMatchFileSnapshot(new URL(`../../screens/${name}.txt`, import.meta.url).pathname);
  // The terminal itself breaks a command that is wider.
  const rows = screen
    .trimEnd()
    .split('\n')
    .map((line) => Math.ceil(line.length / COLUMNS) || 1);
  expect(rows.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(ROWS);
}
