import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { LastReload } from '../../formats/methods/control.ts';
import { identifyProcess, isAlive, sendSignal } from '../../host/procfs/process-identity.ts';
import { callAgent } from '../control-client.ts';
import { readConfig } from '../read-config.ts';
import type { Session } from '../session.ts';
import { messageLines } from '../terminal/table.ts';

const POLL_MS = 100;
const ANSWER_TIMEOUT_MS = 10_000;
/** `systemctl reload` prints nothing while it waits, and a restore that is stuck never ends. */
const WORK_LIMIT_MS = 60_000;
/** Also leaves time to open the parts again. Must stay below `TimeoutStartSec` of the unit. */
const LIMIT_MS = 120_000;
/** An idle agent of an earlier release closes its socket within this time, if the file has changed. */
const EARLIER_RELEASE_MS = 5000;

/**
 * `silent`: the socket is closed, as in the middle of a reload. `earlier release`: the agent runs
 * since before an upgrade, and does not know the question.
 */
type Answer = LastReload | 'silent' | 'earlier release';

interface Seen {
  readonly answer: Answer;
  readonly sentAtMs: number;
  readonly waitedMs: number;
  /** Whether the socket was closed at an earlier look. */
  readonly wasSilent: boolean;
}

interface Outcome {
  readonly exitStatus: 0 | 1;
  readonly message?: string;
}

/**
 * Makes the agent apply its configuration file, and waits for the result. Uses SIGHUP, which an
 * agent of an earlier release knows, too. Prints nothing if the new settings are in force.
 *
 * @returns The exit status.
 * @throws {AgentError} The errors of `loadConfig`, or `USAGE`. The agent then gets no signal.
 */
export async function reloadAgent(session: Session, pid: string): Promise<number> {
  const { clock } = session.surroundings;
  const agent = /^[1-9]\d*$/.test(pid) ? await identifyProcess(Number(pid)) : undefined;
  if (agent === undefined) throw new AgentError('USAGE', `no process has the ID ${JSON.stringify(pid)}`);
  const socketPath = await readSocketPath(session);
  const sentAtMs = clock.now();
  sendSignal(agent.pid, 'SIGHUP');
  let wasSilent = false;
  // systemd starts a crashed agent again only after this command has ended.
  while (await isAlive(agent)) {
    const answer = await ask(socketPath);
    const outcome = outcomeOfReload({ answer, sentAtMs, waitedMs: clock.now() - sentAtMs, wasSilent });
    if (outcome?.message !== undefined) session.note(messageLines(outcome.message));
    if (outcome !== undefined) return outcome.exitStatus;
    wasSilent ||= answer === 'silent';
    await clock.sleep(POLL_MS);
  }
  session.note(['The agent has ended during the reload. Its log has the cause.']);
  return 1;
}

async function readSocketPath(session: Session): Promise<string> {
  try {
    // The agent decides about a mixture of recipients, and logs the warnings.
    return (await readConfig(session.configFile, { toleratesMixture: true })).agent.controlSocket;
  } catch (error) {
    session.note(['The agent does not apply this file.']);
    throw error;
  }
}

async function ask(socketPath: string): Promise<Answer> {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  try {
    return await callAgent({ socketPath, method: 'agent.last-reload', params: {}, signal });
  } catch (error) {
    return asAgentError(error).code === 'METHOD_UNKNOWN' ? 'earlier release' : 'silent';
  }
}

/** Returns `undefined` while the command must wait. */
export function outcomeOfReload({ answer, sentAtMs, waitedMs, wasSilent }: Seen): Outcome | undefined {
  if (answer === 'earlier release') {
    const message =
      'The file is valid, and the agent got the signal. It runs an earlier release, so only its log tells whether the new settings are in force.';
    return wasSilent || waitedMs >= EARLIER_RELEASE_MS ? { exitStatus: 0, message } : undefined;
  }
  const told =
    answer !== 'silent' && answer.beganAtMs >= sentAtMs ? toldOutcome(answer, waitedMs) : undefined;
  if (told !== undefined || waitedMs < LIMIT_MS) return told;
  return {
    exitStatus: 1,
    message: `The agent has not confirmed the new settings within ${LIMIT_MS / 1000} s. Its log tells whether they are in force.`,
  };
}

function toldOutcome({ state, waitsFor, problem = '' }: LastReload, waitedMs: number): Outcome | undefined {
  if (state === 'applied') return { exitStatus: 0 };
  if (state === 'refused') return { exitStatus: 1, message: `The old settings stay: ${problem}` };
  if (waitsFor === undefined || waitedMs < WORK_LIMIT_MS) return undefined;
  return {
    exitStatus: 1,
    message: `The new settings are not in force yet. The agent applies them by itself when ${waitsFor} has ended.`,
  };
}
