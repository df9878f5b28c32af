import { messageOf } from '../errors/agent-error.ts';
import type { Log } from './log.ts';

/** Logs a lasting failure of repeated work once, because a line for each attempt fills the log. */
export class FailureLog {
  /** The failures since the last success. */
  count = 0;
  readonly #log: Log | undefined;
  readonly #task: string;
  #problem: string | undefined;

  /** @param task - Follows "cannot", for example `record the members`. */
  constructor(log: Log | undefined, task: string) {
    this.#log = log;
    this.#task = task;
  }

  /** Why the last attempt failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  failed(error: unknown): void {
    const problem = messageOf(error);
    if (problem !== this.#problem) this.#log?.warn({ err: error }, `cannot ${this.#task}; retrying`);
    this.#problem = problem;
    this.count += 1;
  }

  succeeded(): void {
    if (this.#problem !== undefined) this.#log?.info({}, `can ${this.#task} again`);
    this.#problem = undefined;
    this.count = 0;
  }
}
