import type { Client } from '@grpc/grpc-js';
import { stat } from 'node:fs/promises';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import { fileFingerprint } from '../../base/files/file-fingerprint.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import { openChannel } from './channel.ts';
import type { EtcdConnectionOptions } from './connection-options.ts';
import { presentEndpoint } from './endpoint.ts';
import { isYetToBeMade } from './tls-files.ts';

/** The shared channel for small calls. Opens a new channel when the address or a certificate file changes. */
export class CurrentChannel {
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
