import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { directoriesOf, memberDirOf } from '../../../etcd/data-directory/paths.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import { LOST_DATA } from '../../../formats/host/supervisor-records.ts';
import type { ContainerSettings } from '../../config/sections/config-schema.ts';
import { processesUsing, requireVisibleProcesses, type FileUser } from '../../procfs/open-files.ts';
import { identifyProcess, isAlive } from '../../procfs/process-identity.ts';
import { requireNoWriters, waitUntilUnused } from '../../supervisor/directory-use.ts';
import { errorLines } from '../../supervisor/error-lines.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { SupervisorWithHold } from '../../supervisor/supervisor-with-hold.ts';
import {
  DEFAULT_SETTLE_MS,
  hasProcess,
  type CommonSupervisorOptions,
  type EtcdState,
  type Supervisor,
  type SupervisorContext,
} from '../../supervisor/supervisor.ts';
import { pidOfContainer } from './container-facts.ts';
import { Container } from './container.ts';
import { findContainerProblem } from './next-etcd.ts';
import { StartBlock } from './start-block.ts';
import { findStartObstacle } from './start-obstacles.ts';
import { isTrialEtcd } from './trial-etcd.ts';

export interface ContainerOptions extends CommonSupervisorOptions {
  readonly container: ContainerSettings;
  /** Set if a systemd unit runs the container. The engine can also start it without the unit. */
  readonly byUnit?: Supervisor;
  readonly owner?: string | undefined;
  readonly stopTimeoutSeconds: number;
  readonly startTimeoutSeconds: number;
}

