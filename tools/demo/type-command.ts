import { execa } from 'execa';
import { etcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { LIFEBOAT, type LabHost } from '../../test/support/lab-cluster.ts';
import type { Output } from './output.ts';

export interface Result {
  readonly exitCode: number;
  /** Standard output and standard error, in the order in which they were written. */
  readonly text: string;
}

/**
 * Runs a command line such as `lifeboat status --all` on a host, and prints it with its output. Without
 * `--verbose`, prints only the last line of the output.
 */
export async function typeCommand(host: LabHost, commandLine: string, output: Output): Promise<Result> {
  const [program, ...args] = commandLine.split(' ');
  const [file, ...words] =
    program === 'lifeboat' ? [process.execPath, LIFEBOAT, ...args] : [etcdBinary('etcdctl'), ...args];
  const env = { LIFEBOAT_SOCKET: host.socket, ETCDCTL_ENDPOINTS: host.clientUrl };
  output.command(commandLine);
  const { exitCode = -1, all } = await execa(file, words, { env, all: true, reject: false, stdin: 'ignore' });
  output.line(output.isVerbose ? all : (all.split('\n').at(-1) ?? ''));
  return { exitCode, text: all };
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
