import { execa, ExecaError, type Options } from 'execa';
import { AgentError } from '../errors/agent-error.ts';

export interface CommandOptions {
  readonly signal: AbortSignal;
  /** After this time the command gets SIGTERM, and 5 s later SIGKILL. */
  readonly timeoutMs: number;
  /**
   * Each output starts the time limit again. The command can then print any amount, and the result
   * has only the end of it. Default: false.
   */
  readonly outputExtendsTimeout?: boolean;
  readonly cwd?: string;
  /** Added to the agent's environment. `undefined` removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Runs the program with the rights of this user. Needs root. */
  readonly as?: { readonly uid: number; readonly gid: number };
  /** Called for each line of stdout and stderr as it arrives. */
  readonly onLine?: (line: string) => void;
}

export interface CommandResult {
  readonly exitStatus: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly durationMs: number;
}

const MAX_OUTPUT_CHARS = 4 * 1024 * 1024;
const TAIL_LINES = 12;
const TAIL_CHARS = 8192;

/**
 * Runs a program without a shell and waits for its end. Does not throw for an exit status other than 0. See
 * `runCheckedCommand`.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND`, `TIMED_OUT`, `CANCELLED` if `signal` is aborted, or `COMMAND_FAILED` if the
 *   program is killed or prints more than 4 MiB.
 */
export async function runCommand(
  file: string,
  args: readonly string[],
  options: CommandOptions,
): Promise<CommandResult> {
  if (options.outputExtendsTimeout === true) return await runWhileItPrints(file, args, options);
  try {
    const result = await execa(file, args, execaOptions(options));
    return {
      exitStatus: result.exitCode ?? -1,
      stdout: textOf(result.stdout),
      stderr: textOf(result.stderr),
      durationMs: result.durationMs,
    };
  } catch (error) {
    if (error instanceof ExecaError && error.exitCode !== undefined && !error.timedOut && !error.isCanceled) {
      return {
        exitStatus: error.exitCode,
        stdout: textOf(error.stdout),
        stderr: textOf(error.stderr),
        durationMs: error.durationMs,
      };
    }
    throw explain(file, args, options, error);
  }
}

async function runWhileItPrints(
  file: string,
  args: readonly string[],
  { signal, timeoutMs, outputExtendsTimeout: _, ...options }: CommandOptions,
): Promise<CommandResult> {
  const silent = new AbortController();
  const timer = setTimeout(() => {
    silent.abort();
  }, timeoutMs);
  const ends = { stdout: '', stderr: '' };
  try {
    const limited = { ...options, signal: AbortSignal.any([signal, silent.signal]), timeoutMs: 0 };
    const running = execa(file, args, { ...execaOptions(limited), buffer: false, reject: false });
    for (const name of ['stdout', 'stderr'] as const) {
      running[name]?.on('data', (chunk: Buffer) => {
        timer.refresh();
        ends[name] = (ends[name] + chunk.toString()).slice(-TAIL_CHARS);
      });
    }
    const result = await running;
    if (silent.signal.aborted) {
      const message = `${commandLine(file, args)} printed nothing for ${timeoutMs} ms: ${lastLines(ends)}`;
      throw new AgentError('TIMED_OUT', message);
    }
    if (result instanceof ExecaError && result.exitCode === undefined)
      throw explain(file, args, { ...options, signal, timeoutMs }, result);
    return { exitStatus: result.exitCode ?? -1, ...ends, durationMs: result.durationMs };
  } finally {
    clearTimeout(timer);
  }
}

/** Like `runCommand`, but throws `COMMAND_FAILED` for an exit status other than 0. */
export async function runCheckedCommand(
  file: string,
  args: readonly string[],
  options: CommandOptions,
): Promise<CommandResult> {
  const result = await runCommand(file, args, options);
  if (result.exitStatus === 0) return result;
  throw new AgentError(
    'COMMAND_FAILED',
    `${commandLine(file, args)} ended with exit status ${result.exitStatus}: ${lastLines(result)}`,
    { details: { exitStatus: result.exitStatus } },
  );
}

/** Returns the last lines of the output, for error messages. */
export function lastLines(result: Pick<CommandResult, 'stdout' | 'stderr'>): string {
  const lines = `${result.stdout}\n${result.stderr}`.split('\n').filter((line) => line.trim() !== '');
  return lines.length === 0 ? '(no output)' : lines.slice(-TAIL_LINES).join('\n');
}

function execaOptions(options: CommandOptions): Options & { encoding: 'utf8' } {
  const { onLine } = options;
  const output = onLine === undefined ? 'pipe' : linesTo(onLine);
  return {
    encoding: 'utf8',
    cancelSignal: options.signal,
    timeout: options.timeoutMs,
    stdin: 'ignore',
    stdout: output,
    stderr: output,
    maxBuffer: MAX_OUTPUT_CHARS,
    ...(options.cwd === undefined ? {} : { cwd: options.cwd }),
    ...(options.env === undefined ? {} : { env: options.env }),
    ...options.as,
  };
}

function linesTo(onLine: (line: string) => void) {
  return function* (line: unknown): Generator {
    onLine(String(line));
    yield line;
  };
}

function explain(file: string, args: readonly string[], options: CommandOptions, error: unknown): AgentError {
  const what = commandLine(file, args);
  if (!(error instanceof ExecaError)) return new AgentError('COMMAND_FAILED', what, { cause: error });
  if (error.code === 'ENOENT' || error.code === 'EACCES') {
    return new AgentError('COMMAND_NOT_FOUND', `cannot run ${file} (${error.code})`, { cause: error });
  }
  if (error.timedOut) {
    return new AgentError('TIMED_OUT', `${what} did not finish within ${options.timeoutMs} ms`, {
      cause: error,
    });
  }
  if (error.isCanceled) return new AgentError('CANCELLED', `${what} was cancelled`, { cause: error });
  return new AgentError('COMMAND_FAILED', `${what}: ${error.shortMessage}`, { cause: error });
}

function commandLine(file: string, args: readonly string[]): string {
  return [file, ...args].join(' ');
}

function textOf(output: unknown): string {
  return typeof output === 'string' ? output : '';
}
