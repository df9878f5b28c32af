import { styleText } from 'node:util';
import { markColours } from './printable.ts';

type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow';

/** Colours text, if the stream supports it. */
export type Paint = (style: Style, text: string) => string;

export const plain: Paint = (_style, text) => text;

/** Stands for the text, which must not be marked. */
const PLACE = '*';

/** Colours text for `stream`. Node.js checks the terminal and NO_COLOR. Write the result through `printable`. */
export function paintFor(stream: NodeJS.WritableStream): Paint {
  return (style, text) => markColours(styleText(style, PLACE, { stream })).replace(PLACE, () => text);
}
