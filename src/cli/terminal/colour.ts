import { styleText } from 'node:util';
import { withPrefix } from '../../formats/status/next-command.ts';
import { markColours } from './printable.ts';

type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow';

/** Colours text, if the stream supports it. A `command` gets the options that select the agent. */
export type Paint = (style: Style | 'command', text: string) => string;

export const plain: Paint = (_style, text) => text;

/** Stands for the text, which must not be marked. */
const PLACE = '*';

/** Colours text for `stream`. Node.js checks the terminal and NO_COLOR. Write the result through `printable`. */
export function paintFor(stream: NodeJS.WritableStream, commandPrefix = 'lifeboat'): Paint {
  return (style, text) =>
    style === 'command'
      ? withPrefix(text, commandPrefix)
      : markColours(styleText(style, PLACE, { stream })).replace(PLACE, () => text);
}
