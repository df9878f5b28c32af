import { escaped } from './printable.ts';
import { widthOf as columnsTaken, wrapLine } from './wrap-line.ts';

export interface Column {
  readonly header: string;
  readonly align?: 'left' | 'right';
  /** For the last column: a text that makes the line longer than 78 columns follows below it. */
  readonly isText?: boolean;
}

const GAP = '  ';

/** A terminal has at least 80 columns, and tables are often indented by two. */
const MAX_COLUMNS = 78;

/** Formats a table. Ignores colour codes in the widths. */
export function formatTable(columns: readonly Column[], rows: readonly (readonly string[])[]): string[] {
  const lines = [columns.map((column) => column.header), ...rows];
  const widths = columns.map((_, index) =>
    lines.reduce((widest, line) => Math.max(widest, widthOf(line[index] ?? '')), 0),
  );
  return lines.flatMap((line) => {
    const cells = columns.map((column, index) =>
      pad(line[index] ?? '', widths[index] ?? 0, column.align ?? 'left'),
    );
    const whole = cells.join(GAP).trimEnd();
    if (columns.at(-1)?.isText !== true || widthOf(whole) <= MAX_COLUMNS) return [whole];
    return withTextBelow(cells.slice(0, -1).join(GAP), line.at(-1) ?? '');
  });
}

/** Formats one line, or puts `text` below it if the line would have more than 78 columns. */
export function lineWithText(line: string, text: string, gap = GAP): string[] {
  const whole = line + gap + text;
  return widthOf(whole) <= MAX_COLUMNS ? [whole] : withTextBelow(line, text);
}

function withTextBelow(line: string, text: string): string[] {
  return [line.trimEnd(), ...indent(wrapLine(escaped(text), MAX_COLUMNS - 2 * GAP.length), GAP + GAP)];
}

/** A label, and a value of one line or several. */
export type Field = readonly [label: string, value: string | readonly string[] | undefined];

/** Formats `label  value` lines with aligned values. Skips pairs without a value. */
export function formatFields(fields: readonly Field[]): string[] {
  const present = fields.filter(([, value]) => value !== undefined);
  const width = Math.max(0, ...present.map(([label]) => widthOf(label)));
  return present.flatMap(([label, value = []]) =>
    [value].flat().map((line, index) => `${pad(index === 0 ? label : '', width, 'left')}${GAP}${line}`),
  );
}

/** Formats a message that can have several lines, such as the end of a log. Indents all but the first, so that none looks like a row. */
export function messageLines(message: string, by = GAP): string[] {
  const [first = '', ...more] = message.split(/\r?\n/);
  return [first, ...indent(more, by)];
}

/** Indents all lines that are not empty. */
export function indent(lines: readonly string[], by = GAP): string[] {
  return lines.map((line) => (line === '' ? '' : by + line));
}

function widthOf(cell: string): number {
  return columnsTaken(escaped(cell));
}

function pad(cell: string, width: number, align: 'left' | 'right'): string {
  const blanks = ' '.repeat(Math.max(0, width - widthOf(cell)));
  return align === 'left' ? cell + blanks : blanks + cell;
}
