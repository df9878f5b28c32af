/** Removes the slashes at the end of a URL or a prefix. People and shells add them, and they change no meaning. */
export function withoutFinalSlashes(text: string): string {
  return text.replace(/(?<!\/)\/+$/, '');
}
