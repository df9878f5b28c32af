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
export interface Word {
  readonly start: number;
  readonly end: number;
}

/**
 * Finds the parts of a line that must stay whole, so that the operator can copy them: a command, text in backticks or
 * single quotes, and everything else without a space. Only spaces are between them.
 *
 * @param line - Without colours.
 */
export function wordsOf(line: string): Word[] {
  return [...line.matchAll(WORD)].map(({ index, 0: text }) => ({ start: index, end: index + text.length }));
}
