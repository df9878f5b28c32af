import { readdir, readFile } from 'node:fs/promises';
import { systemCodeOf } from '../../base/agent-error.ts';
import type { Activity } from './activity.ts';

const NS_PER_MS = 1e6;

/**
 * Reads the resource use of a process. Values that the kernel does not provide, or that disappear
 * with the process, are 0.
 */
export async function readActivity(pid: number): Promise<Activity> {
  const io = await readOrEmpty(`/proc/${pid}/io`);
  return {
    cpuDemandMs: await cpuDemandMs(pid),
    readBytes: Number(/^read_bytes: (\d+)$/m.exec(io)?.[1] ?? 0),
    writtenBytes: Number(/^write_bytes: (\d+)$/m.exec(io)?.[1] ?? 0),
  };
}

/** Adds up the first two numbers in schedstat: nanoseconds on a CPU, and waiting for one. */
async function cpuDemandMs(pid: number): Promise<number> {
  let totalNs = 0;
  for (const thread of await threadsOf(pid)) {
    const [ran = 0, waited = 0] = (await readOrEmpty(`/proc/${pid}/task/${thread}/schedstat`))
      .split(' ')
      .map(Number);
    totalNs += ran + waited;
  }
  return totalNs / NS_PER_MS;
}

async function threadsOf(pid: number): Promise<string[]> {
  try {
    return await readdir(`/proc/${pid}/task`);
  } catch (error) {
    if (isUnavailable(error)) return [];
    throw error;
  }
}

async function readOrEmpty(path: string): Promise<string> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (isUnavailable(error)) return '';
    throw error;
  }
}

function isUnavailable(error: unknown): boolean {
  return ['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '');
}