const POLL_MS = 100;
const TRIAL_POLL_MS = 500;
/** With a root password, the trial of Bitnami's script lasts a minute. */
const LONGEST_TRIAL_MS = 300_000;
/** Podman shows a container as exited for a moment before it restarts it, and then ignores a stop. */
const RESTART_MS = 400;
const MAX_STOPS = 20;
/** A start script ignores SIGTERM as the first process, and its empty etcd would serve meanwhile. */
const LOST_DATA_GRACE_SECONDS = 3;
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
  readonly kind: string;
  readonly #options: ContainerOptions;
  readonly #container: Container;
  readonly #unit: Supervisor | undefined;
  readonly #block: StartBlock;
  /** The agent itself starts etcd now. */
  #isUnblocked = false;

  constructor(options: ContainerOptions, context: SupervisorContext) {
    super(context, new HoldFile(options.holdFile));
    this.kind = options.byUnit?.kind ?? 'container';
    this.#options = options;
    this.#container = new Container(options.container);
    this.#unit = options.byUnit;
    this.#block = new StartBlock(options.dataDir, options.owner);
  }

  async open(): Promise<void> {
    await this.holdFile.sync();
    await this.#followHoldFile();
  }

  async state(signal: AbortSignal): Promise<EtcdState> {
    // The block is lost if somebody empties the volume.
    const isInOrder = (await this.#mustBlock()) === (await this.#block.isPlaced());
    const whyNotHeld = isInOrder ? undefined : await this.queue.run(() => this.#followHoldFile());
    return { ...(await this.#look(signal)), ...(whyNotHeld !== undefined && { whyNotHeld }) };
  }

  async stop(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.#unit?.stop(signal).catch((error: unknown) => {
        if (!(error instanceof AgentError) || error.code !== 'ETCD_STILL_RUNNING') throw error;
      });
      const isLost = (await this.holdFile.owner()) === LOST_DATA;
      const graceSeconds = isLost ? LOST_DATA_GRACE_SECONDS : this.#options.stopTimeoutSeconds;
      await this.#optional(this.#stopContainer(graceSeconds, signal), signal);
      await waitUntilUnused(directoriesOf(this.#options), this.context.clock, signal);
    });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      if (await this.#runsInUnit(signal)) return;
      await this.#endFailingStarts(signal);
      if (pidOfContainer(await this.#optional(this.#container.require(signal), signal)) !== undefined) return;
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
    await (this.#unit?.check(signal) ?? requireVisibleProcesses());
    const facts = await this.#optional(this.#container.require(signal), signal);
    if (facts === undefined) return;
    const problem = this.#unit === undefined ? await findContainerProblem(facts, this.#options) : undefined;
    if (problem !== undefined) throw new AgentError('GUARD_SETTINGS', `${this.#container.title} ${problem}`);
    const obstacle = await findStartObstacle(this.#container, facts, signal);
    if (obstacle !== undefined) throw new AgentError('GUARD_SETTINGS', obstacle);
  }

  protected override async requireHoldRespected(signal: AbortSignal): Promise<void> {
    await this.#unit?.check(signal);
  }

  protected override async blockStarts(owner: string, signal: AbortSignal): Promise<void> {
    const mayRestart = owner === LOST_DATA && (await this.#mayRestart(signal));
    await this.#followHoldFile(mayRestart);
  }

  protected override async unblockStarts(signal: AbortSignal): Promise<void> {
    // Otherwise a pending restart would now succeed. A release must also work without the engine.
    await this.#endFailingStarts(signal).catch(() => {
      signal.throwIfAborted();
    });
    await this.#block.remove();
  }

  async #look(signal: AbortSignal): Promise<EtcdState> {
    const ofUnit = await this.#unit?.state(signal);
    if (ofUnit !== undefined && hasProcess(ofUnit)) return ofUnit;
    const facts = await this.#optional(this.#container.inspect(signal), signal);
    if (facts === undefined)
      return ofUnit ?? { state: 'stopped', detail: `${this.#container.title} does not exist` };
    if (ofUnit !== undefined && !isActive(facts)) return ofUnit;
    if (!(await this.#isKeptFromData())) return stateOf(facts);
    if (isActive(facts)) await this.queue.run(() => this.#endFailingStarts(signal));
    return { state: 'stopped' };
  }

  /** A unit needs no API of the engine, and can create its container at each start. */
  async #optional<T>(call: Promise<T>, signal: AbortSignal): Promise<T | undefined> {
    return await call.catch((error: unknown) => {
      if (this.#unit === undefined || signal.aborted) throw error;
      return undefined;
    });
  }

  async #runsInUnit(signal: AbortSignal): Promise<boolean> {
    return this.#unit !== undefined && hasProcess(await this.#unit.state(signal));
  }

  /** False after a stop by the operator. */
  async #mayRestart(signal: AbortSignal): Promise<boolean> {
    return await this.#container.inspect(signal).then(
      (facts) => facts !== undefined && stateOf(facts).state !== 'stopped',
      () => true,
    );
  }

  async #mustBlock(): Promise<boolean> {
    return (await this.holdFile.owner()) !== undefined && !this.#isUnblocked;
  }

  /**
   * Returns why the block is missing. The fence for lost data does without it, because the agent also
   * stops each etcd. It creates the data directory only against a restart: the operator may want to
   * move another one there, or to restore into it with etcd's tool.
   */
  async #followHoldFile(mayRestart = false): Promise<string | undefined> {
    if (!(await this.#mustBlock())) return await this.#block.remove().then(() => undefined);
    const { dataDir } = this.#options;
    const isForLostData = (await this.holdFile.owner()) === LOST_DATA;
    try {
      if (!isForLostData || mayRestart || (await pathExists(dataDir))) await this.#block.place();
    } catch (error) {
      if (!isForLostData) throw error;
      return messageOf(error);
    }
    return (await this.#block.isPlaced()) ? undefined : `${dataDir} does not exist`;
  }

  async #isKeptFromData(): Promise<boolean> {
    return (await this.#mustBlock()) && (await writersIn(directoriesOf(this.#options))).length === 0;
  }

  /** A restart policy repeats a blocked start without an end. */
  async #endFailingStarts(signal: AbortSignal): Promise<void> {
    if (await this.#isKeptFromData()) await this.#optional(this.#stopContainer(1, signal), signal);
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

  /** Resolves when the etcd that stays has opened its data, so that the block can return. */
  async #launch(signal: AbortSignal): Promise<void> {
    const { clock } = this.context;
    const { settleMs = DEFAULT_SETTLE_MS, startTimeoutSeconds, dataDir } = this.#options;
    const beganAtMs = clock.now();
    const isRunning = await this.#startContainer(signal);
    const startedAtMs = clock.now();
    let seenAtMs = startedAtMs;
    while (await isRunning()) {
      const waitedMs = clock.now() - startedAtMs;
      const [writer] = waitedMs < settleMs ? [] : await writersIn([memberDirOf(dataDir)]);
      if (writer !== undefined) {
        if (waitedMs >= (await this.#longestWaitMs(writer.pid, signal))) return;
        seenAtMs = clock.now();
      } else if (clock.now() - seenAtMs > startTimeoutSeconds * 1000) {
        throw await this.#failure(
          `has not opened ${dataDir} after ${startTimeoutSeconds} s`,
          beganAtMs,
          signal,
        );
      }
      await clock.sleep(writer === undefined ? POLL_MS : TRIAL_POLL_MS, signal);
    }
    throw await this.#failure('exited right after its start', beganAtMs, signal);
  }

  /** Returns the question whether this start still lasts. */
  async #startContainer(signal: AbortSignal): Promise<() => Promise<boolean>> {
    if (this.#unit !== undefined) {
      await this.#unit.start(signal);
      return () => this.#runsInUnit(signal);
    }
    await this.#container.start(signal).catch((cause: unknown) => {
      signal.throwIfAborted();
      throw new AgentError('ETCD_START_FAILED', messageOf(cause), { cause });
    });
    const pid = pidOfContainer(await this.#container.require(signal));
    const process = pid === undefined ? undefined : await identifyProcess(pid);
    return async () => process !== undefined && (await isAlive(process));
  }

  /** Returns for how long a start waits for another etcd than this one. */
  async #longestWaitMs(pid: number, signal: AbortSignal): Promise<number> {
    const timeoutMs = this.#options.startTimeoutSeconds * 1000;
    const isTrial = await isTrialEtcd(pid, await this.#optional(this.#container.inspect(signal), signal));
    return { no: 0, unknown: timeoutMs, yes: Math.max(timeoutMs, LONGEST_TRIAL_MS) }[isTrial];
  }

  async #failure(found: string, sinceMs: number, signal: AbortSignal): Promise<AgentError> {
    const log = await this.#container
      .require(signal)
      .then((facts) => this.#container.readLog(facts, sinceMs, signal))
      .then(reasonIn, messageOf);
    return new AgentError('ETCD_START_FAILED', `${this.#container.title} ${found}\n${log}`);
  }
}

async function writersIn(directories: readonly string[]): Promise<FileUser[]> {
  return (await processesUsing(directories)).filter(({ writing }) => writing);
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
