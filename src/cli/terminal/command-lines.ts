import { splitNote } from '../../formats/status/next-command.ts';
import type { Paint } from './colour.ts';

/**
 * Formats recommended commands. The note of a command stands above it, so that the operator can add options to the line.
 *
 * @param marker - Stands before each command, for example an arrow.
 */
export function commandLines(commands: readonly string[], paint: Paint, marker = ''): string[] {
  return commands.flatMap((text) => {
    const { command, note } = splitNote(paint('command', text));
    return [...(note === undefined ? [] : [`${' '.repeat(marker.length)}# ${note}`]), marker + command];
  });
}
