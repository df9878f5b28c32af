import { AgentError } from '../../base/errors/agent-error.ts';
import { repeat, type Loop, type LoopTools, type RepeatedJob } from '../../base/tasks/repeat.ts';
import { withinTime } from '../../base/time/within-time.ts';

/** Why the parts close. After `reload`, the same process opens them again. */
export type Ending = 'stop' | 'reload';

interface Opened {
  readonly name: string;
  readonly close: (ending: Ending) => void | Promise<void>;
}

/** The open parts of the agent. Closes them in reverse order, each with a time limit, and continues after failures. */
export class ShutdownStack {
  readonly #graceMs: number;
  readonly #tools: LoopTools;
  readonly #opened: Opened[] = [];

  constructor(graceMs: number, tools: LoopTools) {
    this.#tools = tools;
    this.#graceMs = graceMs;
  }

  /** Registers a part. Call it directly after the part was opened. */
  onClose(name: string, close: Opened['close']): void {
    this.#opened.push({ name, close });
  }

  /** Runs a job in the background until the parts close. Returns the function that wakes it. */
  repeat(job: RepeatedJob): Loop['wake'] {
    const closing = new AbortController();
    const { wake, ended } = repeat(job, this.#tools, closing.signal);
    this.onClose(job.what, async () => {
      closing.abort(new AgentError('CANCELLED', 'the agent is stopping'));
      await ended;
    });
    return wake;
  }

  get isEmpty(): boolean {
    return this.#opened.length === 0;
  }

  /** @throws {AggregateError} if any part failed to close or exceeded its time limit. All other parts are closed. */
  async closeAll(ending: Ending): Promise<void> {
    const failures: unknown[] = [];
    for (let part = this.#opened.pop(); part !== undefined; part = this.#opened.pop()) {
      try {
        const limit = { clock: this.#tools.clock, timeoutMs: this.#graceMs, what: `closing "${part.name}"` };
        await withinTime(Promise.resolve(part.close(ending)), limit);
      } catch (error) {
        failures.push(error);
      }
    }
    if (failures.length > 0)
      throw new AggregateError(failures, `${failures.length} part(s) of the agent failed to close`);
  }
}
