import { Option, type Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { TakeoverOrder } from '../../formats/recovery/journal.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { lossNumber } from '../../health/assessment/loss/loss-text.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession, Session } from '../session.ts';
import { confirmChange, type Consequences } from '../terminal/confirm.ts';
import { hostsText } from '../terminal/hosts-text.ts';
import { withRemainingWork } from './after-finish.ts';
import { followOperation, withVerbose } from './follow-operation.ts';
import { operationText } from './operation-text.ts';

interface ControlOptions {
  readonly without?: string[];
  readonly forceOutcome?: TakeoverOrder['outcome'];
  readonly reason?: string;
  readonly yes?: boolean;
}

type ControlCommand = (
  session: Session,
  operation: string | undefined,
  options: ControlOptions,
) => Promise<number>;

/** `lifeboat restore status|watch|abort|accept|rollback|resume|takeover`: the commands for an existing restore. */
export function addOperationCommands(restore: Command, run: RunInSession): void {
  restore
    .command('status')
    .description('Show all restores and the next command for each')
    .action((_options: object, command: Command) =>
      run(command, async (session) => {
        await printOperations(session, await session.call('restore.status', {}));
        return 0;
      }),
    );
  const add = (name: string, description: string, execute: ControlCommand): Command =>
    withVerbose(restore.command(name))
      .description(description)
      .argument('[operation]', 'ID of the restore (default: the latest)')
      .action((operation: string | undefined, options: ControlOptions, command: Command) =>
        run(command, async (session) => {
          const whole = operation && (await wholeId(session, 'operations', operation));
          return await execute(session, whole, options);
        }),
      );
  add('watch', 'Follow a running restore; Ctrl-C does not stop it', watch);
  add('abort', 'Abort a restore that is not decided yet', abort);
  withHosts(add('accept', 'Keep the new cluster, even if a host is missing', accept));
  withHosts(add('rollback', 'Return to the old data, even if a host is missing', rollback));
  withYes(add('resume', 'Resume a restore that is stuck or has no coordinator', resume));
  withHosts(
    add('takeover', 'Make this host the coordinator of a restore', takeOver)
      .addOption(
        new Option(
          '--force-outcome <outcome>',
          'decide without a majority of the hosts; requires --without and --reason',
        ).choices(['commit', 'abort']),
      )
      .option('--reason <text>', 'how you know that these hosts are dead; recorded in the audit log'),
  );
}

function withHosts(command: Command): Command {
  return withYes(command.option('--without <host...>', 'continue without these dead hosts'));
}

function withYes(command: Command): Command {
  return command.option('--yes', 'do not prompt');
}

/** A silent etcd must not delay the list. */
const PROBLEMS_TIMEOUT_MS = 2000;

async function printOperations(session: Session, status: ControlResult<'restore.status'>): Promise<void> {
  const newest = status.operations.toSorted((a, b) => a.startedAt.localeCompare(b.startedAt)).at(-1);
  const signal = AbortSignal.timeout(PROBLEMS_TIMEOUT_MS);
  const shown = newest && (await withRemainingWork(session, newest, { signal }));
  const all = status.operations.map((view) => (view.operation === shown?.operation ? shown : view));
  const nowMs = session.surroundings.clock.now();
  session.print({ ...status, operations: all }, ({ operations }, paint) =>
    operations.length === 0
      ? ['no restores on this host']
      : operations.flatMap((view, index) => [
          ...(index === 0 ? [] : ['']),
          ...operationText(view, nowMs, { paint, isVerbose: session.isVerbose }),
        ]),
  );
}

const watch: ControlCommand = async (session, operation) =>
  await followOperation(session, 'restore.watch', named(operation));

const abort: ControlCommand = async (session, operation) => {
  const { requestedBy } = session.surroundings;
  const request = { ...named(operation), kind: 'abort' as const, without: [], requestedBy };
  return await followOperation(session, 'restore.request', request, 'aborted');
};

const accept: ControlCommand = async (session, operation, options) => {
  const { without = [] } = options;
  const view = await confirmed(session, operation, options, (found) => acceptance(found, without));
  const { requestedBy } = session.surroundings;
  const request = { operation: view.operation, kind: 'accept', without, requestedBy } as const;
  return await followOperation(session, 'restore.request', request, 'finished');
};

const rollback: ControlCommand = async (session, operation, options) => {
  const { without = [] } = options;
  const view = await confirmed(session, operation, options, (found) => returnToOldData(found, without));
  const { requestedBy } = session.surroundings;
  const request = { operation: view.operation, kind: 'rollback', without, requestedBy } as const;
  return await followOperation(session, 'restore.request', request, 'rolled-back');
};

const resume: ControlCommand = async (session, operation, options) => {
  const view = await confirmed(session, operation, options, resumption);
  const { requestedBy } = session.surroundings;
  return await followOperation(session, 'restore.resume', { operation: view.operation, requestedBy });
};

const takeOver: ControlCommand = async (session, operation, options) => {
  const order = orderOf(options);
  const view = await confirmed(session, operation, options, (found) => takeover(found, order));
  const { requestedBy } = session.surroundings;
  const request = { operation: view.operation, requestedBy, ...(order === undefined ? {} : { order }) };
  return await followOperation(session, 'restore.takeover', request);
};

