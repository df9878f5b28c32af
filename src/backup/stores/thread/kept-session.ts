import { once, setMaxListeners } from 'node:events';
import { asAgentError } from '../../../base/errors/agent-error.ts';
import type { RemoteCalls } from './remote-calls.ts';
import type { StoreSession } from './store-session.ts';

export type InSession = <T>(signal: AbortSignal, work: (session: StoreSession) => Promise<T>) => Promise<T>;

interface OpenSession {
  readonly session: Promise<StoreSession>;
  readonly closing: AbortController;
  readonly ended: Promise<unknown>;
  users: number;
  idleTimer?: NodeJS.Timeout;
}

interface KeepOptions {
  /** The thread ends after this time without work. */
  readonly idleMs: number;
  /** See `ThreadJob`. */
  readonly keepsPriority?: boolean;
}

/** A `StoreSession` whose thread and connections stay open from one use to the next. */
export class KeptSession {
  readonly #store: RemoteCalls;
  readonly #options: KeepOptions;
  #open: OpenSession | undefined;

  constructor(store: RemoteCalls, options: KeepOptions) {
    this.#store = store;
    this.#options = options;
  }

  /** Like `RemoteCalls.inSession`. Several calls can run at once. An abort ends all of them. */
  async use<T>(signal: AbortSignal, work: (session: StoreSession) => Promise<T>): Promise<T> {
    signal.throwIfAborted();
    const open = (this.#open ??= this.#start());
    const end = (): void => {
      if (this.#open === open) this.#open = undefined;
      open.closing.abort(signal.reason);
    };
    clearTimeout(open.idleTimer);
    open.users += 1;
    // Node warns about more than ten listeners.
    if (open.users > 1) setMaxListeners(0, signal);
    signal.addEventListener('abort', end);
    try {
      return await work(await open.session);
    } catch (error) {
      // The thread can have ended, and a new one reads the credentials again.
      if (asAgentError(error).code !== 'REMOTE_UNAVAILABLE' && this.#open === open) this.#open = undefined;
      throw error;
    } finally {
      signal.removeEventListener('abort', end);
      open.users -= 1;
      if (open.users === 0 && this.#open !== open) end();
      else if (open.users === 0) open.idleTimer = setTimeout(end, this.#options.idleMs).unref();
    }
  }

  /** Like `use` while the thread runs. Otherwise the work gets a thread that ends with it. */
  readonly borrow: InSession = async (signal, work) => {
    const { keepsPriority = false } = this.#options;
    return this.#open === undefined
      ? await this.#store.inSession(signal, work, { keepsPriority })
      : await this.use(signal, work);
  };

  /** Ends the thread now. */
  async close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    clearTimeout(open?.idleTimer);
    open?.closing.abort();
    await open?.ended;
  }

  #start(): OpenSession {
    const closing = new AbortController();
    const { keepsPriority = false } = this.#options;
    let ended: Promise<unknown> = Promise.resolve();
    const session = new Promise<StoreSession>((resolve, reject) => {
      const hold = async (started: StoreSession): Promise<void> => {
        resolve(started);
        await once(closing.signal, 'abort');
      };
      ended = this.#store.inSession(closing.signal, hold, { keepsPriority }).catch(reject);
    });
    return { session, closing, ended, users: 0 };
  }
}
