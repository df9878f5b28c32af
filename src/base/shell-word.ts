/** Quotes a word of a command that the operator can paste into a shell. Leaves ordinary paths as they are. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
