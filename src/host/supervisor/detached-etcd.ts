import { once } from 'node:events';
import type { Clock } from '../../base/time/clock.ts';
import { identifyProcess, isAlive, type ProcessIdentity, sendSignal } from '../procfs/process-identity.ts';

/** An etcd process that survives the agent. */
export interface DetachedEtcd {
  readonly identity: ProcessIdentity;
  readonly startedAtMs: number;
  /** The size of the log file before this start. The lines of this process begin there. */
  readonly logFromByte: number;
  /** Resolves when the process exits, with the exit status or signal as text. */
  readonly ended: Promise<string>;
}

const POLL_MS = 250;

/**
 * Waits for an adopted process to exit. Polls /proc, because the kernel reports an exit only to the
 * parent process.
 */
export async function waitUntilGone(
  identity: ProcessIdentity,
  clock: Clock,
  signal: AbortSignal,
): Promise<string> {
  // A failed read, for example without a free file descriptor, does not show that etcd has exited.
  while (await isAlive(identity).catch(() => true)) await clock.sleep(POLL_MS, signal);
  return 'exit status unknown (started by an earlier agent)';
}

/**
 * Returns how etcd exited, or `undefined` when `signal` aborts first. Leaves no listener on the
 * signal.
 */
export async function waitForExit(etcd: DetachedEtcd, signal: AbortSignal): Promise<string | undefined> {
  const decided = new AbortController();
  const aborted = once(signal, 'abort', { signal: decided.signal }).then(
    () => undefined,
    () => undefined,
  );
  try {
    return await Promise.race([etcd.ended, aborted]);
  } finally {
    decided.abort();
  }
}

/** Reports whether etcd exits within `timeoutMs`. */
export async function endsWithin(
  etcd: DetachedEtcd,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  const decided = new AbortController();
  const late = clock.sleep(timeoutMs, AbortSignal.any([signal, decided.signal])).then(() => false);
  // The `finally` below cancels this sleep when etcd exits first. That is no failure.
  late.catch(() => undefined);
  try {
    return await Promise.race([etcd.ended.then(() => true), late]);
  } finally {
    decided.abort();
  }
}

/** Sends a signal to the process group of etcd. Does nothing when etcd has exited. */
export async function signalEtcd({ identity }: DetachedEtcd, name: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  // After an exit, another process may have the same ID.
  if (!(await isAlive(identity))) return;
  if (!sendSignal(-identity.pid, name)) sendSignal(identity.pid, name);
}

/**
 * Returns the identity of a new process. If it has exited already, the identity matches no process.
 */
export async function identifyOrGone(pid: number): Promise<ProcessIdentity> {
  return (await identifyProcess(pid)) ?? { pid, startTicks: -1, bootId: '' };
}
