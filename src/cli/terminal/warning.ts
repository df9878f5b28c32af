import { printableLines } from './printable.ts';
import type { Terminal } from './terminal.ts';

/** Returns a function that prints each warning once, on stderr. It also does so with JSON output. */
export function warningPrinter({ stderr }: Terminal): (text: string) => void {
  const printed = new Set<string>();
  return (text) => {
    if (!printed.has(text)) stderr.write(printableLines([`warning: ${text}`], stderr));
    printed.add(text);
  };
}
