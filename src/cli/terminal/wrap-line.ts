import { stripVTControlCharacters } from 'node:util';
import stringWidth from 'fast-string-width';

/** A narrower column is harder to read than a text that continues further left. */
const MIN_TEXT_COLUMNS = 24;
/** Sets off the rest of a row from the next row. */
const ROW_INDENT = 4;

/** One character with the colour codes before it. The last one also has those after it. */
// eslint-disable-next-line no-control-regex -- colour codes begin with a control character
const CELL = /(?:\u001B\[[\d;]*m)*[^\u001B](?:(?:\u001B\[[\d;]*m)+$)?/g;

/** Returns the number of columns that a text takes on a terminal. Colours take none, and wide characters two. */
export function widthOf(text: string): number {
  return stringWidth(stripVTControlCharacters(text));
}

/**
 * Breaks a line between the words that `wordsOf` finds. The rest continues below the beginning of the text, or of the
 * last column. A word that is too long for that place moves to the left. A word that is wider than the terminal stays
 * on one line: the terminal then continues it in the next row, and copies it as one piece.
 *
 * @param line - Has no control characters except colour codes.
 */
export function wrapLine(line: string, columns: number): string[] {
  if (widthOf(line) <= columns) return [line];
  const bare = stripVTControlCharacters(line);
  const cells = line.match(CELL) ?? [];
  const words = wordsOf(bare);
  const margin = marginOf(bare, words, columns);
  const lines: string[] = [];
  let current = '';
  let before = 0;
  for (const { start, end } of words) {
    const [gap, word] = [cells.slice(before, start).join(''), cells.slice(start, end).join('')];
    // The gap can contain colour codes.
    const alone = gap.replaceAll(' ', '') + word;
    const usedColumns = widthOf(current + gap);
    const width = widthOf(word);
    const gainsNothing = width > columns && usedColumns <= margin.length;
    if (usedColumns + width <= columns || gainsNothing) current += gap + word;
    else if (before === 0) current = placed(alone, bare.slice(0, start), columns);
    else {
      lines.push(current);
      current = placed(alone, margin, columns);
    }
    before = end;
  }
  return [...lines, current + cells.slice(before).join('').replaceAll(' ', '')];
}

/** Puts a word after the margin. Shortens a blank margin if the word then fits. */
function placed(word: string, margin: string, columns: number): string {
  const spare = columns - widthOf(word);
  return (spare >= 0 && margin.trim() === '' ? margin.slice(0, spare) : margin) + word;
}

/** Returns what stands before the second line of a text and before all later ones. */
function marginOf(bare: string, words: readonly Word[], columns: number): string {
  const indentation = words[0]?.start ?? 0;
  // A comment stays one, so that the operator can paste it with its command.
  if (bare.startsWith('# ', indentation)) return bare.slice(0, indentation + 2);
  const lastColumn = words.findLast(
    ({ start }, index) => index > 0 && start - (words[index - 1]?.end ?? start) > 1,
  );
  const start = lastColumn?.start ?? indentation;
  const hasMark = /^(?:[→!-]|hint:|warning:|error [A-Z_]+:) /.test(bare.slice(start));
  const column = widthOf(bare.slice(0, start)) + (hasMark ? 2 : 0);
  if (columns - column >= MIN_TEXT_COLUMNS) return ' '.repeat(column);
  return ' '.repeat(lastColumn === undefined ? ROW_INDENT : indentation + ROW_INDENT);
}

/** The programs of the commands that the agent recommends. Not `etcd`: many sentences begin with it. */
const PROGRAMS =
  'lifeboat|etcdctl|etcdutl|systemctl|journalctl|sudo|curl|openssl|age|apt|npm|chmod|chown|mkdir|install(?= -D)|cp|mv|rm|scp|ls|cat|tail|df|du';

const QUOTED = String.raw`'[^']*'|"[^"]*"|\\.`;
/** A program, a variable before one, or a path with an option. */
const COMMAND_START = String.raw`(?:(?:\S*/)?(?:${PROGRAMS}) (?! )|[A-Z][A-Z_]+=|/\S+ -)`;
/** Where a command can begin without backticks: in a line, a column or a sentence, or after "run". */
const BEFORE_COMMAND = String.raw`(?<=^ *|  |[:.)] |\b[Rr]un )`;
/** The end of the line, or punctuation that no command has outside of quotes. */
const AFTER_COMMAND = String.raw`(?=$|(?<=\w[.,:]) )`;

const WORD = new RegExp(
  [
    // An arrow points to a command or to a sentence. Only a sentence begins with a capital and a small letter.
    String.raw`→ (?:[a-z/]|[A-Z][A-Z_]+=).*`,
    String.raw`${BEFORE_COMMAND}${COMMAND_START}(?:${QUOTED}|[^'"\\])*?${AFTER_COMMAND}`,
    // A mark stays with the word after it, and a number with its unit.
    String.raw`(?:(?<=^ *)[→!#-] +|\d[\d.,]* (?=(?:[KMGT]i)?B\b))?(?:\x60[^\x60]*\x60|(?<![^ (=])'[^']*'(?!\w)|[^ ])+`,
  ].join('|'),
  'g',
);

/** A part of a line, by its indexes. */
interface Word {
  readonly start: number;
  readonly end: number;
}

/**
 * Finds the parts of a line that must stay whole, so that the operator can copy them: a command, text in backticks or
 * single quotes, and everything else without a space. Only spaces are between them.
 *
 * @param line - Without colours.
 */
function wordsOf(line: string): Word[] {
  return [...line.matchAll(WORD)].map(({ index, 0: text }) => ({ start: index, end: index + text.length }));
}
