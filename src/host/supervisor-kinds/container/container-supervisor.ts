import { AgentError, messageOf } from '../../../base/agent-error.ts';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import type { ContainerFacts } from '../../../formats/container-inspect.ts';
import type { ContainerSettings } from '../../config/config-schema.ts';
import { processesUsing, requireVisibleProcesses } from '../../procfs/open-files.ts';
import { identifyProcess, isAlive } from '../../procfs/process-identity.ts';
import { requireNoWriters, waitUntilUnused } from '../../supervisor/directory-use.ts';
import { errorLines } from '../../supervisor/error-lines.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  type CommonSupervisorOptions,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { pidOfContainer } from './container-facts.ts';
import { Container } from './container.ts';
import { findContainerProblem } from './next-etcd.ts';
import { StartBlock } from './start-block.ts';

export interface ContainerOptions extends CommonSupervisorOptions {
  readonly container: ContainerSettings;
  readonly owner?: string | undefined;
  readonly stopTimeoutSeconds: number;
  readonly startTimeoutSeconds: number;
}

const POLL_MS = 100;
/** Podman shows a container as exited for a moment before it restarts it, and then ignores a stop. */
const RESTART_MS = 400;
const MAX_STOPS = 20;
/** Of a process that ended on SIGTERM. */
const CLEAN_EXITS = [0, 143];

/** Opens the supervisor for an etcd in Docker or Podman. Needs no answer from the engine. */
export async function openContainerSupervisor(
  options: ContainerOptions,
  context: SupervisorContext,
): Promise<Supervisor> {
  const supervisor = new ContainerSupervisor(options, context);
  await supervisor.open();
  return supervisor;
}

class ContainerSupervisor extends SupervisorWithHold implements Supervisor {
  readonly kind = 'container';
  readonly #options: ContainerOptions;
  readonly #container: Container;
  readonly #block: StartBlock;
  /** The agent itself starts etcd now. */
  #isUnblocked = false;

  constructor(options: ContainerOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.#options = options;
    this.#container = new Container(options.container);
    this.#block = new StartBlock(options.dataDir, options.owner);
  }

  async open(): Promise<void> {
    await this.holdFile.sync();
    await this.#followHoldFile();
  }

  async state(signal: AbortSignal): Promise<EtcdState> {
    // The block is lost if somebody empties the volume.
    if ((await this.#mustBlock()) !== (await this.#block.isPlaced()))
      await this.queue.run(() => this.#followHoldFile());
    const facts = await this.#container.inspect(signal);
    if (facts === undefined) return { state: 'stopped', detail: `${this.#container.title} does not exist` };
    if (!(await this.#isKeptFromData())) return stateOf(facts);
    if (isActive(facts)) await this.queue.run(() => this.#endFailingStarts(signal));
    return { state: 'stopped' };
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#stopContainer(this.#options.stopTimeoutSeconds, signal);
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal);
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#endFailingStarts(signal);
      if (pidOfContainer(await this.#container.require(signal)) !== undefined) return;
      await requireNoWriters(directoriesOf(this.#options));
      await this.whileUnblocked(() => this.#launch(signal));
    });
  }

  async whileUnblocked(work: () => Promise<void>): Promise<void> {
    this.#isUnblocked = true;
    try {
      await this.#block.remove();
      await work();
    } finally {
      this.#isUnblocked = false;
      await this.#followHoldFile();
    }
  }

  async check(signal: AbortSignal): Promise<void> {
    await requireVisibleProcesses();
    const problem = await findContainerProblem(await this.#container.require(signal), this.#options);
    if (problem !== undefined) throw new AgentError('GUARD_SETTINGS', `${this.#container.title} ${problem}`);
  }

  protected override async blockStarts(): Promise<void> {
    await this.#block.place();
  }

  protected override async unblockStarts(signal: AbortSignal): Promise<void> {
    // Otherwise a pending restart would now succeed. A release must also work without the engine.
    await this.#endFailingStarts(signal).catch(() => {
      signal.throwIfAborted();
    });
    await this.#block.remove();
  }

  async #mustBlock(): Promise<boolean> {
    return (await this.holdFile.owner()) !== undefined && !this.#isUnblocked;
  }

  async #followHoldFile(): Promise<void> {
    await ((await this.#mustBlock()) ? this.#block.place() : this.#block.remove());
  }

  async #hasWriter(): Promise<boolean> {
    return (await processesUsing(directoriesOf(this.#options))).some(({ writing }) => writing);
  }

  async #isKeptFromData(): Promise<boolean> {
    return (await this.#mustBlock()) && !(await this.#hasWriter());
  }

  /** A restart policy repeats a blocked start without an end. */
  async #endFailingStarts(signal: AbortSignal): Promise<void> {
    if (await this.#isKeptFromData()) await this.#stopContainer(1, signal);
  }

  async #stopContainer(graceSeconds: number, signal: AbortSignal): Promise<void> {
    for (let count = 0; count < MAX_STOPS; count += 1) {
      const refusal = await this.#container.stop(graceSeconds, signal).catch((error: unknown) => error);
      const facts = await this.#container.inspect(signal);
      if (facts === undefined || stateOf(facts).state === 'stopped') return;
      await this.context.clock.sleep(RESTART_MS, signal);
      const later = await this.#container.require(signal);
      if (later.State.StartedAt !== facts.State.StartedAt) continue;
      if (!isActive(later)) return;
      if (refusal instanceof AgentError) throw refusal;
    }
    throw new AgentError('SUPERVISOR_FAILED', `${this.#container.title} starts again after each stop`);
  }

  /** Resolves when etcd has opened its data, so that the block can return. */
  async #launch(signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const { settleMs = DEFAULT_SETTLE_MS, startTimeoutSeconds } = this.#options;
    const beganAtMs = clock.now();
    await this.#container.start(signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw new AgentError('ETCD_START_FAILED', messageOf(cause), { cause });
    });
    const facts = await this.#container.require(signal);
    const [pid, startedAtMs] = [pidOfContainer(facts), clock.now()];
    const process = pid === undefined ? undefined : await identifyProcess(pid);
    const failure = async (found: string): Promise<AgentError> => {
      const log = await this.#container.readLog(facts, beganAtMs, signal).then(reasonIn, messageOf);
      return new AgentError('ETCD_START_FAILED', `${this.#container.title} ${found}\n${log}`);
    };
    while (process !== undefined && (await isAlive(process))) {
      const waitedMs = clock.now() - startedAtMs;
      if (waitedMs >= settleMs && (await this.#hasWriter())) return;
      if (waitedMs > startTimeoutSeconds * 1000)
        throw await failure(`has not opened ${this.#options.dataDir} after ${startTimeoutSeconds} s`);
      await clock.sleep(POLL_MS, signal);
    }
    throw await failure('exited right after its start');
  }
}

/** After a wrong flag, etcd prints its usage. */
function reasonIn(log: string): string {
  return errorLines(log.split(/^Usage:/m)[0] ?? '');
}

function isActive(facts: ContainerFacts): boolean {
  return ['running', 'starting'].includes(stateOf(facts).state);
}

function stateOf(facts: ContainerFacts): EtcdState {
  const { Status, ExitCode, StartedAt } = facts.State;
  const pid = pidOfContainer(facts);
  if (pid !== undefined) return { state: 'running', pid, startedAt: new Date(StartedAt).toISOString() };
  const detail = `exit status ${ExitCode}`;
  if (Status === 'restarting') return { state: 'starting', detail };
  return CLEAN_EXITS.includes(ExitCode) ? { state: 'stopped' } : { state: 'failed', detail };
}
