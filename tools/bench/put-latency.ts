import { setTimeout as sleep } from 'node:timers/promises';
import { connectEtcd } from '../../src/etcd/client/client.ts';

const PUT_EACH_MS = 5;
const VALUE = 'x'.repeat(256);
const TURN_MS = 1000;

/** Puts small values while `work` runs. Returns the 99th percentile of their latencies, in milliseconds. */
export async function slowestPutsDuring(endpoint: string, work: () => Promise<unknown>): Promise<number> {
  const latencies: number[] = [];
  await putDuring(endpoint, work, () => latencies);
  return percentile(latencies, 0.99);
}

interface PutsInTurns {
  /** The 99th percentile of the latencies while the process runs. */
  readonly runningMs: number;
  /** The same while it is suspended. */
  readonly suspendedMs: number;
  /** The duration of the work, without the time in which the process was suspended. */
  readonly workMs: number;
}

/**
 * Like `slowestPutsDuring`, and suspends the process that does the work for every other second. On a shared machine,
 * the latency changes from minute to minute by more than the work changes it. Short turns give both sides the same noise.
 */
export async function slowestPutsInTurns(
  endpoint: string,
  pid: number,
  work: () => Promise<unknown>,
): Promise<PutsInTurns> {
  const running: number[] = [];
  const suspended: number[] = [];
  let turns = 0;
  const ended = new AbortController();
  const switching = (async () => {
    while (await sleep(TURN_MS, true, { signal: ended.signal }).catch(() => false)) {
      turns += 1;
      process.kill(pid, turns % 2 === 0 ? 'SIGCONT' : 'SIGSTOP');
    }
  })();
  try {
    await putDuring(endpoint, work, () => (turns % 2 === 0 ? running : suspended));
  } finally {
    ended.abort();
    await switching;
    process.kill(pid, 'SIGCONT');
  }
  return {
    runningMs: percentile(running, 0.99),
    suspendedMs: percentile(suspended, 0.99),
    workMs: (turns * TURN_MS) / 2,
  };
}

/** @param latenciesNow - Returns the list for the latency of a put that begins now. */
async function putDuring(
  endpoint: string,
  work: () => Promise<unknown>,
  latenciesNow: () => number[],
): Promise<void> {
  const etcd = connectEtcd({ endpoint, requestTimeoutMs: 60_000 });
  const { signal } = new AbortController();
  const ended = new AbortController();
  const putting = (async () => {
    for (let next = 0; !ended.signal.aborted; next += 1) {
      const latencies = latenciesNow();
      const startedMs = performance.now();
      await etcd.put({ key: `latency/${next % 100}`, value: VALUE }, signal);
      const tookMs = performance.now() - startedMs;
      latencies.push(tookMs);
      await sleep(Math.max(0, PUT_EACH_MS - tookMs));
    }
  })();
  try {
    await work();
  } finally {
    ended.abort();
    await putting;
    etcd.close();
  }
}

function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * share) - 1] ?? NaN;
}
