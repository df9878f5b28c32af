import { basename, resolve } from 'node:path/posix';
import type { EtcdLaunch } from './launch.ts';
import { NotUnderstood, parseScript, type ShellWord, type WordPart } from './shell-words.ts';

/** What a command can ask about its host. */
export interface HostAnswers {
  readonly hostName: string;
  readonly processors: number;
}

const SHELLS = new Set(['sh', 'bash', 'dash', 'ash']);
/** These change only how the kernel schedules their command. */
const SCHEDULERS = new Set(['nice', 'ionice', 'chrt', 'taskset', 'numactl']);
const ASSIGNMENT = /^([A-Za-z_]\w*)=/;
/** Commands of the shell without an effect on the settings of etcd. `set -a` has one. */
const HARMLESS = /^(?:ulimit .*|umask .*|set(?: -[eux]+| -[eux]*o pipefail)+)$/;
/** systemd or the shell sets them. Other unset variables are empty. */
const IMPLICIT = /^(?:HOME|USER|LOGNAME|SHELL|PATH|PWD|E?UID|PPID|RANDOM|INVOCATION_ID|\w+_DIRECTORY)$/;

/** Reports whether a program is a shell whose `-c` the agent can read. */
function isShell(program: string): boolean {
  return SHELLS.has(basename(program));
}

/**
 * Returns the launch of the program behind `sh -c`, `env`, `nice` and the like. Runs nothing. If the
 * command has a part whose effect is unknown, returns the launch unchanged, with `notUnderstood`.
 */
export function unwrapLaunch(launch: EtcdLaunch, host: HostAnswers): EtcdLaunch {
  try {
    return unwrap(launch, host);
  } catch (error) {
    if (!(error instanceof NotUnderstood)) throw error;
    return { ...launch, notUnderstood: error.message };
  }
}

function unwrap(launch: EtcdLaunch, host: HostAnswers): EtcdLaunch {
  const name = basename(launch.argv[0] ?? '');
  if (name === 'env') return unwrap(behindEnv(launch), host);
  if (isShell(name)) return unwrap(behindShell(launch, host), host);
  if (!SCHEDULERS.has(name)) return launch;
  const start = launch.argv.findIndex((word, index) => index > 0 && isKnownProgram(basename(word)));
  if (start < 0) throw new NotUnderstood(`the program that \`${name}\` runs`);
  return unwrap({ ...launch, argv: launch.argv.slice(start) }, host);
}

function isKnownProgram(name: string): boolean {
  return name === 'etcd' || name === 'env' || isShell(name) || SCHEDULERS.has(name);
}

function behindEnv(launch: EtcdLaunch): EtcdLaunch {
  const environment = { ...launch.environment };
  for (const [index, word] of launch.argv.entries()) {
    if (index === 0 || word === '--') continue;
    if (word.startsWith('-')) throw new NotUnderstood(`\`env ${word}\``);
    const name = ASSIGNMENT.exec(word)?.[1];
    if (name === undefined) return { ...launch, environment, argv: launch.argv.slice(index) };
    environment[name] = word.slice(name.length + 1);
  }
  throw new NotUnderstood('`env` without a program');
}

/** Returns where the script of `sh -c` is in a command, or `undefined` if the shell has other options. */
export function scriptIndexOf([program = '', ...words]: readonly string[]): number | undefined {
  if (!isShell(program)) return undefined;
  const last = words.findIndex((word) => !/^(?:-[eux]+o?|-o|pipefail)$/.test(word));
  return /^-[eux]*c[eux]*$/.test(words[last] ?? '') ? last + 2 : undefined;
}

/** The state of a shell between two commands. */
interface Shell {
  readonly host: HostAnswers;
  readonly variables: Map<string, string | NotUnderstood>;
  readonly exported: Set<string>;
  directory: string | undefined;
}

function behindShell(launch: EtcdLaunch, host: HostAnswers): EtcdLaunch {
  const index = scriptIndexOf(launch.argv);
  if (index === undefined) throw new NotUnderstood(`\`${launch.argv.slice(0, 2).join(' ')}\``);
  const commands = parseScript(launch.argv[index] ?? '');
  const shell = startShell(launch, host);
  for (const command of commands.slice(0, -1)) prepare(command, shell);
  const { assignments, rest } = splitAssignments(commands.at(-1) ?? []);
  // The shell expands the arguments before it assigns the variables of the same command.
  const words = rest.flatMap((word) => fieldsOf(word, shell));
  for (const word of assignments) shell.exported.add(assign(word, shell));
  const argv = words[0] === 'exec' ? words.slice(1) : words;
  if (argv[0]?.startsWith('-') !== false) throw new NotUnderstood('a command without a program');
  return { ...launch, argv, environment: environmentOf(shell), workingDirectory: shell.directory };
}

