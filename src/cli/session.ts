import type { Command } from 'commander';
import type { AgentError } from '../base/errors/agent-error.ts';
import { shellCommand } from '../base/text/shell-word.ts';
import type { ThreadProgram } from '../base/threads/run-in-thread.ts';
import type { Clock } from '../base/time/clock.ts';
import { jsonWithFormerFields } from '../formats/earlier-releases/former-fields.ts';
import { FORMER_FIELDS } from '../formats/earlier-releases/former-names.ts';
import type { ControlMethod, ControlParams, ControlResult } from '../formats/methods/control.ts';
import type { GivenFile } from '../formats/snapshot/sent-file.ts';
import type { ConfigChecks } from '../host/config/load/load-config.ts';
import type { Config } from '../host/config/sections/config-schema.ts';
import { callAgent } from './control-client.ts';
import { readConfig } from './read-config.ts';
import { paintFor, plain, type Paint } from './terminal/colour.ts';
import { inPlainWords, printableLines } from './terminal/printable.ts';
import { openProgressDisplay, type ProgressDisplay } from './terminal/progress.ts';
import { messageLines } from './terminal/table.ts';
import { isInteractive, type Terminal } from './terminal/terminal.ts';
import { warningPrinter } from './terminal/warning.ts';

/** What the command line needs from the process. */
export interface Surroundings {
  readonly terminal: Terminal;
  /** Opens the controlling terminal, for a question while standard input has a file. */
  readonly openKeyboard?: () => Terminal['stdin'] | undefined;
  readonly clock: Clock;
  readonly release: string;
  readonly workingDirectory: string;
  /** The running program file. The other files of the package are beside it. */
  readonly programFile: string;
  readonly threadProgram: ThreadProgram;
  /** See `RemoteCalls`. */
  readonly remoteProgram: ThreadProgram;
  /** 0 is root. */
  readonly userId: number;
  /** The operator as `user@host`, for the audit log. */
  readonly requestedBy: string;
  /** From LIFEBOAT_SOCKET and LIFEBOAT_CONFIG. */
  readonly controlSocket?: string;
  readonly configFile?: string;
  /** Emits the signals of the process. */
  readonly signals: Pick<NodeJS.EventEmitter, 'on' | 'off'>;
  /** Aborted when stdout cannot be written any more. */
  readonly stdoutGone: AbortSignal;
  /** Ends the process at once. */
  readonly endNow: (exitStatus: number) => void;
}

export interface GlobalOptions {
  readonly verbose?: boolean;
  readonly socket?: string;
  readonly config?: string;
  readonly output: 'text' | 'json';
}

const DEFAULT_SOCKET = '/run/etcd-lifeboat/control.sock';
const DEFAULT_CONFIG = '/etc/etcd-lifeboat/config.yaml';

interface CallOptions {
  readonly signal?: AbortSignal;
  /** Receives the content of a file. The next part waits for it. */
  readonly onData?: (chunk: Buffer) => Promise<void>;
  /** See `sendPath`. */
  readonly given?: GivenFile | undefined;
}

/** The options of a running command, and its access to the agent and the terminal. */
export class Session {
  readonly surroundings: Surroundings;
  readonly #options: GlobalOptions;
  readonly #firstWord: string;
  readonly #warn: (text: string) => void;

  /** @param firstWord - The first word of the command. It selects the former fields of its JSON output. */
  constructor(options: GlobalOptions, surroundings: Surroundings, firstWord = '') {
    this.surroundings = surroundings;
    this.#options = options;
    this.#firstWord = firstWord;
    this.#warn = warningPrinter(surroundings.terminal);
  }

  get isJson(): boolean {
    return this.#options.output === 'json';
  }

  get isVerbose(): boolean {
    return this.#options.verbose === true;
  }

  /** Reports whether the command can prompt the operator. */
  get canAsk(): boolean {
    return !this.isJson && isInteractive(this.surroundings.terminal);
  }

