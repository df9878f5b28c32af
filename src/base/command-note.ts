/** Two spaces and `#`, outside of the quotes that `shellWord` writes. */
const COMMAND_AND_NOTE = /^((?:'[^']*'|\\.|[^'\\])*?) {2}# (.*)$/s;

/**
 * Splits a recommended command from its note: `lifeboat doctor  # on h3`. Plans and messages carry both in one text, also
 * those of earlier releases. Never show that text as it is: the shell ignores options that an operator adds after the note.
 */
export function splitNote(text: string): { readonly command: string; readonly note?: string } {
  const [, command = text, note] = COMMAND_AND_NOTE.exec(text) ?? [];
  return note === undefined ? { command } : { command, note };
}

/** Formats a recommended command for the end of a line: `(on h3) lifeboat doctor`. */
export function commandAtEnd(text: string): string {
  const { command, note } = splitNote(text);
  return note === undefined ? command : `(${note}) ${command}`;
}
