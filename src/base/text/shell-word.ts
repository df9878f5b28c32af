import { hasControlCharacters } from './control-characters.ts';

/** Quotes a word of a command that the operator can paste into a shell. Leaves ordinary paths as they are. */
export function shellWord(text: string): string {
  if (/^[\w@%+=:,./-]+$/.test(text)) return text;
  // Output shows control characters as escapes, and a shell reads escapes only in `$'…'`.
  if (hasControlCharacters(text)) return `$'${text.replace(/[^ -&(-[\]-~]/gu, byteEscapes)}'`;
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Formats a program and its arguments for a shell. */
export function shellCommand(words: readonly string[]): string {
  return words.map(shellWord).join(' ');
}

function byteEscapes(character: string): string {
  const bytes = new TextEncoder().encode(character);
  return Array.from(bytes, (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');
}
