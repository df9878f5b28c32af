import { readFile } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import type { EtcdAuth } from './connection-options.ts';

/** Gets a token from etcd, or `undefined` when authentication is disabled. */
export type Authenticate = (
  credentials: { name: string; password: string },
  signal: AbortSignal,
) => Promise<string | undefined>;

/** The token of one connection. Requested at the first use, and kept until etcd rejects it. */
export class AuthToken {
  readonly #auth: EtcdAuth | undefined;
  readonly #authenticate: Authenticate;
  #known: { readonly token: string | undefined } | undefined;

  constructor(auth: EtcdAuth | undefined, authenticate: Authenticate) {
    this.#auth = auth;
    this.#authenticate = authenticate;
  }

  /** False without a configured user. `get` then returns `undefined`. */
  get isConfigured(): boolean {
    return this.#auth !== undefined;
  }

  /** The current token, if there is one. Does not request one. */
  get known(): string | undefined {
    return this.#known?.token;
  }

  /**
   * @throws {AgentError} `FILE_UNREADABLE` for the password file, and the errors of the
   *   authentication call.
   */
  async get(signal: AbortSignal): Promise<string | undefined> {
    if (this.#auth === undefined) return undefined;
    if (this.#known === undefined) {
      const password = await readPassword(this.#auth.passwordFile);
      this.#known = { token: await this.#authenticate({ name: this.#auth.user, password }, signal) };
    }
    return this.#known.token;
  }

  /**
   * Discards a rejected token, unless another call has already replaced it. The next `get` requests
   * a new one.
   */
  forget(token: string | undefined): void {
    if (this.#known?.token === token) this.#known = undefined;
  }
}

/** @throws {AgentError} `FILE_UNREADABLE` */
export async function readPassword(file: string): Promise<string> {
  try {
    return (await readFile(file, 'utf8')).replace(/\r?\n$/, '');
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', messageOf(cause), { cause, details: { path: file } });
  }
}
