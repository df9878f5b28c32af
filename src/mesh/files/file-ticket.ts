import type { Clock } from '../../base/time/clock.ts';
import { newNonce } from '../link/shared-secret.ts';

interface Ticket {
  readonly peer: string;
  readonly fileId: string;
  readonly expiresAt: number;
}

const LIFETIME_MS = 60_000;
const MAX_TICKETS = 256;

/**
 * Tickets for file downloads without TLS. A ticket is valid for one download of one file, for one
 * minute. A peer requests it over its authenticated link and sends it in the HTTP request, which is
 * not authenticated in any other way.
 */
export class DownloadTickets {
  readonly #tickets = new Map<string, Ticket>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  issue(peer: string, fileId: string): string {
    const oldest = this.#tickets.keys().next();
    if (this.#tickets.size >= MAX_TICKETS && oldest.done !== true) this.#tickets.delete(oldest.value);
    const ticket = newNonce();
    this.#tickets.set(ticket, { peer, fileId, expiresAt: this.#clock.now() + LIFETIME_MS });
    return ticket;
  }

  /**
   * Returns the peer that received the ticket, or `undefined` if the ticket is not valid for this
   * file.
   */
  redeem(ticket: string, fileId: string): string | undefined {
    const found = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    if (found?.fileId !== fileId || found.expiresAt <= this.#clock.now()) return undefined;
    return found.peer;
  }
}
