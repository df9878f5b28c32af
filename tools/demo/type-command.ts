import { execa } from 'execa';
import { stripVTControlCharacters } from 'node:util';
import { etcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { LIFEBOAT, type LabHost } from '../../test/support/lab-cluster.ts';
import type { Output } from './output.ts';

const COLUMNS = 80;

export interface Result {
  readonly exitCode: number;
  /** Standard output and standard error, in the order in which they were written. */
  readonly text: string;
}

/**
 * Runs a command line such as `lifeboat status --all` on a host, and prints it with its output. Without
 * `--verbose`, prints only one line of the output.
 *
 * @param choose - Returns that line, if any. Default: the last one.
 */
export async function typeCommand(
  host: LabHost,
  commandLine: string,
  output: Output,
  choose = (lines: readonly string[]): string | undefined => lines.at(-1),
): Promise<Result> {
  const [program, ...args] = commandLine.split(' ');
  const [file, ...words] =
    program === 'lifeboat' ? [process.execPath, LIFEBOAT, ...args] : [etcdBinary('etcdctl'), ...args];
  const env = {
    LIFEBOAT_SOCKET: host.socket,
    LIFEBOAT_CONFIG: host.configFile,
    ETCDCTL_ENDPOINTS: host.clientUrl,
  };
  output.command(commandLine);
  const { exitCode = -1, all } = await execa(file, words, { env, all: true, reject: false, stdin: 'ignore' });
  // With FORCE_COLOR, as for the recording, a large deletion is red.
  const text = stripVTControlCharacters(all);
  const line = choose(text.split('\n'));
  if (output.isVerbose) output.line(all);
  else if (line !== undefined) output.line(line.length > COLUMNS ? `${line.slice(0, COLUMNS - 1)}…` : line);
  return { exitCode, text };
}

/** With `--verbose`, runs and prints commands that only show details. */
export async function showDetails(
  host: LabHost,
  commandLines: readonly string[],
  output: Output,
): Promise<void> {
  if (!output.isVerbose) return;
  for (const commandLine of commandLines) await typeCommand(host, commandLine, output);
}
