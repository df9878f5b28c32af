import type { Log } from '../../../base/log/log.ts';
import type { RepeatedJob } from '../../../base/tasks/repeat.ts';
import type { KnownOutcome } from '../../../formats/recovery/messages.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { chooseFollowUp, isTurnToTakeOver } from '../protocol/learn-outcome.ts';
import type { LocalOperation } from './local-operation.ts';
import type { Operations } from './operations.ts';

interface Asking {
  readonly operations: Operations;
  readonly call: CallAgent;
  readonly log: Log;
  readonly agent: string;
  /** How long a host waits without a coordinator before it takes over. 0: never. */
  readonly takeoverAfterMs: number;
}

const POLL_INTERVAL_MS = 2000;
const ASK_TIMEOUT_MS = 5000;

/**
 * Asks all agents for the outcome of the active operation while this host does not coordinate it.
 * Adopts an abort or an acceptance. If the outcome is unknown and the operation has no coordinator,
 * this host takes over when its turn comes.
 */
export function askForOutcomes(asking: Asking): RepeatedJob {
  const step = async (signal: AbortSignal): Promise<void> => {
    const operation = asking.operations.active;
    if (operation?.isCoordinating === false) await followUp(asking, operation, signal);
  };
  const what = 'determine the outcome of the restore';
  return { what, firstWaitMs: POLL_INTERVAL_MS, everyMs: POLL_INTERVAL_MS, step };
}

async function followUp(asking: Asking, operation: LocalOperation, signal: AbortSignal): Promise<void> {
  const outcomes = await outcomesOf(asking.call, operation, signal);
  const action = chooseFollowUp(outcomes);
  if (action === 'abort' || action === 'finish') {
    await asking.operations.learn(operation, action);
    return;
  }
  if (action === 'wait' || (action === 'lead' && !isItsTurn(asking, operation))) return;
  const seconds = Math.round(operation.participant.coordinatorSilentMs / 1000);
  asking.log.warn(
    { operation: operation.id, seconds },
    'the restore has no active coordinator; this host takes over',
  );
  await asking.operations.takeOver(operation, {
    known: outcomes.flatMap(({ epoch }) => epoch ?? []),
    requestedBy: `${asking.agent}, automatically after ${seconds} s without a coordinator`,
  });
}

/**
 * Asks every host of the operation for the outcome. Hosts that do not respond count as not knowing
 * it.
 */
export async function outcomesOf(
  call: CallAgent,
  { id, plan }: LocalOperation,
  signal: AbortSignal,
): Promise<KnownOutcome[]> {
  const answers = await Promise.all(
    plan.decided.hosts.map(({ agent }) =>
      call(agent, 'restore.outcome', { operation: id }, { timeoutMs: ASK_TIMEOUT_MS, signal })
        // The host is unreachable or runs another release. Another host may know the outcome.
        .catch(() => ({ known: false })),
    ),
  );
  signal.throwIfAborted();
  return answers;
}

function isItsTurn({ agent, takeoverAfterMs }: Asking, { participant, plan }: LocalOperation): boolean {
  const hosts = plan.decided.hosts.map((host) => host.agent);
  const { coordinatorSilentMs, state } = participant;
  return isTurnToTakeOver(agent, hosts, { gone: state.epoch.agent, coordinatorSilentMs, takeoverAfterMs });
}
