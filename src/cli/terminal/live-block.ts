import { stripVTControlCharacters } from 'node:util';
import { fitted } from './printable.ts';
import { widthOf } from './wrap-line.ts';

interface TerminalStream {
  write(text: string): unknown;
  readonly columns?: number | undefined;
  readonly rows?: number | undefined;
}

const ERASE_BELOW = '\u001B[J';
const END_COLOURS = '\u001B[0m';
const DEFAULT_COLUMNS = 80;

/** Lines at the bottom of a terminal that are redrawn in place. */
export class LiveBlock {
  readonly #stream: TerminalStream;
  #height = 0;

  constructor(stream: TerminalStream) {
    this.#stream = stream;
  }

  /**
   * Replaces the previous lines. Leaves out lines that do not fit on the screen, because the cursor cannot return from
   * below it.
   */
  show(lines: readonly string[]): void {
    const columns = known(this.#stream.columns) ?? DEFAULT_COLUMNS;
    const maxHeight = Math.max(1, (known(this.#stream.rows) ?? Infinity) - 1);
    let text = '';
    let height = 0;
    for (const line of lines.flatMap((whole) => fitted(whole, columns))) {
      const rows = rowsOf(line, columns);
      if (height + rows > maxHeight) {
        // The end of a colour can be in a line that is left out.
        if (text.includes('\u001B')) text += END_COLOURS;
        break;
      }
      text += `${line}\n`;
      height += rows;
    }
    this.#stream.write(this.#home() + text);
    this.#height = height;
  }

  /** Removes the block from the screen. */
  clear(): void {
    if (this.#height > 0) this.#stream.write(this.#home());
    this.#height = 0;
  }

  #home(): string {
    return this.#height === 0 ? '' : `\u001B[${this.#height}A\r${ERASE_BELOW}`;
  }
}

/** A terminal with an unknown size reports 0. */
function known(size: number | undefined): number | undefined {
  return size === 0 ? undefined : size;
}

/** Counts the rows that the terminal needs for a line. It moves a wide character to the next row as a whole. */
function rowsOf(line: string, columns: number): number {
  if (widthOf(line) <= columns) return 1;
  let [rows, used] = [1, 0];
  for (const { segment } of new Intl.Segmenter().segment(stripVTControlCharacters(line))) {
    const width = widthOf(segment);
    if (used + width > columns) [rows, used] = [rows + 1, 0];
    used += width;
  }
  return rows;
}
