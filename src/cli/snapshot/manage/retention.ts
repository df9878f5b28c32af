import type { Command } from 'commander';
import { readCredentials } from '../../../backup/stores/remote/read-credentials.ts';
import type { S3Credentials } from '../../../backup/stores/remote/remote-settings.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes } from '../../../base/text/units.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import { shortIdsAmong } from '../../ids/short-ids.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession, Session } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { confirmChange } from '../../terminal/confirm.ts';
import { formatTable } from '../../terminal/table.ts';
import { formatSnapshotAge } from '../../terminal/times.ts';
import { readSecretFile } from '../choose/read-secret-file.ts';

type PruneResult = ControlResult<'snapshot.prune-offsite'>;
type Pruned = PruneResult['snapshots'][number];
type Leftover = NonNullable<PruneResult['leftovers']>[number];

interface OffsiteOptions {
  readonly offsite?: boolean;
  readonly credentialsFile?: string;
}

interface PruneOptions extends OffsiteOptions {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const CREDENTIALS_OPTION = [
  '--credentials-file <path>',
  'with --offsite: credentials that may delete, as in ~/.aws/credentials; - reads standard input',
] as const;

/** `lifeboat snapshot prune`, `pin` and `unpin` */
export function addRetentionCommands(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('prune')
    .description('Remove the snapshots that the rules in `snapshots.keep` do not keep')
    .option('--dry-run', 'only show what would be removed, and why the others stay')
    .option('--offsite', 'remove off-site copies instead, by the rules in `snapshots.offsite.keep`')
    .option(...CREDENTIALS_OPTION)
    .option('--yes', 'do not prompt; without a terminal, there is no prompt')
    .action((options: PruneOptions, command: Command) => run(command, (session) => prune(session, options)));
  snapshot
    .command('pin')
    .description('Keep a snapshot until its pin is removed')
    .argument('<id>', 'snapshot ID')
    .requiredOption('--reason <text>', 'why the snapshot must stay; shown in lists')
    .option('--offsite', 'keep its off-site copy instead')
    .action((typed: string, { reason, offsite }: { reason: string; offsite?: boolean }, command: Command) =>
      run(command, async (session) => {
        const { requestedBy } = session.surroundings;
        const id = await wholeId(session, offsite === true ? 'copies' : 'snapshots', typed);
        const method = offsite === true ? 'snapshot.pin-offsite' : 'snapshot.pin';
        session.print(await session.call(method, { id, reason, requestedBy }), () => [`pinned ${id}`]);
        return 0;
      }),
    );
  snapshot
    .command('unpin')
    .description('Remove the pin of a snapshot')
    .argument('<id>', 'snapshot ID')
    .option('--offsite', 'remove the pin of its off-site copy instead')
    .option(...CREDENTIALS_OPTION)
    .action((typed: string, options: OffsiteOptions, command: Command) =>
      run(command, async (session) => {
        const { requestedBy } = session.surroundings;
        const credentials = await credentialsIn(session, options);
        const id = await wholeId(session, options.offsite === true ? 'copies' : 'snapshots', typed);
        const result =
          options.offsite === true
            ? await session.call('snapshot.pin-offsite', { id, requestedBy, ...credentials })
            : await session.call('snapshot.pin', { id, requestedBy });
        session.print(result, () => [`removed the pin of ${id}`]);
        return 0;
      }),
    );
}

/** Shows the decisions for all snapshots, asks on a terminal, and removes those that no rule keeps. */
async function prune(session: Session, options: PruneOptions): Promise<number> {
  const { clock, requestedBy } = session.surroundings;
  const { dryRun = false, offsite = false, yes = false } = options;
  const credentials = await credentialsIn(session, options);
  const decide = async (isDry: boolean): Promise<PruneResult> => {
    const params = { dryRun: isDry, requestedBy };
    return offsite
      ? await session.call('snapshot.prune-offsite', { ...params, ...credentials })
      : await session.call('snapshot.prune', params);
  };
  const show = (result: PruneResult): void => {
    session.print(result, ({ snapshots, leftovers = [], pieces }, paint) => [
      ...pruneText(snapshots, clock.now(), paint),
      ...leftovers.map(leftoverText),
      ...(pieces === undefined ? [] : [`${FATES[pieces.fate]} ${piecesText(pieces)}`]),
    ]);
  };
  if (session.canAsk && !yes && !dryRun) {
    const planned = await decide(true);
    const action = deletionText(planned);
    show(planned);
    if (action === undefined) return 0;
    const consequences = {
      action,
      hosts: offsite ? 'none: the copies are off-site' : await session.thisHost(),
      lost: 'these snapshots, which no rule keeps',
    };
    await confirmChange(session, { consequences, question: 'Delete them?', yes });
  }
  show(await decide(dryRun));
  return 0;
}

/** Returns `undefined` if there is nothing to delete. */
function deletionText({ snapshots, leftovers = [], pieces }: PruneResult): string | undefined {
  const removable = snapshots.filter(({ fate }) => fate === 'removable');
  const log = pieces === undefined ? '' : `, and ${piecesText(pieces)}`;
  if (leftovers.length > 0)
    return `Delete ${countText(removable)}, and the files that belong to no copy${log}`;
  return removable.length === 0 && log === '' ? undefined : `Delete ${countText(removable)}${log}`;
}

function piecesText({ count, sizeBytes }: NonNullable<PruneResult['pieces']>): string {
  return `${count} expired ${count === 1 ? 'file' : 'files'} of the log (${formatBytes(sizeBytes)})`;
}

/** @throws {AgentError} `USAGE`, and the errors of `readSecretFile` and `readCredentials`. */
async function credentialsIn(
  session: Session,
  { offsite = false, credentialsFile }: OffsiteOptions,
): Promise<{ credentials?: S3Credentials }> {
  if (credentialsFile === undefined) return {};
  if (!offsite) throw new AgentError('USAGE', '--credentials-file needs --offsite');
  return { credentials: readCredentials(await readSecretFile(session, credentialsFile)) };
}

const COLUMNS = [
  { header: 'ID' },
  { header: 'TAKEN' },
  { header: 'CHECK' },
  { header: 'SIZE', align: 'right' },
  { header: 'RESULT' },
  { header: 'REASON', isText: true },
] as const;

const FATES = { kept: 'keep', removable: 'remove', removed: 'removed' } as const;

function pruneText(snapshots: readonly Pruned[], nowMs: number, paint: Paint): string[] {
  if (snapshots.length === 0) return ['no snapshots'];
  const shortId = shortIdsAmong(snapshots.map(({ id }) => id));
  const rows = snapshots.map((each) => [
    shortId(each.id),
    formatSnapshotAge(each, nowMs),
    each.grade,
    formatBytes(each.sizeBytes),
    paint(each.fate === 'kept' ? 'green' : 'yellow', FATES[each.fate]),
    each.reasons.map(reasonText).join(', ') || 'no rule keeps it',
  ]);
  return [...formatTable(COLUMNS, rows), '', summaryText(snapshots)];
}

/** The reasons are values of the JSON output, so they keep their words there. */
function reasonText(reason: string): string {
  return reason === 'base of the log' ? 'the log needs it' : reason;
}

function leftoverText({ name, kind, fate }: Leftover): string {
  const what = kind === 'file' ? `${name}, which belongs to no copy` : `the unfinished upload of ${name}`;
  return `${fate === 'removed' ? 'removed' : 'would remove'} ${what}`;
}

function summaryText(snapshots: readonly Pruned[]): string {
  const gone = snapshots.filter(({ fate }) => fate !== 'kept');
  if (gone.length === 0) return `keeps all ${snapshots.length} snapshots`;
  const verb = gone.some(({ fate }) => fate === 'removed') ? 'removed' : 'would remove';
  return `${verb} ${gone.length} of ${countText(snapshots, gone)}`;
}

function countText(snapshots: readonly Pruned[], counted = snapshots): string {
  const bytes = counted.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return `${snapshots.length} snapshot${snapshots.length === 1 ? '' : 's'}, ${formatBytes(bytes)}`;
}
