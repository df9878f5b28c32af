import { messageOf } from '../base/errors/agent-error.ts';
import { isJournal } from '../base/log/logger.ts';
import type { ThreadProgram } from '../base/threads/run-in-thread.ts';
import { systemClock } from '../base/time/clock.ts';
import { sleepUnlessAborted } from '../base/time/time-limit.ts';
import type { LastReload } from '../formats/methods/control.ts';
import { takeEnvironment } from '../host/config/load/environment.ts';
import { startAgent, type Agent } from './agent.ts';
import { disableIncrementalMarking } from './garbage-collection.ts';
import type { AgentOptions } from './parts/agent-options.ts';
import { ConfigInForce } from './reload/config-in-force.ts';

interface RunAgentOptions {
  readonly configFile: string;
  readonly threadProgram: ThreadProgram;
  /** See `RemoteCalls`. */
  readonly remoteProgram: ThreadProgram;
  /** Aborted when the agent must stop. */
  readonly signal: AbortSignal;
  /** Registers the function that applies a changed configuration. */
  readonly onReload: (reload: () => void) => void;
}

/** Everything except the settings. */
type Surroundings = Omit<AgentOptions, 'config' | 'configInForce' | 'log' | 'isReload'>;

const IDLE_CHECK_MS = 500;
/** Between two reloads, because peers can cause them. */
const RELOAD_PAUSE_MS = 3000;

/**
 * Runs the agent until the signal is aborted. After a change of the configuration, closes all parts and opens them again
 * in the same process.
 *
 * @returns The exit status.
 * @throws {AgentError} if the agent cannot start. All parts are closed again.
 */
export async function runAgent({ onReload, ...options }: RunAgentOptions): Promise<number> {
  disableIncrementalMarking();
  const requests = new ReloadRequests(options.signal);
  const environment = takeEnvironment();
  const surroundings = { ...options, environment, reload: requests.add, lastReload: () => requests.last };
  onReload(requests.add);
  let settings = await ConfigInForce.read({
    configFile: options.configFile,
    clock: systemClock,
    hasPriorities: isJournal(environment.journalStream),
  });
  // By default, Node ends the process. One failed task must not end a restore or the snapshots.
  process.on('unhandledRejection', (error) => {
    settings.log.error({ err: error }, 'a background task failed unexpectedly; the agent goes on');
  });
  // Node then prints the stack as plain text, and ends the process.
  process.on('uncaughtExceptionMonitor', (error) => {
    settings.log.error({ err: error }, 'the agent has crashed');
  });
  let agent = await start(surroundings, settings, false);
  while (await requests.next()) {
    const { found, problem } = await settings.readAgain();
    if (found === undefined) requests.end(problem);
    if (found === undefined || !(await closeWhenIdle(agent, settings, requests))) continue;
    const started = await startAgain(surroundings, found, settings);
    ({ agent, settings } = started);
    requests.end(started.problem);
    await sleepUnlessAborted(systemClock, RELOAD_PAUSE_MS, options.signal);
  }
  settings.log.info({}, 'agent is stopping');
  await agent.stop();
  settings.log.flush();
  return 0;
}

async function start(surroundings: Surroundings, settings: ConfigInForce, isReload: boolean): Promise<Agent> {
  const { config, log } = settings;
  return await startAgent({ ...surroundings, config, log, configInForce: settings, isReload });
}

/** Waits for running work, then closes the agent. Returns false if there is a new request, or the agent must stop. */
async function closeWhenIdle(
  agent: Agent,
  { log }: ConfigInForce,
  requests: ReloadRequests,
): Promise<boolean> {
  let waitsFor: string | undefined;
  while (!requests.isInterrupted) {
    const work = agent.runningWork();
    requests.waitFor(work);
    if (work === undefined && (await agent.closeForReload())) return true;
    if (work !== undefined && work !== waitsFor)
      log.info({ waitsFor: work }, 'the new configuration waits for running work');
    waitsFor = work;
    await systemClock.sleep(IDLE_CHECK_MS);
  }
  return false;
}

/**
 * Starts the agent with new settings. If that fails, starts it with the old ones.
 *
 * @throws {AgentError} if the old ones do not work any more either.
 */
async function startAgain(
  surroundings: Surroundings,
  found: ConfigInForce,
  old: ConfigInForce,
): Promise<{ readonly agent: Agent; readonly settings: ConfigInForce; readonly problem?: string }> {
  try {
    return { agent: await start(surroundings, found, true), settings: found };
  } catch (error) {
    if (surroundings.signal.aborted) throw error;
    old.log.error({ err: error }, 'the agent cannot start with the new configuration; the old settings stay');
    const problem = `the agent cannot start with the new ones: ${messageOf(error)}`;
    return { agent: await start(surroundings, old, true), settings: old, problem };
  }
}

/**
 * Requests to apply a changed configuration, and the state of the last one. Requests that arrive
 * before `next` count as one.
 */
class ReloadRequests {
  readonly #signal: AbortSignal;
  #isWaiting = false;
  #last: LastReload = { beganAtMs: 0, state: 'applied' };
  #wake = (): void => undefined;

  /** @param signal - Aborted when the agent must stop. */
  constructor(signal: AbortSignal) {
    this.#signal = signal;
    signal.addEventListener('abort', () => {
      this.#wake();
    });
  }

  /** Whether a request waits, or the agent must stop. */
  get isInterrupted(): boolean {
    return this.#isWaiting || this.#signal.aborted;
  }

  get last(): LastReload {
    return this.#last;
  }

  waitFor(work: string | undefined): void {
    this.#last = { beganAtMs: this.#last.beganAtMs, state: 'applying', waitsFor: work };
  }

  /** @param problem - Why the old settings stay, if they do. */
  end(problem: string | undefined): void {
    const state = problem === undefined ? 'applied' : 'refused';
    this.#last = { beganAtMs: this.#last.beganAtMs, state, problem };
  }

  readonly add = (): void => {
    this.#isWaiting = true;
    this.#wake();
  };

  /** Waits for a request. Returns false if the agent must stop. */
  async next(): Promise<boolean> {
    if (!this.isInterrupted) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    this.#isWaiting = false;
    this.#last = { beganAtMs: systemClock.now(), state: 'applying' };
    return !this.#signal.aborted;
  }
}
