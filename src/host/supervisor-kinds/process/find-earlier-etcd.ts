import { basename } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { commandLineOf, describeUsers, processesUsing, type FileUser } from '../../procfs/open-files.ts';
import { identifyProcess, isAlive, sessionOf } from '../../procfs/process-identity.ts';
import type { RecordedProcess } from './process-record.ts';

interface Traces {
  /** The process that the last agent recorded. */
  readonly recorded: RecordedProcess | undefined;
  readonly command: readonly string[];
  readonly directories: readonly string[];
  readonly logFile: string;
}

/**
 * Finds the etcd that an earlier agent started and that still runs. If that agent crashed before it
 * recorded the process, the process is found by its command line and by its open files: the log
 * file or the data directory.
 *
 * @throws {AgentError} `ETCD_STILL_RUNNING` when a process that no agent started writes to the data
 *   directory.
 */
export async function findEarlierEtcd(traces: Traces): Promise<RecordedProcess | undefined> {
  if (traces.recorded !== undefined && (await isAlive(traces.recorded))) return traces.recorded;
  const inData = await processesUsing(traces.directories);
  const ours: FileUser[] = [];
  // A new etcd has its log file open at once, and the data directory only later.
  for (const user of [...inData, ...(await processesUsing([traces.logFile]))]) {
    if (ours.some(({ pid }) => pid === user.pid)) continue;
    if (await runsCommand(user.pid, traces.command)) ours.push(user);
  }
  const [own] = ours;
  const writers = inData.filter(({ writing }) => writing);
  const foreign = await outsideSession(writers, own?.pid);
  if (foreign.length > 0) {
    throw new AgentError(
      'ETCD_STILL_RUNNING',
      `another process uses the data directory, and no agent started it: ${describeUsers(foreign)}`,
      { details: { pids: foreign.map(({ pid }) => String(pid)) } },
    );
  }
  return own === undefined ? undefined : await identifyProcess(own.pid);
}

/**
 * Reports whether a process runs `command`. For a script, the kernel shows the interpreter first,
 * and the full path of the script.
 */
async function runsCommand(pid: number, command: readonly string[]): Promise<boolean> {
  const shown = (await commandLineOf(pid)).slice(-command.length);
  const [program = '', ...args] = command;
  const sameArgs = args.every((argument, index) => argument === shown[index + 1]);
  return sameArgs && shown.length === command.length && basename(shown[0] ?? '') === basename(program);
}

/**
 * Returns the processes outside the session of `leader`. A wrapper script may run etcd as a child
 * in its own session.
 */
async function outsideSession(users: readonly FileUser[], leader: number | undefined): Promise<FileUser[]> {
  const outside: FileUser[] = [];
  for (const user of users) {
    if (leader === undefined || (await sessionOf(user.pid)) !== leader) outside.push(user);
  }
  return outside;
}
