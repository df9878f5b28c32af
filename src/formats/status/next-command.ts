import { hasControlCharacters } from '../../base/text/control-characters.ts';
import { shellCommand, shellWord } from '../../base/text/shell-word.ts';

// A recommended command, with its only printer and parser. Plans and messages carry it as text,
// because earlier releases refuse new fields. The page runs this file in browsers.

const POINT = ['--at', '--revision', '--history', '--skip-unreadable'] as const;
const SOURCE = [...POINT, '--snapshot', '--from-member', '--skip-hash-check', '--reason'] as const;
const ALLOW = ['--allow-foreign', '--allow-newer-snapshot', '--allow-untested-etcd'] as const;
const CLUSTER = ['--without', '--disarm-alarms', '--bump-revision', '--no-bump-revision'] as const;
const PLAN = [...SOURCE, ...ALLOW, ...CLUSTER, '--discard-current', '--no-test-restore'] as const;

/** The commands that this release recommends, with their options. `ARG` allows one argument. */
export const COMMANDS = {
  'audit verify': [],
  'config check': [],
  doctor: ['--all'],
  'history accept': [],
  invite: ['ARG', '--replace-key'],
  'member forget': ['ARG'],
  'member rejoin': ['--stop-etcd'],
  'member replace': ['ARG', '--stop-etcd'],
  'member start': ['--new-cluster'],
  'member unfence': ['ARG'],
  'restore abort': ['ARG'],
  'restore accept': ['ARG', '--without'],
  'restore clean': ['ARG'],
  'restore plan': PLAN,
  'restore release': ['ARG'],
  'restore resume': ['ARG'],
  'restore rollback': ['ARG', '--without'],
  'restore run': [...PLAN, '--confirm'],
  'restore status': [],
  'restore takeover': ['ARG', '--force-outcome', '--without', '--reason'],
  'restore undo': ['ARG'],
  'restore watch': ['ARG'],
  'snapshot copy': [],
  'snapshot diff': ['--prefix', '--revision'],
  'snapshot fetch': ['ARG', ...POINT, '--identity-file'],
  'snapshot list': ['--offsite'],
  'snapshot push': [],
  'snapshot restore-keys': [
    'ARG',
    '--prefix',
    '--namespace',
    '--etcd-prefix',
    '--revision',
    '--missing',
    '--instead-of',
  ],
  'snapshot save': [],
  'snapshot take-over-store': [],
  'snapshot test-restore': [],
  'snapshot unpin': ['ARG'],
  status: ['--all'],
  'systemctl enable': ['ARG'],
  'systemctl restart kubelet': [],
} as const;

export type CommandName = keyof typeof COMMANDS;
type OptionName = Exclude<(typeof COMMANDS)[CommandName][number], 'ARG'>;
/** In the order of the text. `false`, `undefined` and an empty list leave an option out. */
export type NextOptions = Partial<Record<OptionName, boolean | string | readonly string[] | undefined>>;

export interface NextCommand {
  readonly name: CommandName;
  readonly arg?: string | undefined;
  readonly options?: NextOptions | undefined;
  /** Where or when to run it. */
  readonly note?: string | undefined;
  /** A set-aside directory that the shell first renames to `member`. */
  readonly movesBack?: { readonly directory: string; readonly name: string } | undefined;
}

/** @param prefix - The program, with the options that select its agent. */
export function commandText(
  { name, arg, options = {}, note, movesBack }: NextCommand,
  prefix = 'lifeboat',
): string {
  const words = Object.entries(options).flatMap(([option, value = false]) => {
    if (typeof value === 'boolean') return value ? [option] : [];
    const repeats = name === 'restore plan' || name === 'restore run';
    return [value].flat().flatMap((each, index) => (repeats || index === 0 ? [option, each] : [each]));
  });
  const line = shellCommand([name.split(' '), arg ?? [], words].flat());
  const move =
    movesBack && `cd ${shellWord(movesBack.directory)} && mv ${shellWord(movesBack.name)} member && `;
  const command = `${move ?? ''}${name.startsWith('systemctl') ? line : `${prefix} ${line}`}`;
  return note === undefined ? command : `${command}  # ${note}`;
}

export function commandTexts(commands: readonly NextCommand[]): string[] {
  return commands.map((command) => commandText(command));
}

/** Each quote is closed. After an open one, a shell would not take the note for a comment. */
const WORD = String.raw`(?:[\w@%+=:,./-]|'[^']*'|\\')+`;
const MOVE = String.raw`(?:cd (?='?/)(${WORD}) && mv (member\.before-[\w-]+) member && )?`;
const NAME = `(?:lifeboat (?!systemctl)|(?=systemctl))(${Object.keys(COMMANDS).join('|')})`;
const COMMAND = new RegExp(
  `^${MOVE}${NAME}(?: (?!'*-)(${WORD}))?((?: (?=--)${WORD}(?: ${WORD})*)?)(?:  # (.*))?$`,
);

/** Returns `undefined` for a command or an option that this release does not recommend. */
export function parseCommand(text = ''): NextCommand | undefined {
  const match = hasControlCharacters(text) ? null : COMMAND.exec(text);
  if (match === null) return undefined;
  const [, directory, moved = '', name, arg, rest, note] = match;
  const options = optionsIn(rest);
  const allowed: readonly string[] = COMMANDS[name as CommandName];
  const used = [...Object.keys(options), ...(arg === undefined ? [] : ['ARG'])];
  if (!used.every((each) => allowed.includes(each))) return undefined;
  const movesBack = directory === undefined ? undefined : { directory: unquoted(directory), name: moved };
  return { name: name as CommandName, arg: arg && unquoted(arg), options, note, movesBack };
}

function optionsIn(text = ''): NextOptions {
  const options: Record<string, string[]> = {};
  let values: string[] = [];
  for (const word of text.match(new RegExp(WORD, 'g')) ?? []) {
    // A reason or a key can begin with a dash.
    const isText = values.length === 0 && [options['--reason'], options['--prefix']].includes(values);
    if (!isText && unquoted(word).startsWith('-')) values = options[word] ??= [];
    else values.push(unquoted(word));
  }
  return Object.fromEntries(Object.entries(options).map(([name, list]) => [name, list.length === 0 || list]));
}

function unquoted(word: string): string {
  return word.replace(/'([^']*)'|\\(')/g, '$1$2');
}

export function valuesOf(command: NextCommand | undefined, option: OptionName): string[] {
  return [command?.options?.[option]].flat().filter((value) => typeof value === 'string');
}

/** Gives the command at the end of a text another prefix. Leaves any other text as it is. */
export function withPrefix(text: string, prefix: string): string {
  for (const { index } of text.matchAll(/(?<=^| )lifeboat /g)) {
    const command = parseCommand(text.slice(index));
    if (command !== undefined) return text.slice(0, index) + commandText(command, prefix);
  }
  return text;
}

/**
 * Splits any line for a shell from its note: `lifeboat doctor  # on h3`. Show the two apart, because
 * the shell ignores options that an operator adds after the note.
 */
export function splitNote(text: string): { readonly command: string; readonly note?: string } {
  const [, command = text, note] = /^((?:'[^']*'|\\.|[^'\\])*?) {2}# (.*)$/s.exec(text) ?? [];
  return note === undefined ? { command } : { command, note };
}
