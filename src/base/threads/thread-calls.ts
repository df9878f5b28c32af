import { once } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { limitGarbage } from '../tasks/limit-garbage.ts';
import { packError, unpackError, type PackedError } from './packed-error.ts';

// The start of a thread takes longer than hundreds of small calls. So one job can answer many of them.

/** Each takes and returns plain values. */
type Methods<M> = Record<keyof M, (params: never) => Promise<unknown>>;

interface Call {
  readonly number: number;
  readonly method: string;
  readonly params: unknown;
}

interface Answer {
  readonly number: number;
  readonly result?: unknown;
  readonly error?: PackedError;
}

/** Answers the calls of `ThreadCalls` until the port is closed. Several can run at the same time. */
export async function serveCalls<M extends Methods<M>>(port: MessagePort, methods: M): Promise<void> {
  const run = async ({ method, params }: Call): Promise<unknown> =>
    await methods[method as keyof M](params as never);
  const send = (answer: Answer): void => {
    port.postMessage(answer);
  };
  port.on('message', (call: Call) => {
    limitGarbage();
    const { number } = call;
    run(call).then(
      (result) => {
        send({ number, result });
      },
      (error: unknown) => {
        send({ number, error: packError(error) });
      },
    );
  });
  await once(port, 'close');
}

/** Calls the methods that a thread serves with `serveCalls`. */
export class ThreadCalls<M extends Methods<M>> {
  readonly #port: MessagePort;
  readonly #waiting = new Map<number, { resolve(result: unknown): void; reject(error: unknown): void }>();
  #lastNumber = 0;
  #end: { readonly reason: unknown } | undefined;

  constructor(port: MessagePort) {
    this.#port = port;
    port.on('message', ({ number, result, error }: Answer) => {
      limitGarbage();
      const waiting = this.#waiting.get(number);
      this.#waiting.delete(number);
      if (error === undefined) waiting?.resolve(result);
      else waiting?.reject(unpackError(error));
    });
  }

  /** @throws The error of the method, or the reason from `end`. */
  async call<K extends keyof M & string>(
    method: K,
    params: Parameters<M[K]>[0],
  ): Promise<Awaited<ReturnType<M[K]>>> {
    if (this.#end !== undefined) throw this.#end.reason;
    const number = (this.#lastNumber += 1);
    const result = await new Promise((resolve, reject) => {
      this.#waiting.set(number, { resolve, reject });
      this.#port.postMessage({ number, method, params } satisfies Call);
    });
    return result as Awaited<ReturnType<M[K]>>;
  }

  /** Rejects all waiting and later calls. Call it when the thread has ended. */
  end(reason: unknown): void {
    this.#end = { reason };
    this.#port.close();
    for (const waiting of this.#waiting.values()) waiting.reject(reason);
    this.#waiting.clear();
  }
}
