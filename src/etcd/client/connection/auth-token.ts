import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { MAX_SECRET_BYTES, readInputText } from '../../../base/files/input-file.ts';
import type { EtcdAuth } from './connection-options.ts';
import { isTimeout } from './grpc-failure.ts';

/** Gets a token from etcd, or `undefined` when authentication is disabled. */
export type Authenticate = (
  credentials: { name: string; password: string },
  signal: AbortSignal,
) => Promise<string | undefined>;

/**
 * The token of one connection. Requested at the first use.
 *
 * etcd does not always reject an old token. A simple token ends with the raft index of its login, and
 * etcd lets a request wait until it has applied this index (etcd: server/auth/simple_token.go,
 * isValidSimpleToken). A restored cluster begins with a low index, so each call times out.
 */
export class AuthToken {
  readonly #auth: EtcdAuth | undefined;
  readonly #authenticate: Authenticate;
  #known: { readonly token: string | undefined; readonly isDoubted?: true } | undefined;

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
    if (this.#known !== undefined && this.#known.isDoubted !== true) return this.#known.token;
    const password = await readPassword(this.#auth.passwordFile);
    try {
      this.#known = { token: await this.#authenticate({ name: this.#auth.user, password }, signal) };
    } catch (error) {
      // A login needs a quorum. Without one, only the doubted token can still get a snapshot.
      if (this.#known === undefined || !isTimeout(error)) throw error;
    }
    return this.#known.token;
  }

  /** Lets the next `get` log in again. Until a login succeeds, the token stays known. */
  doubt(token: string | undefined): void {
    if (this.#known !== undefined && this.#known.token === token) this.#known = { token, isDoubted: true };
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
    return (await readInputText(file, MAX_SECRET_BYTES)).replace(/\n$/, '');
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', messageOf(cause), { cause, details: { path: file } });
  }
}