function startShell(
  { argv: [program = ''], environment, workingDirectory }: EtcdLaunch,
  host: HostAnswers,
): Shell {
  const own = basename(program) === 'bash' ? { HOSTNAME: host.hostName } : {};
  return {
    host,
    variables: new Map(Object.entries({ ...own, ...environment })),
    exported: new Set(Object.keys(environment)),
    directory: workingDirectory,
  };
}

/** Applies a command that runs before etcd. */
function prepare(command: readonly ShellWord[], shell: Shell): void {
  const { assignments, rest } = splitAssignments(command);
  const [first, ...others] = rest;
  if (first === undefined) {
    for (const word of assignments) assign(word, shell);
    return;
  }
  const program = textOf(first, shell);
  if (program === 'export') {
    for (const word of others)
      shell.exported.add(assignedName(word) === undefined ? nameIn(word, shell) : assign(word, shell));
    return;
  }
  const words = others.flatMap((word) => fieldsOf(word, shell));
  const [target = ''] = words;
  if (program === 'cd' && target.startsWith('/')) shell.directory = resolve(target);
  else if (!HARMLESS.test([program, ...words].join(' ')))
    throw new NotUnderstood(`\`${[program, ...words].join(' ')}\``);
}

/** `export $(cat FILE)` sets variables that the agent does not know. */
function nameIn(word: ShellWord, shell: Shell): string {
  const name = textOf(word, shell);
  if (/^\w+$/.test(name)) return name;
  throw new NotUnderstood(`\`export ${name}\``);
}

function splitAssignments(command: readonly ShellWord[]): { assignments: ShellWord[]; rest: ShellWord[] } {
  const first = command.findIndex((word) => assignedName(word) === undefined);
  const count = first < 0 ? command.length : first;
  return { assignments: command.slice(0, count), rest: command.slice(count) };
}

function assignedName([first]: ShellWord): string | undefined {
  return first?.kind === 'text' && !first.isQuoted ? ASSIGNMENT.exec(first.text)?.[1] : undefined;
}

/** An unknown value is a problem only if etcd gets it as a setting. Returns the name. */
function assign(word: ShellWord, shell: Shell): string {
  const name = assignedName(word) ?? '';
  try {
    shell.variables.set(name, textOf(word, shell).slice(name.length + 1));
  } catch (error) {
    if (!(error instanceof NotUnderstood)) throw error;
    shell.variables.set(name, error);
  }
  return name;
}

function environmentOf({ variables, exported }: Shell): Record<string, string> {
  const environment: Record<string, string> = {};
  for (const name of exported) {
    const value = variables.get(name);
    if (typeof value === 'string') environment[name] = value;
    else if (value !== undefined && /^(?:ETCD_|PATH$)/.test(name)) throw value;
  }
  return environment;
}

/** Expands a word. The result of an expansion without quotes is split at spaces. */
function fieldsOf(word: ShellWord, shell: Shell): string[] {
  // No argument can contain a NUL, so it can mark where a field ends.
  const marked = word.map((part) =>
    part.isQuoted || part.kind === 'text'
      ? valueOf(part, shell)
      : valueOf(part, shell).replaceAll(/\s+/g, '\0'),
  );
  const fields = marked
    .join('')
    .split('\0')
    .filter((field) => field !== '');
  return fields.length === 0 && word.some(({ isQuoted }) => isQuoted) ? [''] : fields;
}

function textOf(word: ShellWord, shell: Shell): string {
  return word.map((part) => valueOf(part, shell)).join('');
}

function valueOf(part: WordPart, { variables, host }: Shell): string {
  if (part.kind === 'text') return part.text;
  if (part.kind === 'output') return outputOf(part.command, host);
  const value = variables.get(part.name);
  if (value instanceof NotUnderstood) throw value;
  if (value === undefined && (IMPLICIT.test(part.name) || part.name === 'HOSTNAME'))
    throw new NotUnderstood(`\`$${part.name}\``);
  return value === undefined || value === '' ? part.fallback : value;
}

function outputOf(command: string, { hostName, processors }: HostAnswers): string {
  switch (command.replace(/^(?:\/usr)?\/bin\//, '')) {
    case 'nproc':
      return String(processors);
    case 'hostname':
    case 'uname -n':
      return hostName;
    case 'hostname -s':
      return hostName.split('.')[0] ?? '';
    default:
      throw new NotUnderstood(`\`$(${command})\``);
  }
}
