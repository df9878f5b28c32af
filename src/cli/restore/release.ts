import type { Command } from 'commander';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { HostRelease } from '../../formats/recovery/host-release.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession, Session } from '../session.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { confirmChange } from '../terminal/confirm.ts';
import { formatFields, indent, messageLines } from '../terminal/table.ts';

interface ReleaseCommandOptions {
  readonly keepStopped?: boolean;
  readonly yes?: boolean;
}

/** `lifeboat restore release` */
export function addReleaseCommand(restore: Command, run: RunInSession): void {
  restore
    .command('release')
    .description('Give up a restore, a rejoin or a hold on this host only; needs no other host')
    .argument('[operation]', 'ID of the restore or the rejoin (default: the one that blocks this host)')
    .option('--keep-stopped', 'do not start etcd')
    .option('--yes', 'do not prompt')
    .action((operation: string | undefined, options: ReleaseCommandOptions, command: Command) =>
      run(command, (session) => release(session, operation, options)),
    );
}

async function release(
  session: Session,
  operation: string | undefined,
  { keepStopped = false, yes }: ReleaseCommandOptions,
): Promise<number> {
  const { requestedBy } = session.surroundings;
  const input = {
    requestedBy,
    keepStopped,
    ...(operation === undefined ? {} : { operation: await wholeId(session, 'operations', operation) }),
  };
  const planned = await session.call('restore.release', input);
  if (!session.isJson) session.note(plannedText(planned, session.paint));
  const consequences = {
    action: `Release this host from ${planned.release.operation}; etcd ${planned.release.etcd}`,
    hosts: await session.thisHost(),
    lost: 'nothing: no data is moved or deleted',
  };
  await confirmChange(session, { consequences, question: 'Release this host?', yes });
  const { hash } = planned;
  const confirmed = {
    ...input,
    operation: planned.release.operation,
    ...(hash === undefined ? {} : { confirmed: hash }),
  };
  session.print(await session.call('restore.release', confirmed), releasedText);
  return 0;
}

type Release = ControlResult<'restore.release'>;

/** Describes what the command will do, and what stays as it is. */
function plannedText({ release: planned, next }: Release, paint: Paint): string[] {
  const { operation, kind, phase, failure } = planned;
  const where = phase === undefined ? '' : ` (${phase})`;
  return [
    `Release this host from ${kind === 'hold' ? `the hold of ${operation}` : `${operation}${where}`}.`,
    ...(failure === undefined ? [] : indent([`${failure.code}: ${failure.message}`])),
    ...(kind === 'restore'
      ? [
          'No other host is asked. If there are other hosts, check there which data they use: lifeboat restore status',
          'If they use other data than this host, keep etcd stopped here (--keep-stopped).',
        ]
      : []),
    '',
    ...indent(stateFields(planned)),
    ...(next.length === 0
      ? []
      : ['', 'The agent also accepts these commands now:', ...indent(commandLines(next, paint))]),
  ];
}

function releasedText({ release: released, startProblem, next }: Release, paint: Paint): string[] {
  return [
    `released from ${released.operation}`,
    ...indent(stateFields(released)),
    ...(startProblem === undefined ? [] : indent(messageLines(`etcd did not start: ${startProblem}`))),
    ...(next.length === 0 ? [] : ['', 'Next:', ...indent(commandLines(next, paint))]),
  ];
}

const DATA = {
  before: 'the data from before the operation',
  new: 'the new data of the operation',
  staged: 'new data that was never used',
  returned: 'the data that the undo returns to',
  none: 'no complete data',
} as const;

function stateFields({ data, left, etcd, stoppedBecause }: HostRelease): string[] {
  const cluster = data.clusterId === undefined ? '' : `, cluster ${data.clusterId}`;
  return formatFields([
    ['in place', `${data.path}: ${DATA[data.holds]}${cluster}`],
    ...left.map(({ path, holds }) => ['kept', `${path}: ${DATA[holds]}`] as const),
    ['etcd', stoppedBecause === undefined ? `${etcd} with the data in place` : `${etcd}: ${stoppedBecause}`],
  ]);
}
