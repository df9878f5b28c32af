import { AgentError } from '../../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import type { Log } from '../../../base/log/log.ts';
import { runHook, type HookCommand } from '../../../base/processes/run-hook.ts';
import { hookEnvironment } from '../hooks/hook-environment.ts';
import type { HookRecord } from '../hooks/hook-record.ts';
import type { LocalOperation } from './local-operation.ts';
import type { OperationsOptions } from './operations-options.ts';

/**
 * Runs the `postRestore` and `onFailure` hooks in the background. Their results do not change the
 * operation.
 */
export class HookRuns {
  readonly #options: OperationsOptions;
  readonly #stop = new AbortController();
  readonly #running = new Set<Promise<void>>();

  constructor(options: OperationsOptions) {
    this.#options = options;
  }

  /** Starts the pending hooks of an operation that are not running yet. */
  startIfDue(operation: LocalOperation): void {
    if (this.#stop.signal.aborted) return;
    for (const record of operation.takePendingHooks()) {
      const run = this.#run(operation, record).catch((error: unknown) => {
        const { hook, after } = record;
        const fields = { operation: operation.id, hook, after, err: error };
        this.#options.log.error(fields, 'cannot record the result of the hook');
      });
      this.#running.add(run);
    }
  }

  async #run({ id, plan, participant }: LocalOperation, record: HookRecord): Promise<void> {
    const { settings, host, log } = this.#options;
    const { hook, after, cause } = record;
    if (after === undefined) return;
    const { found } = participant.context.host;
    const { phase, setAside = [] } = participant.report();
    const call = { hook, after, plan, host: { agent: host.agent, found }, phase, setAside };
    await runHookAfterEnd(
      {
        record,
        command: settings.hooks?.[hook],
        environment: hookEnvironment(cause === undefined ? call : { ...call, cause }),
        write: async (outcome, reason) => {
          await participant.recordHook({ after, outcome, ...(reason === undefined ? {} : { reason }) });
        },
        log: log.with({ operation: id }),
      },
      this.#stop.signal,
    );
  }

  /** Stops the running hooks. The next start of the agent runs them again. */
  async close(): Promise<void> {
    this.#stop.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await Promise.all(this.#running);
  }
}

interface HookAfterEnd {
  readonly record: HookRecord;
  /** Missing if the hook is no longer configured. */
  readonly command: HookCommand | undefined;
  readonly environment: Readonly<Record<string, string>>;
  /** Appends the outcome to the journal and syncs it. */
  readonly write: (outcome: 'started' | 'done' | 'failed', reason?: string) => Promise<void>;
  /** Adds the operation ID to each message. */
  readonly log: Log;
}

/** Limits the starts of a hook that stops or crashes the agent. */
const MAX_TRIES = 3;
/** Keeps journal entries small. */
const MAX_REASON_CHARS = 2000;

const FAILURE_CODES = {
  preStop: 'PRE_STOP_FAILED',
  postRestore: 'POST_RESTORE_FAILED',
  onFailure: 'ON_FAILURE_FAILED',
} as const satisfies Record<HookRecord['hook'], ErrorCode>;

/**
 * Runs the hook for the end of an operation. If the agent stops while the hook is running, the next
 * start of the agent runs the hook again, with three starts at most. Writes the outcome to the
 * journal, unless `signal` stopped the hook.
 */
export async function runHookAfterEnd(work: HookAfterEnd, signal: AbortSignal): Promise<void> {
  const { record, command, environment, write } = work;
  const { hook, after } = record;
  const log = work.log.with({ hook, after });
  const refusal = refusalOf(command, record);
  if (command === undefined || refusal !== undefined) {
    log.error({ reason: refusal }, 'hook not run');
    await write('failed', refusal);
    return;
  }
  await write('started');
  const outcome = await runHook(command, environment, FAILURE_CODES[hook], signal);
  if (signal.aborted) return;
  if (outcome.ok) {
    log.info({ durationMs: outcome.durationMs }, 'hook finished');
    await write('done');
    return;
  }
  log.error({ err: outcome.error }, 'hook failed');
  await write('failed', outcome.error.message.slice(-MAX_REASON_CHARS));
}

/** Returns why the hook must not run, if there is a reason. */
function refusalOf(command: HookCommand | undefined, { hook, tries }: HookRecord): string | undefined {
  if (command === undefined) return `\`restore.${hook}\` is no longer configured`;
  return tries < MAX_TRIES ? undefined : `the agent stopped ${tries} times while the hook was running`;
}
