import type { ThreadCalls } from '../../../base/threads/thread-calls.ts';
import type { AccessOptions, ByteRange, RemoteFile } from '../remote/remote-store.ts';
import type { BytesOfFile, SessionMethods, TextOfFile } from './remote-job-types.ts';

/** Hides the time that a request travels. A server does not limit so few. */
export const CALLS_AT_ONCE = 16;

/** Small calls to a store, all in one thread. See `RemoteCalls.inSession`, also for the errors. */
export class StoreSession {
  readonly #calls: ThreadCalls<SessionMethods>;
  #lastList = 0;

  constructor(calls: ThreadCalls<SessionMethods>) {
    this.#calls = calls;
  }

  /** See `RemoteStore.scan`. */
  async *scan(prefix: string, after?: string): AsyncIterable<RemoteFile> {
    const list = (this.#lastList += 1);
    try {
      for (;;) {
        const files = await this.#calls.call('nextFiles', { list, prefix, after });
        if (files === undefined) return;
        yield* files;
      }
    } finally {
      // A thread can run for months, and would keep each list that was not read to its end.
      this.#calls.call('endList', list).catch(() => undefined);
    }
  }

  /** Returns `undefined` if there is no such file. Throws only if the cause is not this one file. */
  async readText(name: string): Promise<TextOfFile | undefined> {
    return await this.#calls.call('readText', name);
  }

  /** See `RemoteStore.putIfAbsent`. */
  async putIfAbsent(name: string, text: string): Promise<boolean> {
    return await this.#calls.call('putIfAbsent', { name, text });
  }

  /** Like `readText`, for a part of any file. */
  async readBytes(name: string, range: Required<ByteRange>): Promise<BytesOfFile | undefined> {
    return await this.#calls.call('readBytes', { name, ...range });
  }

  /** Like `putIfAbsent`, for a name with a random part. */
  async putNew(name: string, bytes: Uint8Array): Promise<boolean> {
    return await this.#calls.call('putNew', { name, bytes });
  }

  /** See `RemoteStore.remove`. */
  async remove(name: string): Promise<void> {
    await this.#calls.call('remove', name);
  }

  /** Returns the time of the store, in milliseconds since 1970. See `RemoteStore.clockOffsetMs`. */
  async timeMs(options: AccessOptions = { mayWrite: true }): Promise<number> {
    return await this.#calls.call('timeMs', options);
  }

  /** Like `timeMs`, but returns the time of this host if the store does not tell its own. */
  async likelyTimeMs(options: AccessOptions): Promise<number> {
    return await this.#calls.call('likelyTimeMs', options);
  }
}
