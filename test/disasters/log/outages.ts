import { setTimeout as sleep } from 'node:timers/promises';
import type { Site } from '../site.ts';

const PAUSE_MS = 500;
/** One look of an agent has several calls and a sync, and a look of 5 s leaves a gap. */
const STALL_MS = 2000;
/** The last look before an outage is at most this old, and the first one after it comes this soon. */
const LOOK_MS = 4000;

/**
 * The times at which no agent can tell what was committed. Besides the injected ones, etcd itself
 * shows them: by an election, as when a member of 3.4 returns, and by answers that take seconds.
 */
export class Outages implements AsyncDisposable {
  readonly ranges: { readonly fromMs: number; readonly toMs: number }[] = [];
  readonly #site: Site;
  readonly #watching: Promise<void>;
  #isClosed = false;
  #handovers = 0;

  constructor(site: Site) {
    this.#site = site;
    this.#watching = this.#watch();
  }

  includes(timeMs: number): boolean {
    return this.ranges.some(({ fromMs, toMs }) => fromMs - LOOK_MS <= timeMs && timeMs <= toMs + LOOK_MS);
  }

  /** A handover raises the term by one, and is no outage. */
  expectHandover(): void {
    this.#handovers += 1;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#watching;
  }

  async #watch(): Promise<void> {
    let known = await this.#highestTerm();
    while (!this.#isClosed) {
      const fromMs = Date.now();
      await sleep(PAUSE_MS);
      const term = Math.max(known, await this.#highestTerm());
      const toMs = Date.now();
      if (term > known + this.#handovers || toMs - fromMs > STALL_MS) this.ranges.push({ fromMs, toMs });
      if (term > known) [known, this.#handovers] = [term, 0];
    }
  }

  async #highestTerm(): Promise<number> {
    const { lab, client } = this.#site;
    const terms = lab.hosts.map(({ clientUrl }) =>
      client.gateway.call<{ raftTerm?: string }>(clientUrl, 'maintenance/status').then(
        ({ raftTerm = 0 }) => Number(raftTerm),
        () => 0,
      ),
    );
    return Math.max(...(await Promise.all(terms)));
  }
}
