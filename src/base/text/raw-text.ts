// A message passes through peers, journals and other messages as one string. So the text of a
// library stays inside it, with a mark. JSON and logs keep it. Text for people leaves it out.

const MAX_RAW_CHARS = 400;
/** The end is missing if a limit has cut the message. */
const MARKED = / \[raw detail: [^\]\n]*\]?/g;

/** Adds text that only `--verbose`, JSON and the log show. */
export function withRawText(message: string, raw: string): string {
  const line = raw.replaceAll(/\s+/g, ' ').replaceAll('[', '(').replaceAll(']', ')').trim();
  return `${message} [raw detail: ${line.slice(0, MAX_RAW_CHARS)}]`;
}

export function withoutRawText(text: string): string {
  return text.replaceAll(MARKED, '');
}
