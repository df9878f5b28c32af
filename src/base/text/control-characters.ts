/**
 * Characters that can move the cursor, begin a line, hide text or reverse its direction: C0, DEL, C1, the line
 * and paragraph separators, and the marks, overrides and isolates of bidirectional text.
 */
const CONTROL = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const NAMED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

export function hasControlCharacters(text: string): boolean {
  return text.search(CONTROL) !== -1;
}

/** Writes control characters as `\n` or `\u001b`. These are the escapes of JSON, so one line of JSON keeps its meaning. */
export function escapeControlCharacters(text: string): string {
  return text.replace(
    CONTROL,
    (found) => NAMED[found] ?? `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
