import { readFile } from 'node:fs/promises';
import { parseProcessStat } from './process-identity.ts';

/** The work that a process has done since its start. */
export interface ProcessWork {
  readonly pid: number;
  readonly cpuMs: number;
  /** How often the process waited for the disk to read a mapped file, such as the database of etcd. */
  readonly majorFaults: number;
}

/** Returns `undefined` if the process does not exist. */
export async function workOf(pid: number): Promise<ProcessWork | undefined> {
  try {
    const { cpuMs, majorFaults } = parseProcessStat(await readFile(`/proc/${pid}/stat`, 'utf8'));
    return { pid, cpuMs, majorFaults };
  } catch {
    return undefined;
  }
}
