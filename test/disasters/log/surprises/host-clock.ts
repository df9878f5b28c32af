import { renameSync, writeFileSync } from 'node:fs';

const MODULE = new URL('../../../support/host/shifted-clock.mjs', import.meta.url);

/** The clock of one agent, and all that it has shown. Real times are those of `Date.now()` here. */
export class HostClock {
  readonly #file: string;
  readonly #settings: { readonly sinceMs: number; readonly offsetMs: number }[] = [];

  constructor(file: string, offsetMs: number) {
    this.#file = file;
    this.step(offsetMs);
  }

  get offsetMs(): number {
    return this.#settings.at(-1)?.offsetMs ?? 0;
  }

  /** The words in front of the agent's command. */
  get launcher(): string[] {
    return ['env', `NODE_OPTIONS=--import=${MODULE.href}`, `LIFEBOAT_TEST_CLOCK=${this.#file}`];
  }

  step(byMs: number): void {
    const offsetMs = this.offsetMs + byMs;
    writeFileSync(`${this.#file}.next`, String(offsetMs));
    renameSync(`${this.#file}.next`, this.#file);
    this.#settings.push({ sinceMs: this.#settings.length === 0 ? 0 : Date.now(), offsetMs });
  }

  shownAt(realMs: number): number {
    return realMs + (this.#settings.findLast(({ sinceMs }) => sinceMs <= realMs)?.offsetMs ?? 0);
  }

  /** Returns each real time at which the clock showed a time. */
  momentsOf(shownMs: number): number[] {
    const moments = new Set(this.#settings.map(({ offsetMs }) => shownMs - offsetMs));
    return [...moments].filter((realMs) => this.shownAt(realMs) === shownMs);
  }
}
