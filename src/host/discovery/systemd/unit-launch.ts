import { scriptIndexOf } from '../launch/unwrap-launch.ts';

/** How a unit starts, from `systemctl show`. */
export interface UnitLaunch {
  readonly loadState: string;
  /** 0 without a process. */
  readonly mainPid: number;
  /** The arguments of `ExecStart=`, with unexpanded variables. */
  readonly argv: readonly string[];
  /** The words of `ExecStop=` and `ExecStopPost=`, among others. */
  readonly stopWords: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly environmentFiles: readonly { readonly path: string; readonly optional: boolean }[];
  readonly workingDirectory: string;
  readonly user: string;
  readonly group: string;
  /** `enabled`, `disabled`, `static`, … See systemctl(1), "is-enabled". */
  readonly fileState: string;
  /** The units that start this one, for example `multi-user.target`. */
  readonly startedBy: readonly string[];
}

/** The properties that `parseUnitLaunch` reads. */
export const LAUNCH_PROPERTIES = [
  'LoadState',
  'MainPID',
  'ExecStart',
  'ExecStop',
  'ExecStopPost',
  'Environment',
  'EnvironmentFiles',
  'WorkingDirectory',
  'User',
  'Group',
  'UnitFileState',
  'WantedBy',
  'RequiredBy',
  'BoundBy',
  'UpheldBy',
  'TriggeredBy',
] as const;

const STARTED_BY = new Set<string>(['WantedBy', 'RequiredBy', 'BoundBy', 'UpheldBy', 'TriggeredBy']);

/**
 * Parses the output of `systemctl show`. systemd has expanded its specifiers (`%H`) there. It
 * prints the arguments of a command without quotes, so an argument that contains a space becomes
 * two. Only the script of `sh -c` stays whole: all that follows `-c` counts as the script.
 */
export function parseUnitLaunch(output: string): UnitLaunch {
  const lines = output.split('\n').map((line) => {
    const equals = line.indexOf('=');
    return { name: line.slice(0, equals), value: line.slice(equals + 1) };
  });
  const valueOf = (wanted: string): string => lines.find(({ name }) => name === wanted)?.value ?? '';
  const command = /argv\[\]=(.*?) ; ignore_errors=/.exec(valueOf('ExecStart'))?.[1] ?? '';
  return {
    loadState: valueOf('LoadState'),
    mainPid: Number(valueOf('MainPID')) || 0,
    argv: argumentsOf(command),
    stopWords: lines.flatMap(({ name, value }) => (name.startsWith('ExecStop') ? value.split(' ') : [])),
    environment: assignments(shellWords(valueOf('Environment'))),
    environmentFiles: lines
      .filter(({ name, value }) => /^EnvironmentFiles?$/.test(name) && value !== '')
      .map(({ value }) => environmentFile(value)),
    workingDirectory: valueOf('WorkingDirectory').replace(/^!/, ''),
    user: valueOf('User'),
    group: valueOf('Group'),
    fileState: valueOf('UnitFileState'),
    startedBy: lines.filter(({ name }) => STARTED_BY.has(name)).flatMap(({ value }) => words(value)),
  };
}

function argumentsOf(command: string): string[] {
  const found = [...command.matchAll(/\S+/g)];
  const argv = found.map(([word]) => word);
  for (const shell of argv.keys()) {
    const index = scriptIndexOf(argv.slice(shell));
    const script = index === undefined ? undefined : found[shell + index];
    if (script !== undefined) return [...argv.slice(0, found.indexOf(script)), command.slice(script.index)];
  }
  return argv;
}

/** `/etc/default/etcd (ignore_errors=yes)` */
function environmentFile(value: string): { path: string; optional: boolean } {
  const [, path = value, ignored = 'no'] = /^(.*) \(ignore_errors=(yes|no)\)$/.exec(value) ?? [];
  return { path, optional: ignored === 'yes' };
}

/**
 * Expands variables in the arguments of a command as systemd does (systemd.service(5), "Command
 * lines"). `${NAME}` may be part of an argument. An argument `$NAME` is split at spaces, and
 * disappears when the value is empty. `$$` is one `$`.
 */
export function expandVariables(
  argv: readonly string[],
  variables: Readonly<Record<string, string>>,
): string[] {
  return argv.flatMap((word) => {
    const whole = /^\$([A-Za-z_][A-Za-z0-9_]*)$/.exec(word)?.[1];
    if (whole !== undefined) return shellWords(variables[whole] ?? '');
    return [
      word.replaceAll(/\$\$|\$\{([A-Za-z_][A-Za-z0-9_]*)\}/g, (_all, name?: string) =>
        name === undefined ? '$' : (variables[name] ?? ''),
      ),
    ];
  });
}

/** Parses an `EnvironmentFile=` with comments, quotes and continued lines (systemd.exec(5)). */
export function parseEnvironmentFile(text: string): Record<string, string> {
  const lines = text
    .replaceAll(/\\\n/g, '')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => !/^[#;]/.test(line));
  const pairs = lines.flatMap((line) => {
    const match = /^([A-Za-z_][A-Za-z0-9_]*)\s*=\s*(.*)$/.exec(line);
    return match === null ? [] : [[match[1] ?? '', unquote(match[2] ?? '')] as const];
  });
  return Object.fromEntries(pairs);
}

/**
 * Removes quotes. Adjacent quoted and unquoted parts form one value, and spaces outside of quotes
 * remain.
 */
function unquote(value: string): string {
  return value.replaceAll(/"((?:[^"\\]|\\.)*)"|'([^']*)'|\\(.)/gs, (_all, double, single, escaped) => {
    if (typeof double === 'string') return double.replaceAll(/\\(["\\$`])/g, '$1');
    return String(single ?? escaped ?? '');
  });
}

function assignments(list: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    list.flatMap((word) => {
      const equals = word.indexOf('=');
      return equals < 1 ? [] : [[word.slice(0, equals), word.slice(equals + 1)]];
    }),
  );
}

function words(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== '');
}

/**
 * Splits a text at spaces outside of quotes. systemctl prints a value with control characters as
 * `$'…'`.
 */
function shellWords(text: string): string[] {
  const found = text.match(/(?:\$?'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|\\.|[^\s"'\\])+/g) ?? [];
  return found.map((word) => unquote(word.replaceAll(/\$'/g, "'")));
}
