import { readFile } from 'node:fs/promises';

/**
 * Reads the commands that an operator types as root from a section of a page: one list for each block.
 *
 * @param page - A file in `docs/`.
 */
export async function documentedCommands(page: string, heading: string): Promise<string[][]> {
  const text = await readFile(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
  // A line with one # is a command of root.
  const section = text.split(/^##+ /m).find((part) => part.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`docs/${page} has no section "${heading}"`);
  return [...section.matchAll(/```console\n([^`]*)```/g)].map(([, block = '']) =>
    block.split('\n').flatMap((line) => /^ *# (.*?)(?: {2,}#.*)?$/.exec(line)?.[1] ?? []),
  );
}
