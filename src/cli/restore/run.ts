import type { Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import { planHashBeginning } from '../../formats/recovery/plan-hash.ts';
import type { OperationPlan, UndoPlan } from '../../formats/recovery/plan.ts';
import { backupsOnly } from '../../host/supervisor/backups-only.ts';
import { wholeId } from '../ids/whole-id.ts';
import { isStandardInput, sendPath } from '../send-path.ts';
import type { RunInSession, Session } from '../session.ts';
import { HISTORY_OPTION, SKIP_OPTION, TIME_FORMS, withWholeId } from '../snapshot/choose/point-options.ts';
import { confirmPlan } from '../terminal/confirm.ts';
import { isInteractive } from '../terminal/terminal.ts';
import { addCleanCommand } from './clean.ts';
import { addOperationCommands } from './control.ts';
import { followOperation, withVerbose } from './follow-operation.ts';
import { givenPlanFlags, planRequestOf, type PlanOptions } from './plan-request.ts';
import { planSummary } from './plan-summary.ts';
import { planNextStep, planText } from './plan-text.ts';
import { addReleaseCommand } from './release.ts';

type RunOptions = PlanOptions & { readonly confirm?: string };
type ShowOptions = PlanOptions & { readonly undo?: string };

/** `lifeboat restore …` */
export function addRestoreCommands(program: Command, run: RunInSession): void {
  const restore = program
    .command('restore')
    .description('Restore the whole cluster from one snapshot or point in time');
  addPlanOptions(restore.command('plan'))
    .description('Show what a restore would do (read-only)')
    .option('--undo <operation>', 'plan to undo this finished restore')
    .action((options: ShowOptions, command: Command) =>
      run(command, async (session) => {
        printPlan(session, await planToShow(session, options));
        return 0;
      }),
    );
  withVerbose(addPlanOptions(restore.command('run')))
    .description('Restore the cluster; Ctrl-C does not stop the restore')
    .option('--confirm <hash>', 'run the plan with this hash without a prompt; allows no option of a plan')
    .action((options: RunOptions, command: Command) =>
      run(command, (session) => runRestore(session, options)),
    );
  withVerbose(restore.command('undo'))
    .description('Undo a finished restore: return to the old data')
    .argument('<operation>', 'ID of the restore')
    .option('--without <host...>', 'leave out these dead hosts')
    .action((operation: string, options: UndoOptions, command: Command) =>
      run(command, async (session) => {
        requireTerminal(session, `restore plan --undo ${operation}`);
        return await confirmAndRun(session, await makeUndoPlan(session, operation, options));
      }),
    );
  addOperationCommands(restore, run);
  addReleaseCommand(restore, run);
  addCleanCommand(restore, run);
}

function addPlanOptions(command: Command): Command {
  return command
    .option(
      '--snapshot <id>',
      'restore this snapshot, from any host, or latest (the default without the log)',
    )
    .option('--at <time>', `restore this point: ${TIME_FORMS} (replays the log)`)
    .option('--revision <n>', 'restore this revision, from the log or from inside a snapshot')
    .option('--history <id>', HISTORY_OPTION)
    .option('--skip-unreadable', SKIP_OPTION)
    .option('--file <path>', 'restore this snapshot file or copied data directory; - reads standard input')
    .option('--from-member [agent]', 'restore the data of this member (default: the newest data)')
    .option('--skip-hash-check', 'accept a snapshot without a hash; requires --reason')
    .option('--reason <text>', 'why you skip the hash check; recorded in the audit log')
    .option('--discard-current', 'restore even if the cluster has quorum')
    .option('--allow-foreign', 'accept a snapshot from another cluster')
    .option('--allow-newer-snapshot', 'accept a snapshot from a newer etcd version')
    .option('--allow-untested-etcd', 'accept an etcd release that is newer than the tested ones')
    .option('--disarm-alarms', 'clear the etcd alarms in the snapshot')
    .option('--bump-revision <n>', 'increase the revision by <n> (default: at least 1,000,000,000)')
    .option('--no-bump-revision', 'do not increase the revision; you must restart all etcd clients')
    .option('--no-test-restore', 'do not start a temporary etcd on the snapshot first')
    .option('--without <host...>', 'leave out these dead hosts');
}

interface UndoOptions {
  readonly without?: readonly string[];
}

async function planToShow(session: Session, { undo, ...options }: ShowOptions): Promise<OperationPlan> {
  if (undo === undefined) return await makePlan(session, options);
  const { without, ...others } = options;
  const useless = givenPlanFlags(others);
  if (useless.length > 0)
    throw new AgentError('USAGE', `--undo allows only --without: leave out ${useless.join(', ')}`);
  return await makeUndoPlan(session, undo, without === undefined ? {} : { without });
}

async function makePlan(session: Session, options: PlanOptions): Promise<OperationPlan> {
  const { workingDirectory, clock } = session.surroundings;
  const request = planRequestOf(options, workingDirectory, clock.now());
  const { source } = request;
  if (source.from === 'point') {
    const point = await withWholeId(session, 'snapshots-anywhere', source.point);
    return await session.call('restore.plan', { ...request, source: { from: 'point', point } });
  }
  if (source.from === 'file')
    return await sendPath(session, source.path, (given) => session.call('restore.plan', request, { given }));
  if (source.from !== 'snapshot') return await session.call('restore.plan', request);
  const id = await wholeId(session, 'snapshots-anywhere', source.id);
  return await session.call('restore.plan', { ...request, source: { from: 'snapshot', id } });
}

async function makeUndoPlan(
  session: Session,
  typed: string,
  { without = [] }: UndoOptions,
): Promise<UndoPlan> {
  const operation = await wholeId(session, 'operations', typed);
  return await session.call('restore.undo.plan', { operation, without: [...new Set(without)] });
}

async function runRestore(session: Session, options: RunOptions): Promise<number> {
  if (options.confirm !== undefined) return await runPlan(session, confirmedHash(options.confirm, options));
  const asking = isStandardInput(options.file) ? session.withKeyboard() : session;
  const requirePrompt = (): void => {
    requireTerminal(asking, 'restore plan', givenPlanFlags(options).length > 0);
  };
  if (!asking.canAsk && !(await restoresByHand(session))) requirePrompt();
  const plan = await makePlan(session, options);
  const { byHand } = plan.measured;
  if (byHand !== undefined) {
    printPlan(session, plan);
    throw backupsOnly(byHand.because.join(', '));
  }
  requirePrompt();
  return await confirmAndRun(asking, plan);
}

async function restoresByHand(session: Session): Promise<boolean> {
  return (await session.call('status', {}).catch(() => undefined))?.etcd.restoresByHand === true;
}

function printPlan(session: Session, plan: OperationPlan): void {
  session.print(plan, (made, paint) => [
    ...(session.isVerbose ? planText : planSummary)(made, paint),
    ...planNextStep(made, session.commandPrefix),
  ]);
}

async function runPlan(session: Session, planHash: string): Promise<number> {
  const { requestedBy } = session.surroundings;
  return await followOperation(session, 'restore.run', { planHash, requestedBy });
}

/** Rejects other options beside the hash: they could not change the confirmed plan. */
function confirmedHash(hash: string, options: PlanOptions): string {
  const others = givenPlanFlags(options);
  if (others.length > 0) {
    throw new AgentError(
      'USAGE',
      `--confirm allows no other options, because the plan contains them: leave out ${others.join(', ')}`,
    );
  }
  if (planHashBeginning.safeParse(hash).success) return hash;
  throw new AgentError(
    'USAGE',
    `--confirm ${hash}: must be the hash that \`lifeboat restore plan\` prints, or at least its first 8 characters`,
  );
}

/** @throws {AgentError} `USAGE` without a terminal, with the commands to use instead. */
function requireTerminal(session: Session, planCommand: string, hasOptions = false): void {
  if (!session.isJson && isInteractive(session.surroundings.terminal)) return;
  throw new AgentError(
    'USAGE',
    `cannot prompt without a terminal: run \`lifeboat ${planCommand}\`${hasOptions ? ' with the same options' : ''}, read the plan, then run \`lifeboat restore run --confirm HASH\``,
  );
}

async function confirmAndRun(session: Session, plan: OperationPlan): Promise<number> {
  const { paint, isVerbose } = session;
  // The details push the loss off the screen, so the summary follows them.
  session.printText([
    ...(isVerbose ? [...planText(plan, paint), ''] : []),
    ...planSummary(plan, paint, isVerbose),
  ]);
  await confirmPlan(session, plan.hash);
  return await runPlan(session, plan.hash);
}
