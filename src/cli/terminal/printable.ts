import { randomInt } from 'node:crypto';
import { escapeControlCharacters } from '../../base/text/control-characters.ts';
import { withoutRawText } from '../../base/text/raw-text.ts';
import type { OutputStream } from './terminal.ts';
import { wrapLine } from './wrap-line.ts';

// Keys, reasons and messages of other programs are parts of the same lines as this program's colours. So its own colours carry
// a random number until they are written. With the number they are still escape sequences, which have no width in a table.
const OWN = `\u001B[${[1, 2, 3].map(() => randomInt(1000, 10_000)).join(';')};`;

const VERBATIM = `${OWN}v`;

/** Marks lines that are data, such as the content of a file, so that they are never wrapped. They can be indented afterwards. */
export function verbatim(lines: readonly string[]): string[] {
  return lines.map((line) => (line === '' ? '' : line + VERBATIM));
}

/** Removes the raw text of libraries from messages. `verbatim` lines stay whole. */
export function inPlainWords(lines: readonly string[]): string[] {
  return lines.map((line) => (line.includes(VERBATIM) ? line : withoutRawText(line)));
}

/** Marks the escape sequences of a colour, so that `printable` lets them pass. */
export function markColours(codes: string): string {
  return codes.replaceAll('\u001B[', OWN);
}

/** Returns one line that cannot control a terminal, with its colours. All text for people passes here before it is written. */
export function printable(line: string): string {
  return escaped(line).replaceAll(VERBATIM, '').replaceAll(OWN, '\u001B[');
}

/** Like `printable`, and wraps the line unless it is `verbatim`. */
export function fitted(line: string, columns: number): string[] {
  return line.includes(VERBATIM) ? [printable(line)] : wrapLine(printable(line), columns);
}

/** Returns the width of a terminal. A pipe has no limit, and neither has a terminal of unknown size, which reports 0. */
export function columnsOf({ isTTY, columns = 0 }: Pick<OutputStream, 'isTTY' | 'columns'>): number {
  return isTTY === true && columns > 0 ? columns : Infinity;
}

/**
 * Like `printable` for each line. Ends each with a line break.
 *
 * @param stream - Where text for people goes. If it is a terminal, long lines are wrapped. Omit it for JSON.
 */
export function printableLines(
  lines: readonly string[],
  stream?: Pick<OutputStream, 'isTTY' | 'columns'>,
): string {
  const columns = columnsOf(stream ?? {});
  const shown = columns === Infinity ? lines.map(printable) : lines.flatMap((line) => fitted(line, columns));
  return shown.map((line) => `${line}\n`).join('');
}

/** The first half of `printable`: the text has its final width, and its colours are still marked. */
export function escaped(text: string): string {
  return text.split(OWN).map(escapeControlCharacters).join(OWN);
}
