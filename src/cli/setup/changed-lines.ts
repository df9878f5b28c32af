import { shownRecipient } from '../../backup/offsite/store/copy-recipients.ts';

/** Limits the table of `commonCounts`. A larger text can get a longer diff than it needs. */
const MAX_CELLS = 1_000_000;
const PEM_BLOCK = /-----BEGIN ([A-Z\d ]+)-----[^]*?-----END \1-----/g;

/**
 * Returns the lines that differ, each after `-` or `+`. Leaves out blank lines and the content of
 * PEM blocks, and shortens post-quantum keys.
 */
export function changedLines(before: string, after: string): string[] {
  return diffOf(linesOf(before), linesOf(after)).map((line) => line.replaceAll(/age1\w+/g, shownRecipient));
}

function linesOf(text: string): string[] {
  return text
    .replaceAll(PEM_BLOCK, '($1)')
    .split(/\r?\n/)
    .filter((line) => line.trim() !== '');
}

function diffOf(before: readonly string[], after: readonly string[]): string[] {
  const common = commonCounts(before, after);
  const lines: string[] = [];
  let [from, to] = [0, 0];
  for (;;) {
    const [old, fresh] = [before[from], after[to]];
    if (old === undefined || fresh === undefined) break;
    if (old === fresh) [from, to] = [from + 1, to + 1];
    else if (common(from + 1, to) >= common(from, to + 1)) {
      lines.push(`- ${old}`);
      from += 1;
    } else {
      lines.push(`+ ${fresh}`);
      to += 1;
    }
  }
  return [
    ...lines,
    ...before.slice(from).map((line) => `- ${line}`),
    ...after.slice(to).map((line) => `+ ${line}`),
  ];
}

/** Returns how many lines both texts have in common from two positions on, in the same order. */
function commonCounts(
  before: readonly string[],
  after: readonly string[],
): (from: number, to: number) => number {
  if (before.length * after.length > MAX_CELLS) return () => 0;
  const width = after.length + 1;
  const counts = new Uint32Array((before.length + 1) * width);
  const at = (from: number, to: number): number => counts[from * width + to] ?? 0;
  for (let from = before.length - 1; from >= 0; from -= 1)
    for (let to = after.length - 1; to >= 0; to -= 1)
      counts[from * width + to] =
        before[from] === after[to] ? at(from + 1, to + 1) + 1 : Math.max(at(from + 1, to), at(from, to + 1));
  return at;
}
