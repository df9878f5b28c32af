import type { ThreadProgram } from '../base/threads/run-in-thread.ts';
import { systemClock } from '../base/time/clock.ts';
import { sleepUnlessAborted } from '../base/time/time-limit.ts';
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
  const surroundings = { ...options, environment: takeEnvironment(), reload: requests.add };
  onReload(requests.add);
  let settings = await ConfigInForce.read({ configFile: options.configFile, clock: systemClock });
  // By default, Node ends the process. One failed task must not end a restore or the snapshots.
  process.on('unhandledRejection', (error) => {
    settings.log.error({ err: error }, 'a background task failed unexpectedly; the agent goes on');
  });
  let agent = await start(surroundings, settings, false);
  while (await requests.next()) {
    const found = await settings.readAgain();
    if (found === undefined || !(await closeWhenIdle(agent, settings, requests))) continue;
    ({ agent, settings } = await startAgain(surroundings, found, settings));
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
): Promise<{ readonly agent: Agent; readonly settings: ConfigInForce }> {
  try {
    return { agent: await start(surroundings, found, true), settings: found };
  } catch (error) {
    if (surroundings.signal.aborted) throw error;
    old.log.error({ err: error }, 'the agent cannot start with the new configuration; the old settings stay');
    return { agent: await start(surroundings, old, true), settings: old };
  }
}

/** Requests to apply a changed configuration. Requests that arrive before `next` count as one. */
class ReloadRequests {
  readonly #signal: AbortSignal;
  #isWaiting = false;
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
    return !this.#signal.aborted;
  }
}
