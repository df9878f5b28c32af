import { execa, type Options } from 'execa';
import { open } from 'node:fs/promises';
import { AgentError } from '../errors/agent-error.ts';

export interface DetachedOptions {
  /** The program and its arguments. Runs without a shell. */
  readonly command: readonly string[];
  readonly cwd: string;
  /** Receives stdout and stderr. Created with mode 0600 if it does not exist. */
  readonly logFile: string;
  /** Added to the agent's environment. `undefined` removes a variable. */
  readonly env?: Readonly<Record<string, string | undefined>>;
}

export interface DetachedProcess {
  readonly pid: number;
  /** Resolves when the process ends, with a text such as `exit status 1` or `signal SIGKILL`. Does not keep this process alive. */
  readonly ended: Promise<string>;
}

/** The types of execa allow only some descriptor numbers. execa itself accepts any number. */
type FileDescriptor = 3;

/**
 * Starts a program in a new session, so that it keeps running after this process ends. The program shares no pipe with this
 * process and does not get the signals for its process group. Resolves when the program has started.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND`, or the file system's error if the log file cannot be opened.
 */
export async function spawnDetached(options: DetachedOptions): Promise<DetachedProcess> {
  const [file = '', ...args] = options.command;
  const log = await open(options.logFile, 'a', 0o600);
  try {
    const child = execa(file, args, execaOptions(options, log.fd as FileDescriptor));
    if (child.pid === undefined) {
      const { code } = await child;
      throw new AgentError('COMMAND_NOT_FOUND', `cannot run ${file} (${code ?? 'unknown reason'})`);
    }
    child.unref();
    const ended = child.then(({ exitCode, signal }) =>
      signal === undefined ? `exit status ${exitCode ?? 'unknown'}` : `signal ${signal}`,
    );
    return { pid: child.pid, ended };
  } finally {
    await log.close();
  }
}

function execaOptions(options: DetachedOptions, log: FileDescriptor): Options & { reject: false } {
  return {
    cwd: options.cwd,
    detached: true,
    cleanup: false,
    reject: false,
    buffer: false,
    stdin: 'ignore',
    stdout: log,
    stderr: log,
    ...(options.env === undefined ? {} : { env: options.env }),
  };
}
