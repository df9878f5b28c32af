import { Option, type Command } from 'commander';
import { FORMER_COMMANDS, FORMER_OPTIONS, renamedText } from '../formats/earlier-releases/former-names.ts';

type Warn = (text: string) => void;

/**
 * Makes `program` accept the former names of commands and options. Help, completion and the man page do not show them.
 *
 * @returns The arguments to parse.
 */
export function acceptFormerArguments(program: Command, args: readonly string[], warn: Warn): string[] {
  addFormerOptions(program, warn);
  const places = placesOfWords(program, args);
  const typed = places.map((place) => args[place]);
  // A former group without a command, such as `drill`, shows the help of today's group.
  const isGroupAlone = typed.length === 1 && !program.commands.some((known) => known.name() === typed[0]);
  const wordsOf = (command: string): string[] => command.split(' ', isGroupAlone ? 1 : undefined);
  for (const name of FORMER_COMMANDS) {
    const words = wordsOf(name.former);
    if (!words.every((word, index) => typed[index] === word)) continue;
    warn(renamedText(name));
    const own = places.slice(0, words.length);
    return args.flatMap((arg, place) => {
      if (place === own[0]) return wordsOf(name.today);
      return own.includes(place) ? [] : [arg];
    });
  }
  return [...args];
}

/** Skips options. Only global ones can stand before the last word of a command, so only their values matter. */
function placesOfWords(program: Command, args: readonly string[]): number[] {
  const withValue = program.options.flatMap(({ required, long, short }) => (required ? [long, short] : []));
  const places: number[] = [];
  let isValue = false;
  for (const [place, arg] of args.entries()) {
    if (!isValue && !arg.startsWith('-')) places.push(place);
    isValue = !isValue && withValue.includes(arg);
  }
  return places;
}

/** Commander parses these options itself, so a value that looks like one stays a value. */
function addFormerOptions(command: Command, warn: Warn): void {
  for (const name of FORMER_OPTIONS) {
    const today = command.options.find(({ long }) => long === name.today);
    if (today === undefined) continue;
    const former = new Option(today.flags.replace(/^.*?--\S+/, name.former)).hideHelp();
    former.attributeName = (): string => today.attributeName();
    command.addOption(former).on(`option:${former.name()}`, () => {
      warn(renamedText(name));
    });
  }
  for (const below of command.commands) addFormerOptions(below, warn);
}
