import { connectivityState, type Client, type MethodDefinition } from '@grpc/grpc-js';
import { stat } from 'node:fs/promises';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { fileFingerprint } from '../../../base/files/file-fingerprint.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { AuthService } from '../../generated/etcdserverpb/auth.ts';
import { AuthToken } from './auth-token.ts';
import { openChannel } from './channel.ts';
import type { EtcdConnectionOptions } from './connection-options.ts';
import { presentEndpoint } from './endpoint.ts';
import { callUnary } from './grpc-call.ts';
import { isAuthOff, isNotAllowed, isStaleToken, isTimeout } from './grpc-failure.ts';
import { isYetToBeMade } from './tls-files.ts';

export interface CallLimits {
  readonly signal: AbortSignal;
  /** `none` for calls whose duration depends on the database size. Only the signal ends them. */
  readonly deadline: 'request' | 'none';
  /**
   * `before` (the default) gets a token before the call. `on-refusal` first tries the call without
   * a token, because a token needs a quorum. Use it for calls that work without a quorum.
   */
  readonly authenticate?: 'before' | 'on-refusal';
}

/**
 * A gRPC connection to one member. Adds deadlines, authentication and `AgentError`. Connects at the
 * first call.
 */
export class EtcdConnection {
  readonly endpoint: string;
  readonly token: AuthToken;
  readonly #options: EtcdConnectionOptions;
  readonly #channel: CurrentChannel;
  #watched: Client | undefined;

  constructor(options: EtcdConnectionOptions) {
    this.endpoint = options.endpoint;
    this.#options = options;
    this.#channel = new CurrentChannel(options);
    this.token = new AuthToken(options.auth, (credentials, signal) =>
      this.#authenticate(credentials, signal),
    );
  }

  /**
   * Sends a request and returns the response. If etcd rejects the token, gets a new one and retries
   * once.
   *
   * @throws {AgentError} See `explainGrpcFailure`, `explainAbort` and `openChannel`.
   */
  async unary<Request, Response>(
    method: MethodDefinition<Request, Response>,
    request: Request,
    limits: CallLimits,
  ): Promise<Response> {
    return await this.withToken(limits, (token) => this.#attempt(method, request, { limits, token }));
  }

  /**
   * Runs `attempt` with the current token, and retries with a new one after a rejection. Without a
   * token, etcd identifies the user by the client certificate. A rejection then means that
   * authentication is enabled.
   */
  async withToken<T>(
    { signal, authenticate }: Pick<CallLimits, 'signal' | 'authenticate'>,
    attempt: (token: string | undefined) => Promise<T>,
  ): Promise<T> {
    const token = authenticate === 'on-refusal' ? this.token.known : await this.token.get(signal);
    try {
      return await attempt(token);
    } catch (error) {
      // A call that needs no quorum has no other reason to wait.
      if (isTimeout(error) && authenticate === 'on-refusal') this.token.forget(token);
      else if (isTimeout(error)) this.token.doubt(token);
      const canRetry = token === undefined ? isNotAllowed(error) : isStaleToken(error);
      if (!this.token.isConfigured || !canRetry) throw error;
    }
    this.token.forget(token);
    return await attempt(await this.token.get(signal));
  }

  /** Opens a separate channel for one stream. The caller closes it. */
  async openStreamChannel(): Promise<Client> {
    return await openChannel(this.#options, 'stream');
  }

  /** Running calls continue. New calls fail with `CANCELLED`. */
  close(): void {
    this.#channel.close();
  }

  async #attempt<Request, Response>(
    method: MethodDefinition<Request, Response>,
    request: Request,
    { limits, token }: { readonly limits: CallLimits; readonly token: string | undefined },
  ): Promise<Response> {
    return await callUnary(method, request, {
      endpoint: this.endpoint,
      channel: await this.#channel.get(),
      token,
      signal: limits.signal,
      deadline: limits.deadline === 'none' ? undefined : this.#requestDeadline(),
    });
  }

  async #authenticate(
    credentials: { readonly name: string; readonly password: string },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const channel = await this.#channel.get();
    const context = { endpoint: this.endpoint, channel, signal, deadline: this.#requestDeadline() };
    try {
      return (await callUnary(AuthService.authenticate, credentials, { ...context, token: undefined })).token;
    } catch (error) {
      // A restore also restores the authentication settings. Authentication may be disabled now.
      if (isAuthOff(error)) return undefined;
      throw error;
    } finally {
      this.#forgetTokenAtDisconnect(channel);
    }
  }

  /** The next connection can reach another etcd process, with the data of another cluster. */
  #forgetTokenAtDisconnect(client: Client): void {
    const channel = client.getChannel();
    const state = channel.getConnectivityState(false);
    if (this.#watched === client || state === connectivityState.SHUTDOWN) return;
    this.#watched = client;
    channel.watchConnectivityState(state, Infinity, () => {
      if (this.#watched === client) this.#watched = undefined;
      this.token.forget(this.token.known);
    });
  }

  #requestDeadline(): Date {
    return new Date(systemClock.now() + this.#options.requestTimeoutMs);
  }
}

/** The shared channel for small calls. Opens a new channel when the address or a certificate file changes. */
class CurrentChannel {
  readonly #options: EtcdConnectionOptions;
  #open: { readonly channel: Client; readonly fingerprint: string } | undefined;
  readonly #turns = new OneAtATime();
  #closed = false;

  constructor(options: EtcdConnectionOptions) {
    this.#options = options;
  }

  /**
   * Returns the current channel. Running calls on an older channel continue.
   *
   * @throws {AgentError} As `openChannel`; `CANCELLED` after `close`.
   */
  async get(): Promise<Client> {
    // One at a time. Otherwise two calls could each open a channel, and one would never be closed.
    return await this.#turns.run(() => this.#getInTurn());
  }

  close(): void {
    this.#closed = true;
    this.#open?.channel.close();
    this.#open = undefined;
  }

  async #getInTurn(): Promise<Client> {
    this.#requireOpen();
    const endpoint = await presentEndpoint(this.#options);
    const fingerprint = `${endpoint} ${await certificateFingerprint(this.#options)}`;
    if (this.#open?.fingerprint === fingerprint) return this.#open.channel;
    const channel = await openChannel({ ...this.#options, endpoint }, 'calls');
    this.#open?.channel.close();
    this.#open = { channel, fingerprint };
    if (this.#closed) this.close();
    this.#requireOpen();
    return channel;
  }

  #requireOpen(): void {
    if (this.#closed)
      throw new AgentError('CANCELLED', `the etcd client for ${this.#options.endpoint} is closed`);
  }
}

/** Returns a text that changes when a certificate file changes. */
async function certificateFingerprint({ tls }: EtcdConnectionOptions): Promise<string> {
  const files = [tls?.caFile, tls?.certFile, tls?.keyFile].filter((file) => file !== undefined);
  try {
    return (await Promise.all(files.map(fingerprintOf))).join('\n');
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', messageOf(cause), { cause });
  }
}

async function fingerprintOf(file: string): Promise<string> {
  return (await isYetToBeMade(file)) ? 'absent' : fileFingerprint(await stat(file, { bigint: true }));
}
