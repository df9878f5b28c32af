import { splitNote } from '../../base/command-note.ts';

/**
 * Formats recommended commands. The note of a command stands above it, so that the operator can add options to the line.
 *
 * @param marker - Stands before each command, for example an arrow.
 */
export function commandLines(commands: readonly string[], marker = ''): string[] {
  return commands.flatMap((text) => {
    const { command, note } = splitNote(text);
    return [...(note === undefined ? [] : [`${' '.repeat(marker.length)}# ${note}`]), marker + command];
  });
}
