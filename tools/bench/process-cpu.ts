import { readFile } from 'node:fs/promises';

/** One clock tick of /proc in all Linux builds (proc(5): `sysconf(_SC_CLK_TCK)` is 100). */
const TICK_MS = 10;

/** CPU time by process, in milliseconds. */
export interface CpuTimes {
  readonly etcdMs: number;
  /** 0 for etcd's own tool. */
  readonly agentMs: number;
  /** The command that the user types. */
  readonly clientMs: number;
}

export interface MeasuredProcesses {
  readonly etcdPid: number;
  readonly agentPid?: number;
}

/** Measures the CPU time of the processes, and of the commands that `work` runs and waits for. */
export async function withCpuTimes(
  { etcdPid, agentPid }: MeasuredProcesses,
  work: () => Promise<void>,
): Promise<CpuTimes> {
  const read = async (): Promise<CpuTimes> => ({
    etcdMs: (await timesOf(etcdPid)).ownMs,
    agentMs: agentPid === undefined ? 0 : (await timesOf(agentPid)).ownMs,
    clientMs: (await timesOf(process.pid)).childrenMs,
  });
  const before = await read();
  await work();
  const after = await read();
  return {
    etcdMs: after.etcdMs - before.etcdMs,
    agentMs: after.agentMs - before.agentMs,
    clientMs: after.clientMs - before.clientMs,
  };
}

export function totalMs({ etcdMs, agentMs, clientMs }: CpuTimes): number {
  return etcdMs + agentMs + clientMs;
}

/** All threads of a process, and the child processes that have ended and that it waited for. */
async function timesOf(pid: number): Promise<{ ownMs: number; childrenMs: number }> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
  // The name in parentheses can contain spaces. After it come the fields 3, 4, …
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const sum = (first: number): number => (Number(fields[first - 3]) + Number(fields[first - 2])) * TICK_MS;
  return { ownMs: sum(14), childrenMs: sum(16) };
}

export async function ownCpuMs(pid: number): Promise<number> {
  return (await timesOf(pid)).ownMs;
}
