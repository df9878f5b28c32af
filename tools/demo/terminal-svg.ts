import { stripVTControlCharacters } from 'node:util';

/** A line of output, with the colours of `styleText`. */
export interface TerminalLine {
  readonly text: string;
  /** Time since the start of the recording. */
  readonly atMs: number;
}

const COLUMNS = 80;
const FONT_SIZE = 14;
/** Of the widest common monospaced font. */
const COLUMN_WIDTH = 8.7;
const LINE_HEIGHT = 20;
const PADDING = 16;

/** The class for each colour and style that a terminal sequence turns on. */
const CLASSES: Readonly<Record<string, string>> = { 1: 'bold', 31: 'red', 32: 'green', 36: 'cyan' };

/**
 * Draws a terminal session. Each line appears at its time. Without animations, all lines are
 * visible.
 *
 * @throws {RangeError} for a line with more than 80 columns.
 */
export function terminalSvg(lines: readonly TerminalLine[]): string {
  const width = Math.ceil(COLUMNS * COLUMN_WIDTH) + 2 * PADDING;
  const height = lines.length * LINE_HEIGHT + 2 * PADDING;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}">`,
    '<style>',
    `text { font: ${FONT_SIZE}px ui-monospace, SFMono-Regular, Menlo, Consolas, monospace; white-space: pre; fill: #d1d7e0; animation: appear 1ms backwards }`,
    '.bold { font-weight: bold; fill: #ffffff }',
    '.cyan { fill: #76e3ea }',
    '.green { fill: #6bc46d; font-weight: bold }',
    '.red { fill: #ff938a }',
    '@keyframes appear { from { opacity: 0 } }',
    '@media (prefers-reduced-motion: reduce) { text { animation: none } }',
    '</style>',
    `<rect width="${width}" height="${height}" rx="8" fill="#151b23"/>`,
    ...lines.flatMap(drawLine),
    '</svg>',
    '',
  ].join('\n');
}

function drawLine({ text, atMs }: TerminalLine, index: number): string[] {
  const plain = stripVTControlCharacters(text);
  if (plain.length > COLUMNS) throw new RangeError(`more than ${COLUMNS} columns: ${plain}`);
  if (plain.trim() === '') return [];
  const y = PADDING + (index + 0.75) * LINE_HEIGHT;
  const delay = (atMs / 1000).toFixed(1);
  return [`<text x="${PADDING}" y="${y}" style="animation-delay: ${delay}s">${drawSpans(text)}</text>`];
}

/** Converts terminal sequences, for example `ESC[1m` for bold. */
function drawSpans(text: string): string {
  const [start = '', ...parts] = text.split('\u001B[');
  const spans = parts.map((part) => {
    const end = part.indexOf('m');
    const className = CLASSES[part.slice(0, end)];
    const content = escapeXml(part.slice(end + 1));
    return className === undefined ? content : `<tspan class="${className}">${content}</tspan>`;
  });
  return [escapeXml(start), ...spans].join('');
}

function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
