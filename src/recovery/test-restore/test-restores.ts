import { AgentError } from '../../base/errors/agent-error.ts';
import { clearScratch, scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import type { TestRestoreContext, OnTestRestoreProgress } from './context.ts';
import { runTestRestore, type TestRestoreReport, type TestRestoreRequest } from './run-test-restore.ts';

interface Running {
  readonly forRestore: boolean;
  readonly abort: AbortController;
  /** Never rejects. */
  readonly ended: Promise<unknown>;
}

/**
 * Runs test restores on this host, one at a time because each needs memory and disk for a second
 * etcd.
 */
export class TestRestores {
  /** Directories of earlier test restores that `open` removed. */
  readonly removedLeftovers: readonly string[];
  readonly #context: TestRestoreContext;
  #running: Running | undefined;
  #closed = false;

  private constructor(context: TestRestoreContext, removedLeftovers: readonly string[]) {
    this.#context = context;
    this.removedLeftovers = removedLeftovers;
  }

  /**
   * Stops and removes test restores that an earlier agent left after a crash. If the snapshot
   * directory cannot be used, they stay until the next start of the agent.
   */
  static async open(context: TestRestoreContext, signal: AbortSignal): Promise<TestRestores> {
    const { catalog, clock, log } = context;
    const root = scratchRoot(catalog.directory);
    try {
      return new TestRestores(context, await clearScratch(root, clock, signal));
    } catch (error) {
      signal.throwIfAborted();
      log.error({ err: error, root }, 'cannot remove the leftovers of test restores');
      return new TestRestores(context, []);
    }
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** @throws {AgentError} `TEST_RESTORE_RUNNING`, and the errors of `runTestRestore`. */
  async run(
    request: TestRestoreRequest,
    signal: AbortSignal,
    onProgress: OnTestRestoreProgress = ignore,
  ): Promise<TestRestoreReport> {
    return await this.#start({ request, signal, onProgress });
  }

  /**
   * Runs a test restore as part of a cluster restore. Cancels any other test restore first.
   *
   * @throws {AgentError} The errors of `runTestRestore`.
   */
  async runForRestore(
    request: TestRestoreRequest,
    signal: AbortSignal,
    onProgress: OnTestRestoreProgress = ignore,
  ): Promise<TestRestoreReport> {
    await this.cancelForRestore('a cluster restore needs a test restore');
    return await this.#start({ request: { ...request, isForRestore: true }, signal, onProgress });
  }

  /**
   * Cancels the running test restore and waits for its end, unless it is part of a cluster restore.
   */
  async cancelForRestore(reason: string): Promise<void> {
    const running = this.#running;
    if (running === undefined || running.forRestore) return;
    running.abort.abort(new AgentError('CANCELLED', `the test restore was cancelled because ${reason}`));
    await running.ended;
  }

  async close(): Promise<void> {
    this.#closed = true;
    const running = this.#running;
    running?.abort.abort(
      new AgentError('CANCELLED', 'the test restore was cancelled because the agent stops'),
    );
    await running?.ended;
  }

  async #start({ request, signal, onProgress }: TestRestoreCall): Promise<TestRestoreReport> {
    if (this.#running !== undefined)
      throw new AgentError('TEST_RESTORE_RUNNING', 'another test restore is running on this host');
    if (this.#closed) throw new AgentError('CANCELLED', 'the agent stops');
    const abort = new AbortController();
    const either = AbortSignal.any([signal, abort.signal]);
    const report = runTestRestore(this.#context, request, either, onProgress).finally(() => {
      this.#running = undefined;
    });
    this.#running = {
      forRestore: request.isForRestore === true,
      abort,
      ended: report.catch(() => undefined),
    };
    return await report;
  }
}

interface TestRestoreCall {
  readonly request: TestRestoreRequest;
  readonly signal: AbortSignal;
  readonly onProgress: OnTestRestoreProgress;
}

function ignore(): void {
  // The caller does not need progress.
}
