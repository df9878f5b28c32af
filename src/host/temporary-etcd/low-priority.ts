import { basename } from 'node:path';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { runCommand } from '../../base/processes/run-command.ts';
import { programsIn } from '../discovery/programs/programs-in.ts';

/**
 * Programs with their arguments. Each replaces itself with the command that follows, so the process
 * ID stays the same.
 */
const LAUNCHERS: Readonly<Record<string, readonly string[]>> = {
  // If memory runs out, the kernel kills this process before the running member.
  choom: ['-n', '1000', '--'],
  ionice: ['-c', '2', '-n', '7'],
  nice: ['-n', '19'],
};

const ENV = '/usr/bin/env';
const TRIAL_TIMEOUT_MS = 10_000;

/**
 * Returns a prefix for command lines that lowers the priority of the command below the running
 * member. The command gets no environment variables except PATH, because etcd reads ETCD_…
 * variables as flags. Leaves out launchers that are missing or not permitted, as in some
 * containers.
 */
export async function lowPriority(searchPath: string, signal: AbortSignal): Promise<string[]> {
  const clean = [ENV, '-i', `PATH=${searchPath}`];
  const found = await programsIn(searchPath, Object.keys(LAUNCHERS));
  const launchers = await Promise.all(
    Object.entries(LAUNCHERS).map(async ([name, args]) => {
      const path = found.find((program) => basename(program) === name);
      return path !== undefined && (await works([...clean, path, ...args, ENV], signal))
        ? [path, ...args]
        : [];
    }),
  );
  // Without stack traces, the reason of a panic stays in the last lines of the log.
  return [...clean, 'GOTRACEBACK=none', ...launchers.flat()];
}

async function works([program = '', ...args]: readonly string[], signal: AbortSignal): Promise<boolean> {
  try {
    return (await runCommand(program, args, { signal, timeoutMs: TRIAL_TIMEOUT_MS })).exitStatus === 0;
  } catch (error) {
    if (asAgentError(error).code === 'CANCELLED') throw error;
    return false;
  }
}
