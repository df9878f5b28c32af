import { randomInt } from 'node:crypto';
import { escapeControlCharacters } from '../../base/control-characters.ts';

// Keys, reasons and messages of other programs are parts of the same lines as this program's colours. So its own colours carry
// a random number until they are written. With the number they are still escape sequences, which have no width in a table.
const OWN = `\u001B[${[1, 2, 3].map(() => randomInt(1000, 10_000)).join(';')};`;

/** Marks the escape sequences of a colour, so that `printable` lets them pass. */
export function markColours(codes: string): string {
  return codes.replaceAll('\u001B[', OWN);
}

/** Returns one line that cannot control a terminal, with its colours. All text for people passes here before it is written. */
export function printable(line: string): string {
  return escaped(line).replaceAll(OWN, '\u001B[');
}

/** Like `printable` for each line. Ends each with a line break. */
export function printableLines(lines: readonly string[]): string {
  return lines.map((line) => `${printable(line)}\n`).join('');
}

/** The first half of `printable`: the text has its final width, and its colours are still marked. */
export function escaped(text: string): string {
  return text.split(OWN).map(escapeControlCharacters).join(OWN);
}