type ForcedOrder = TakeoverOrder & { readonly reason: string };

function orderOf({ forceOutcome: outcome, without, reason }: ControlOptions): ForcedOrder | undefined {
  if (outcome === undefined && without === undefined && reason === undefined) return undefined;
  if (outcome === undefined || without === undefined || reason === undefined) {
    throw new AgentError(
      'USAGE',
      '--force-outcome, --without and --reason must be used together: the outcome, the dead hosts, and how you know that they are dead',
    );
  }
  if (reason.trim() !== '') return { outcome, without, reason };
  throw new AgentError('USAGE', '--reason is empty: state how you know that these hosts are dead');
}

interface Change {
  readonly consequences: Consequences;
  /** What else the operator must know. Also shown with `--yes`. */
  readonly notes: readonly string[];
}

/**
 * Shows what the command will do and asks for confirmation.
 *
 * @throws {AgentError} `USAGE` without a terminal and `--yes`; `CANCELLED`; `OPERATION_UNKNOWN`.
 */
async function confirmed(
  session: Session,
  operation: string | undefined,
  { yes }: ControlOptions,
  changeOf: (view: OperationView) => Change,
): Promise<OperationView> {
  const { operations } = await session.call('restore.status', {});
  const view =
    operation === undefined ? operations[0] : operations.find((each) => each.operation === operation);
  if (view === undefined) {
    throw new AgentError(
      'OPERATION_UNKNOWN',
      operation === undefined
        ? 'there are no restores on this host'
        : `there is no restore ${operation} on this host`,
    );
  }
  const { consequences, notes } = changeOf(view);
  session.note([`${consequences.action}.`, ...notes]);
  await confirmChange(session, { consequences, question: 'Continue?', yes });
  return view;
}

function named(operation: string | undefined): { operation?: string } {
  return operation === undefined ? {} : { operation };
}

function acceptance(view: OperationView, without: readonly string[]): Change {
  const isUndo = view.undoes !== undefined;
  return {
    consequences: {
      action: `Keep the ${isUndo ? 'old' : 'new'} cluster of ${view.operation}`,
      hosts: hostsText(remainingHosts(view, without)),
      lost: isUndo ? 'the way back: this cannot be undone' : 'nothing: the old data stays on every host',
    },
    notes: [
      'The new cluster must pass its checks. If it fails again, nothing changes, and you can choose again.',
      ...withoutText(
        without,
        'Each of these hosts joins the new cluster when its agent is back. Replace a host that does not come back.',
      ),
      ...(isUndo ? [] : [`To return to the old data later: lifeboat restore undo ${view.operation}`]),
    ],
  };
}

function returnToOldData(view: OperationView, without: readonly string[]): Change {
  return {
    consequences: {
      action: `Return to the data from before ${view.operation}`,
      hosts: hostsText(remainingHosts(view, without)),
      lost: 'the writes since then: they are set aside, not deleted',
    },
    notes: [
      `This stops the ${view.undoes === undefined ? 'new' : 'old'} cluster.`,
      ...withoutText(
        without,
        'They must not run the new data: keep them switched off until the other agents can reach their agents.',
      ),
    ],
  };
}

function resumption(view: OperationView): Change {
  return {
    consequences: {
      action: `Continue ${view.operation}, with this host as coordinator`,
      ...consequencesOfContinuing(view),
    },
    notes: [`Its phase is ${view.phase}.`, CONTINUATION, 'Failed steps are retried.'],
  };
}

function takeover(view: OperationView, order: TakeoverOrder | undefined): Change {
  const { operation, phase, coordinator = 'unknown' } = view;
  const notes = [`Its phase is ${phase}. Its coordinator was ${coordinator}.`];
  if (order === undefined) {
    const action = `Make this host the coordinator of ${operation}`;
    return {
      consequences: { action, ...consequencesOfContinuing(view) },
      notes: [...notes, CONTINUATION],
    };
  }
  const hosts = remainingHosts(view, order.without);
  return {
    consequences: {
      action: `Decide ${operation} without a majority: ${order.outcome}`,
      hosts: hostsText(hosts),
      lost: 'unknown: see above',
    },
    notes: [
      ...notes,
      'An earlier decision that one of the remaining hosts knows takes precedence.',
      `You declare ${list(order.without)} dead (${order.reason ?? 'no reason given'}). If they decided otherwise and come back, two clusters will run.`,
    ],
  };
}

const CONTINUATION =
  'If a majority of its hosts may have made a decision, the restore continues with it. Otherwise every host returns to its old state.';

function consequencesOfContinuing(view: OperationView): Omit<Consequences, 'action'> {
  return {
    hosts: hostsText(remainingHosts(view, [])),
    lost: `${lossNumber(view)} if the restore continues, else nothing`,
  };
}

function withoutText(without: readonly string[], consequence: string): string[] {
  return without.length === 0 ? [] : [`Do not wait for ${list(without)}. ${consequence}`];
}

function remainingHosts({ hosts }: OperationView, without: readonly string[]): string[] {
  return hosts.map(({ agent }) => agent).filter((agent) => !without.includes(agent));
}

function list(names: readonly string[]): string {
  if (names.length < 2) return names[0] ?? 'no host';
  return `${names.slice(0, -1).join(', ')} and ${names.at(-1) ?? ''}`;
}
