import type { Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { ControlParams } from '../../formats/methods/control.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { callAgent } from '../control-client.ts';
import {
  exitStatusOfError,
  exitStatusOfPhase,
  exitStatusOfWanted,
  READER_GONE_EXIT_STATUS,
} from '../exit-status.ts';
import type { Session } from '../session.ts';
import { interruptedBy, SIGNAL_EXIT_STATUS } from '../stop-signals.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { indent } from '../terminal/table.ts';
import { withRemainingWork } from './after-finish.ts';
import { openOperationDisplay, type OperationDisplay } from './operation-display.ts';
import { operationText } from './operation-text.ts';

type FollowMethod =
  'restore.run' | 'restore.watch' | 'restore.request' | 'restore.takeover' | 'restore.resume';

const CONNECTION_ERRORS: readonly string[] = ['AGENT_UNREACHABLE', 'CANCELLED'];

/** Adds the option of the commands that call `followOperation`. */
export function withVerbose(command: Command): Command {
  return command.option('--verbose', 'print each step of each host');
}

/**
 * Shows the progress of an operation until it ends. A signal ends only this command: the agents continue.
 *
 * @param wanted - The only final phase that counts as success. Default: the cluster is restored.
 * @returns The exit status for the final phase. After a signal, the exit status of the signal, because the outcome
 *   is unknown.
 */
export async function followOperation<M extends FollowMethod>(
  session: Session,
  method: M,
  params: ControlParams<M>,
  wanted?: OperationView['phase'],
): Promise<number> {
  const { signals, stdoutGone } = session.surroundings;
  const socketPath = await session.socketPath();
  using detach = interruptedBy(['SIGINT', 'SIGTERM', 'SIGHUP'], signals);
  let latest: OperationView | undefined;
  const display = displayFor(session);
  try {
    const final = await callAgent<FollowMethod>({
      socketPath,
      method,
      params,
      signal: AbortSignal.any([detach.signal, stdoutGone]),
      onProgress: ({ operation }) => {
        if (operation === undefined) return;
        latest = operation;
        display.show(operation);
      },
    });
    // With `-o json`, the result below is already the last change.
    if (!session.isJson) display.show(final);
    display.clear();
    const nowMs = session.surroundings.clock.now();
    session.print(await withRemainingWork(session, final), (view, paint) =>
      operationText(view, nowMs, { paint, isVerbose: session.isVerbose }),
    );
    if (final.hosts.some((host) => (host.apiServerProblem ?? host.endpointProblem) !== undefined))
      return exitStatusOfError('RESTORE_STEP_FAILED');
    return wanted === undefined ? exitStatusOfPhase(final.phase) : exitStatusOfWanted(final.phase, wanted);
  } catch (error) {
    display.clear();
    const isRefused = error instanceof AgentError && !CONNECTION_ERRORS.includes(error.code);
    printNextCommands(session, { method, latest, isRefused });
    if (detach.received !== undefined) return SIGNAL_EXIT_STATUS[detach.received];
    if (stdoutGone.aborted) return READER_GONE_EXIT_STATUS;
    throw error;
  }
}

interface Interrupted {
  readonly method: FollowMethod;
  readonly latest: OperationView | undefined;
  /** Whether the agent answered with an error. */
  readonly isRefused: boolean;
}

function displayFor(session: Session): OperationDisplay {
  const { terminal, clock } = session.surroundings;
  if (!session.isJson) return openOperationDisplay(terminal.stderr, clock, session);
  return {
    show: (view) => {
      session.printJson(view);
    },
    clear: () => undefined,
  };
}

/** Prints the commands that the operation allows in its last known phase. */
function printNextCommands(session: Session, { method, latest, isRefused }: Interrupted): void {
  if (latest !== undefined) {
    session.note([
      `Restore ${latest.operation} continues without this command (phase: ${latest.phase}).`,
      'Next:',
      ...indent(commandLines(latest.next, session.paint)),
    ]);
  } else if (method === 'restore.run' && !isRefused) {
    session.note([`The restore may have started. To check: ${session.commandPrefix} restore status`]);
  }
}
