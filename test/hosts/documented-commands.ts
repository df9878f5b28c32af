import { readFile } from 'node:fs/promises';

/** A line such as `survivor# lifeboat restore run`, without its comment. */
export interface DocumentedStep {
  /** The host on which it is typed. Empty if the prompt is only `#`. */
  readonly role: string;
  readonly command: string;
}

/**
 * Reads the commands that an operator types as root from a section of a page: one list for each block.
 *
 * @param page - A file in `docs/`.
 */
export async function documentedSteps(page: string, heading: string): Promise<DocumentedStep[][]> {
  const text = await readFile(new URL(`../../docs/${page}`, import.meta.url), 'utf8');
  // A line with one # is a command of root.
  const section = text.split(/^##+ /m).find((part) => part.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`docs/${page} has no section "${heading}"`);
  return [...section.matchAll(/```console\n([^`]*)```/g)].map(([, block = '']) =>
    [...block.replaceAll(/\\\n */g, '').matchAll(/^ *([a-z]*)# (.*?)(?: {2,}#.*)?$/gm)].map(
      ([, role = '', command = '']) => ({ role, command }),
    ),
  );
}

/** Like `documentedSteps`, for a section whose prompts name no hosts. */
export async function documentedCommands(page: string, heading: string): Promise<string[][]> {
  const blocks = await documentedSteps(page, heading);
  return blocks.map((steps) => steps.map(({ command }) => command));
}