  /** Returns a session whose questions read the terminal instead of standard input, if there is one. */
  withKeyboard(): Session {
    const { terminal, openKeyboard } = this.surroundings;
    const stdin = openKeyboard?.();
    if (stdin === undefined) return this;
    const { stdout, stderr } = terminal;
    const surroundings = { ...this.surroundings, terminal: { stdin, stdout, stderr } };
    return new Session(this.#options, surroundings, this.#firstWord);
  }

  /**
   * Names this host in a question, because an operator can have terminals on several hosts. Returns the name of its
   * agent, as in all other output. Without an agent, returns the host name.
   */
  async thisHost(): Promise<string> {
    const { requestedBy } = this.surroundings;
    const hostName = requestedBy.slice(requestedBy.lastIndexOf('@') + 1);
    const name = await this.call('agent.name', {}).then(
      ({ agent }) => agent,
      () => hostName,
    );
    return `${name} (this host)`;
  }

  get configFile(): string {
    return this.#options.config ?? this.surroundings.configFile ?? DEFAULT_CONFIG;
  }

  /** Reads `configFile`, and prints its warnings. Throws the errors of `loadConfig`. */
  async readConfig(checks: ConfigChecks = {}): Promise<Config> {
    return await readConfig(this.configFile, { toleratesMixture: true, ...checks, onWarning: this.#warn });
  }

  /** The start of a command line for the same agent, for the next commands that are shown. */
  get commandPrefix(): string {
    const { socket, config } = this.#options;
    const given = Object.entries({ '--socket': socket, '--config': config });
    return shellCommand([
      'lifeboat',
      ...given.flatMap(([name, path]) => (path === undefined ? [] : [name, path])),
    ]);
  }

  /** Formats text for stdout. */
  get paint(): Paint {
    return paintFor(this.surroundings.terminal.stdout, this.commandPrefix);
  }

  /** Returns the socket from `--socket`, the `--config` file, LIFEBOAT_SOCKET, or the default, in this order. */
  async socketPath(): Promise<string> {
    const { socket, config } = this.#options;
    if (socket !== undefined) return socket;
    if (config !== undefined) return (await this.readConfig()).agent.controlSocket;
    return this.surroundings.controlSocket ?? DEFAULT_SOCKET;
  }

  /** Calls the agent and shows its progress. Throws what `callAgent` throws. */
  async call<M extends ControlMethod>(
    method: M,
    params: ControlParams<M>,
    { signal, onData, given }: CallOptions = {},
  ): Promise<ControlResult<M>> {
    const socketPath = await this.socketPath();
    const display = this.openProgress();
    try {
      return await callAgent({
        socketPath,
        method,
        params,
        given,
        signal: AbortSignal.any([this.surroundings.stdoutGone, ...(signal === undefined ? [] : [signal])]),
        ...(onData === undefined ? {} : { onData }),
        onProgress: (progress) => display?.show(progress),
      });
    } finally {
      display?.clear();
    }
  }

  /** Returns a progress display on stderr. `undefined` for JSON output without a terminal. */
  openProgress(): ProgressDisplay | undefined {
    const { terminal, clock } = this.surroundings;
    const isSilent = this.isJson && terminal.stderr.isTTY !== true;
    return isSilent ? undefined : openProgressDisplay(terminal.stderr, clock);
  }

  /** Prints a result as a JSON document, or as the lines that `text` returns. */
  print<T>(result: T, text: (result: T, paint: Paint) => readonly string[]): void {
    if (this.isJson) this.printJson(result);
    else this.printText(text(result, this.paint));
  }

  printJson(value: unknown): void {
    const json = jsonWithFormerFields(value, FORMER_FIELDS[this.#firstWord]);
    this.surroundings.terminal.stdout.write(printableLines([json]));
  }

  /** Prints one line for each entry, which only a terminal gets wrapped. Control characters in it become escapes. */
  printText(lines: readonly string[]): void {
    const { stdout } = this.surroundings.terminal;
    stdout.write(printableLines(this.shown(lines), stdout));
  }

  /** Returns lines as people get them: with the raw text of libraries only for `--verbose`. */
  shown(lines: readonly string[]): readonly string[] {
    return this.isVerbose ? lines : inPlainWords(lines);
  }

  /** Prints a note on stderr, except with JSON output. */
  note(lines: readonly string[]): void {
    const { stderr } = this.surroundings.terminal;
    if (!this.isJson) stderr.write(printableLines(this.shown(lines), stderr));
  }

  /** Prints an error of a command that succeeded otherwise. JSON output contains it in the result. */
  noteError(error: AgentError): void {
    this.note(errorText(error, this.paint));
  }
}

/** Formats an error with its hint. */
export function errorText(error: AgentError, paint = plain): string[] {
  const { proposals } = error.details;
  return [
    ...messageLines(`error ${error.code}: ${error.message}`),
    `hint: ${error.hint}`,
    // A refused plan lists alternatives.
    ...(Array.isArray(proposals) && proposals.length > 0
      ? [
          'alternatives, least destructive first:',
          ...proposals.map((one) => paint('command', `  - ${String(one)}`)),
        ]
      : []),
  ];
}

/** Runs `work` with the options of the whole command line, and keeps its exit status. */
export type RunInSession = (command: Command, work: (session: Session) => Promise<number>) => Promise<void>;
