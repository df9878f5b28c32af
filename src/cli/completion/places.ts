import type { IdKind } from '../../formats/methods/control.ts';
import { flattenTree, idKindOf, isFileName, type CommandWord, type OptionWord } from './command-tree.ts';

/** The kind of a value: one of several words, an ID that the agent knows, a file name, or unknown to the shell. */
export type CompletionValue =
  | { readonly kind: 'choices'; readonly choices: readonly string[] }
  | { readonly kind: 'ids'; readonly of: IdKind; readonly orFile: boolean }
  | { readonly kind: 'file' | 'unknown' };

export interface CompletionOption {
  readonly long: string;
  readonly short?: string;
  readonly description: string;
  /** The value of the option; absent for a switch. */
  readonly value?: CompletionValue;
}

/** The possible next words after a command. */
export interface CompletionPlace {
  /** The words of the command, separated by spaces. Empty for `lifeboat` itself. */
  readonly at: string;
  readonly commands: readonly { readonly name: string; readonly description: string }[];
  readonly options: readonly CompletionOption[];
  readonly argument?: CompletionValue;
}

/** Returns one place for each command. Every command accepts the global options. */
export function completionPlaces(tree: CommandWord): CompletionPlace[] {
  const everywhere = tree.options.filter(({ long }) => long !== '--version' && long !== '--help');
  return flattenTree(tree).map((command) => ({
    at: command.words.join(' '),
    commands: command.commands.map(({ words, description }) => ({ name: words.at(-1) ?? '', description })),
    options: [...command.options, ...(command === tree ? [] : everywhere)].map(completionOption),
    ...argumentOf(command),
  }));
}

/** Returns all options with a value, so that the shell does not mistake the value for a command. */
export function valueOptions(places: readonly CompletionPlace[]): string[] {
  const words = places.flatMap(({ options }) =>
    options.filter(({ value }) => value !== undefined).flatMap(({ long, short }) => [long, short ?? long]),
  );
  return [...new Set(words)];
}

function argumentOf(command: CommandWord): { argument?: CompletionValue } {
  // With several arguments, use the one that a shell can complete.
  const known = command.arguments.map((argument) => valueOf(argument.name, argument.choices));
  const argument = known.find(({ kind }) => kind !== 'unknown') ?? known[0];
  return argument === undefined ? {} : { argument };
}

function completionOption({ long, short, description, value }: OptionWord): CompletionOption {
  return {
    long,
    ...(short === undefined ? {} : { short }),
    description,
    ...(value === undefined ? {} : { value: valueOf(value.name, value.choices) }),
  };
}

function valueOf(name: string, choices: readonly string[]): CompletionValue {
  if (choices.length > 0) return { kind: 'choices', choices };
  const [of, isFile] = [idKindOf(name), isFileName(name)];
  if (of !== undefined) return { kind: 'ids', of, orFile: isFile };
  return { kind: isFile ? 'file' : 'unknown' };
}
