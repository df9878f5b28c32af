import { readFile, readdir } from 'node:fs/promises';
import { systemCodeOf } from '../../base/errors/agent-error.ts';

/** Identifies one process permanently. The kernel reuses a process ID after the process exits. */
export interface ProcessIdentity {
  readonly pid: number;
  /** The start time from /proc/PID/stat, in clock ticks since boot. */
  readonly startTicks: number;
  readonly bootId: string;
}

interface ProcessStat {
  /**
   * A letter from proc(5). `Z` is a zombie: the process exited, and its parent has not read the
   * exit status.
   */
  readonly state: string;
  readonly parent: number;
  readonly session: number;
  readonly startTicks: number;
  /** The time on all cores, in the program and in the kernel. */
  readonly cpuMs: number;
  readonly majorFaults: number;
}

/** USER_HZ, which is 100 on every platform that Node.js supports. */
const TICKS_PER_SECOND = 100;

/** Parses /proc/PID/stat. The program name in it may contain spaces and parentheses. */
export function parseProcessStat(text: string): ProcessStat {
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    state: fields[0] ?? '',
    parent: Number(fields[1]),
    session: Number(fields[3]),
    startTicks: Number(fields[19]),
    cpuMs: ((Number(fields[11]) + Number(fields[12])) * 1000) / TICKS_PER_SECOND,
    majorFaults: Number(fields[9]),
  };
}

/** Returns `undefined` when the process does not exist or is a zombie. */
export async function identifyProcess(pid: number): Promise<ProcessIdentity | undefined> {
  const stat = await statOf(pid);
  if (stat === undefined) return undefined;
  return { pid, startTicks: stat.startTicks, bootId: await currentBootId() };
}

export async function isAlive(identity: ProcessIdentity): Promise<boolean> {
  const now = await identifyProcess(identity.pid);
  return now?.startTicks === identity.startTicks && now.bootId === identity.bootId;
}

/**
 * Returns the session ID of a running process. For a detached process, it equals the process ID.
 */
export async function sessionOf(pid: number): Promise<number | undefined> {
  return (await statOf(pid))?.session;
}

export async function parentOf(pid: number): Promise<number | undefined> {
  return (await statOf(pid))?.parent;
}

/** Returns the user with whose rights a process acts. `undefined` if it exited or is hidden. */
export async function effectiveUserOf(pid: number): Promise<number | undefined> {
  try {
    return effectiveIdIn(await readFile(`/proc/${pid}/status`, 'utf8'), 'Uid');
  } catch {
    return undefined;
  }
}

/** Parses the text of /proc/PID/status. The effective ID is the second of four. */
export function effectiveIdIn(status: string, name: 'Uid' | 'Gid'): number {
  return Number(new RegExp(`^${name}:\\s+\\d+\\s+(\\d+)`, 'm').exec(status)?.[1] ?? NaN);
}

/** Returns the start time in ISO 8601, derived from the boot time. */
export async function startTimeOf(identity: ProcessIdentity): Promise<string> {
  const bootSeconds = Number(/^btime (\d+)$/m.exec(await readFile('/proc/stat', 'utf8'))?.[1]);
  return new Date((bootSeconds + identity.startTicks / TICKS_PER_SECOND) * 1000).toISOString();
}

async function statOf(pid: number): Promise<ProcessStat | undefined> {
  try {
    const stat = parseProcessStat(await readFile(`/proc/${pid}/stat`, 'utf8'));
    return stat.state === 'Z' || stat.state === 'X' ? undefined : stat;
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}

let bootId: string | undefined;

async function currentBootId(): Promise<string> {
  bootId ??= (await readFile('/proc/sys/kernel/random/boot_id', 'utf8')).trim();
  return bootId;
}

/** Returns the IDs of all processes in /proc, including this one. */
export async function processIds(): Promise<number[]> {
  return (await readdir('/proc')).map(Number).filter(Number.isInteger);
}

/**
 * Sends a signal to a process, or to a process group for a negative target. Throws the system's
 * error.
 *
 * @returns False when the target does not exist.
 */
export function sendSignal(target: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(target, name);
  } catch (error) {
    if (systemCodeOf(error) === 'ESRCH') return false;
    throw error;
  }
}
