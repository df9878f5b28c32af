import { setTimeout as timeout } from 'node:timers/promises';
import { AgentError } from '../../base/agent-error.ts';

/** Why the parts close. After `reload`, the same process opens them again. */
export type Ending = 'stop' | 'reload';

interface Opened {
  readonly name: string;
  readonly close: (ending: Ending) => void | Promise<void>;
}

/** The open parts of the agent. Closes them in reverse order, each with a time limit, and continues after failures. */
export class ShutdownStack {
  readonly #graceMs: number;
  readonly #opened: Opened[] = [];

  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** Registers a part. Call it directly after the part was opened. */
  onClose(name: string, close: Opened['close']): void {
    this.#opened.push({ name, close });
  }

  get isEmpty(): boolean {
    return this.#opened.length === 0;
  }

  /** @throws {AggregateError} if any part failed to close or exceeded its time limit. All other parts are closed. */
  async closeAll(ending: Ending): Promise<void> {
    const failures: unknown[] = [];
    for (let part = this.#opened.pop(); part !== undefined; part = this.#opened.pop()) {
      try {
        await this.#closeOne(part, ending);
      } catch (error) {
        failures.push(error);
      }
    }
    if (failures.length > 0)
      throw new AggregateError(failures, `${failures.length} part(s) of the agent failed to close`);
  }

  async #closeOne(part: Opened, ending: Ending): Promise<void> {
    const abort = new AbortController();
    const late = timeout(this.#graceMs, undefined, { signal: abort.signal }).then(() => {
      throw new AgentError('TIMED_OUT', `${part.name} did not close within ${this.#graceMs} ms`);
    });
    late.catch(() => undefined);
    try {
      await Promise.race([part.close(ending), late]);
    } finally {
      abort.abort();
    }
  }
}
