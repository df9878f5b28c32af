import { AgentError } from '../../base/errors/agent-error.ts';
import { CheckpointSplitter, type CheckedRun } from './checkpoints.ts';
import type { ReplayRun, ReplayTarget, CountedCheckpoint } from './replay-types.ts';

/** Gives a replay its runs: without entries that the base has, and without those after the target. */
export class RunReader implements AsyncDisposable {
  /** Why the runs ended early. It matters only if the target was not reached before. */
  failure: { readonly error: unknown } | undefined;
  readonly #runs: AsyncGenerator<CheckedRun>;
  #next: CheckedRun | undefined;

  constructor(runs: AsyncIterable<ReplayRun>, base: CountedCheckpoint, target: ReplayTarget) {
    this.#runs = between(runs, base, target !== 'end' && 'index' in target ? target.index : Infinity);
  }

  /** Returns the same run until `take` is called. It has at least one entry. */
  async peek(): Promise<CheckedRun | undefined> {
    try {
      this.#next ??= (await this.#runs.next()).value as CheckedRun | undefined;
    } catch (error) {
      this.failure = { error };
    }
    return this.#next;
  }

  take(): void {
    this.#next = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#runs.return(undefined);
  }
}

async function* between(
  runs: AsyncIterable<ReplayRun>,
  base: CountedCheckpoint,
  lastIndex: number,
): AsyncGenerator<CheckedRun> {
  const [afterIndex, splitter] = [base.index, new CheckpointSplitter(base)];
  if (afterIndex >= lastIndex) return;
  let reached = afterIndex;
  for await (const run of runs) {
    const entries = run.entries.filter(({ index }) => index > afterIndex && index <= lastIndex);
    for (const { index } of entries) {
      if (index !== reached + 1)
        throw new AgentError('LOG_GAP', `entry ${index} of the log follows entry ${reached}`);
      reached = index;
    }
    yield* splitter.split({ ...run, entries });
    if (reached === lastIndex) return;
  }
}
