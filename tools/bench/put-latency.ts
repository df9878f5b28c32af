import { setTimeout as sleep } from 'node:timers/promises';
import { connectEtcd } from '../../src/etcd/client/client.ts';
import { timed } from './paired-rounds.ts';

const PUT_EACH_MS = 5;
const VALUE = 'x'.repeat(256);

export interface PutLoad {
  /** The 99th percentile of the latencies. */
  readonly slowestMs: number;
  readonly putsPerSecond: number;
}

/** Puts small values while `work` runs. Returns the 99th percentile of their latencies, in milliseconds. */
export async function slowestPutsDuring(endpoint: string, work: () => Promise<unknown>): Promise<number> {
  const { slowestMs } = await putDuring(endpoint, work, async (put) => {
    await sleep(Math.max(0, PUT_EACH_MS - (await put())));
  });
  return slowestMs;
}

/** Begins 200 puts a second while `work` runs, also if earlier ones still wait: as many clients would do. */
export async function steadyPutsDuring(endpoint: string, work: () => Promise<unknown>): Promise<PutLoad> {
  let dueMs = performance.now();
  return await putDuring(endpoint, work, async (put) => {
    // `putDuring` throws a failure at the end.
    for (; dueMs <= performance.now(); dueMs += PUT_EACH_MS) put().catch(() => undefined);
    await sleep(Math.max(0, dueMs - performance.now()));
  });
}

/** @param step - Repeated until the work ends. Its `put` returns the latency. */
async function putDuring(
  endpoint: string,
  work: () => Promise<unknown>,
  step: (put: () => Promise<number>) => Promise<void>,
): Promise<PutLoad> {
  const etcd = connectEtcd({ endpoint, requestTimeoutMs: 60_000 });
  const { signal } = new AbortController();
  const ended = new AbortController();
  const puts: Promise<number>[] = [];
  const put = (): Promise<number> => {
    const key = `latency/${puts.length % 100}`;
    const latency = timed(() => etcd.put({ key, value: VALUE }, signal));
    puts.push(latency);
    return latency;
  };
  try {
    const tookMs = await timed(() =>
      Promise.all([
        work().finally(() => {
          ended.abort();
        }),
        (async () => {
          while (!ended.signal.aborted) await step(put);
        })(),
      ]),
    );
    return {
      slowestMs: percentile(await Promise.all(puts), 0.99),
      putsPerSecond: (puts.length * 1000) / tookMs,
    };
  } finally {
    ended.abort();
    etcd.close();
  }
}

function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * share) - 1] ?? NaN;
}
