import type { Command, Help, Option } from 'commander';
import type { IdKind } from '../../formats/methods/control.ts';
import { examplesOf, type Example } from '../examples.ts';

export interface OptionWord {
  readonly long: string;
  readonly short?: string;
  /** As in the help: `--snapshot <id>`. */
  readonly flags: string;
  readonly description: string;
  /** The value of the option; absent for a switch. */
  readonly value?: { readonly name: string; readonly choices: readonly string[] };
}

export interface ArgumentWord {
  /** As in the help: `<path>`, `[ids...]`. */
  readonly shown: string;
  readonly name: string;
  readonly choices: readonly string[];
}

/** One command with its subcommands. */
export interface CommandWord {
  /** The words of the command line up to the command, without `lifeboat`. */
  readonly words: readonly string[];
  readonly description: string;
  readonly options: readonly OptionWord[];
  readonly arguments: readonly ArgumentWord[];
  readonly commands: readonly CommandWord[];
  readonly examples: readonly Example[];
}

/** Returns the declared commands, for the shell completions and the man page. */
export function commandTree(command: Command, words: readonly string[] = []): CommandWord {
  const help = command.createHelp();
  return {
    words,
    description: command.description(),
    options: help.visibleOptions(command).map(optionWord),
    arguments: command.registeredArguments.map((argument) => ({
      shown: argumentShown(argument.name(), argument.required, argument.variadic),
      name: argument.name(),
      choices: argument.argChoices ?? [],
    })),
    commands: visible(command, help).map((below) => commandTree(below, [...words, below.name()])),
    examples: examplesOf(words),
  };
}

/** Leaves out hidden commands, and `help`, which commander adds. */
function visible(command: Command, help: Help): Command[] {
  return help.visibleCommands(command).filter((below) => command.commands.includes(below));
}

/** Returns the tree as a list, each command before its subcommands. */
export function flattenTree(tree: CommandWord): CommandWord[] {
  return [tree, ...tree.commands.flatMap(flattenTree)];
}

/** Reports whether a shell should complete file names for a value with this name. */
export function isFileName(valueName: string): boolean {
  return /^(path|file|directory|dir|prefix|snapshots?|before|after)$/.test(valueName);
}

/** Returns the kind of the IDs that a value with this name can be. */
export function idKindOf(valueName: string): IdKind | undefined {
  if (valueName === 'operation') return 'operations';
  if (valueName === 'copy') return 'copies';
  return /^(id|snapshots?|before|after)$/.test(valueName) ? 'snapshots' : undefined;
}

function optionWord(option: Option): OptionWord {
  const { long, short, flags, description, argChoices } = option;
  const name = /[<[]([^>\].]+)/.exec(flags)?.[1];
  return {
    long: long ?? flags,
    ...(short === undefined ? {} : { short }),
    flags,
    description,
    ...(name === undefined ? {} : { value: { name, choices: argChoices ?? [] } }),
  };
}

function argumentShown(name: string, isRequired: boolean, isVariadic: boolean): string {
  const dots = isVariadic ? '...' : '';
  return isRequired ? `<${name}${dots}>` : `[${name}${dots}]`;
}
