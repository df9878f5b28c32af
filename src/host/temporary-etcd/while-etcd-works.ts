import { readdir, readFile } from 'node:fs/promises';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { formatDuration } from '../../base/text/units.ts';
import type { Clock } from '../../base/time/clock.ts';
import { wasBusy, type Activity } from './activity.ts';
import type { TemporaryEtcd } from './boot-etcd.ts';
import { EtcdEnded } from './etcd-ended.ts';

interface Watch {
  readonly etcd: TemporaryEtcd;
  /** The work fails after this time without CPU or disk activity of etcd. */
  readonly stallMs: number;
  /** The configuration key that sets `stallMs`. */
  readonly stallKey: string;
  readonly clock: Clock;
}

const CHECK_INTERVAL_MS = 1000;

/**
 * Runs `work` while etcd is active. There is no fixed time limit, because opening a large database
 * can take long.
 *
 * @throws {EtcdEnded} If etcd ends before `work`.
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if etcd is idle for `stallMs`, and the errors of
 *   `work`.
 */
export async function whileEtcdWorks<T>(
  watch: Watch,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const { etcd } = watch;
  const over = new AbortController();
  const either = AbortSignal.any([signal, over.signal]);
  const ended = etcd.ended.then(async (how): Promise<never> => {
    throw new EtcdEnded(how, await etcd.errorLines());
  });
  const idled = untilIdle(watch, either);
  const working = work(either);
  // Prevents unhandled rejections. The remaining promises are cancelled below.
  for (const one of [ended, idled, working]) one.catch(() => undefined);
  try {
    return await Promise.race([ended, idled, working]);
  } finally {
    over.abort(new AgentError('CANCELLED', 'the work of the temporary etcd has ended'));
    await Promise.allSettled([idled, working]);
  }
}

async function untilIdle({ etcd, stallMs, stallKey, clock }: Watch, signal: AbortSignal): Promise<never> {
  const pauseMs = Math.max(1, Math.min(CHECK_INTERVAL_MS, stallMs / 4));
  let last = await readActivity(etcd.pid);
  for (let idleMs = 0; idleMs < stallMs;) {
    await clock.sleep(pauseMs, signal);
    const now = await readActivity(etcd.pid);
    idleMs = wasBusy(last, now, pauseMs) ? 0 : idleMs + pauseMs;
    last = now;
  }
  throw new AgentError(
    'TEST_RESTORE_UNAVAILABLE',
    `the temporary etcd did not respond and was idle for ${formatDuration(stallMs)}. If the host is only slow, raise \`${stallKey}\`. Its log: ${await etcd.errorLines()}`,
  );
}

const NS_PER_MS = 1e6;

/**
 * Reads the resource use of a process. Values that the kernel does not provide, or that disappear
 * with the process, are 0.
 */
async function readActivity(pid: number): Promise<Activity> {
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
