import type { Command } from 'commander';
import { fetchCommand } from '../../../backup/offsite/stored-copies/choose-copy.ts';
import { readIdentities } from '../../../backup/sealing/read-identities.ts';
import { formatAge } from '../../../base/text/age.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import { disputeOf } from '../../../formats/snapshot/snapshot-dispute.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import { otherClusterText } from '../../../health/advice/actions/recommend-copy.ts';
import { recoveryPathOf } from '../../../host/identity/recovery-file.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession, Session } from '../../session.ts';
import { confirmChange } from '../../terminal/confirm.ts';
import { gradeText } from '../../terminal/grade-text.ts';
import { formatFields, indent } from '../../terminal/table.ts';
import {
  HISTORY_OPTION,
  pointLines,
  SKIP_OPTION,
  TIME_FORMS,
  wantedPointOf,
  withWholeId,
  type PointOptions,
} from '../choose/point-options.ts';
import { readSecretFile } from '../choose/read-secret-file.ts';
import { warnIfDisputed } from '../choose/warn-disputed.ts';

type Fetched = ControlResult<'snapshot.fetch'> & Partial<ControlResult<'snapshot.point'>>;
type FetchOptions = PointOptions & { readonly identityFile?: string };
type TakenOver = ControlResult<'snapshot.take-over-store'>;

/** `lifeboat snapshot push`, `fetch` and `take-over-store` */
export function addOffsiteCommands(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('push')
    .description('Store an encrypted copy of a snapshot off-site')
    .argument('[id]', 'snapshot ID, or latest', 'latest')
    .option('--full-speed', 'ignore `snapshots.offsite.throttle: true`')
    .action((id: string, options: { fullSpeed?: true }, command: Command) =>
      run(command, async (session) => {
        const whole = await wholeId(session, 'snapshots', id);
        const pushed = await session.call('snapshot.push', { id: whole, ...options });
        warnIfDisputed(session, pushed.manifest.id, pushed.disputed);
        session.print(pushed, pushText);
        return 0;
      }),
    );
  snapshot
    .command('fetch')
    .description('Fetch an off-site copy or a point in time; works on an empty host')
    .argument('[copy]', 'snapshot ID, or latest (the default)')
    .option('--at <time>', `make the snapshot of this point from the log: ${TIME_FORMS}`)
    .option('--revision <n>', 'make the snapshot of this revision, from the log or from inside a snapshot')
    .option('--history <id>', HISTORY_OPTION)
    .option('--skip-unreadable', SKIP_OPTION)
    .option('--identity-file <path>', 'file with the secret key of age; - reads it from standard input')
    .action((id: string | undefined, options: FetchOptions, command: Command) =>
      run(command, (session) => fetchSnapshot(session, id, options)),
    );
  snapshot
    .command('take-over-store')
    .description('Let this cluster write to the off-site store of the cluster that it replaces')
    .option('--yes', 'do not prompt; without a terminal, there is no prompt')
    .action(({ yes }: { yes?: true }, command: Command) =>
      run(command, (session) => takeOverStore(session, yes)),
    );
}

async function fetchSnapshot(
  session: Session,
  id: string | undefined,
  options: FetchOptions,
): Promise<number> {
  const { identityFile } = options;
  const wanted = wantedPointOf(options, session.surroundings.clock.now(), id);
  const identities =
    identityFile === undefined ? [] : readIdentities(await readSecretFile(session, identityFile));
  const fetched: Fetched = await (wanted === undefined
    ? session.call('snapshot.fetch', { id: await wholeId(session, 'copies', id ?? 'latest'), identities })
    : session.call('snapshot.point', { point: await withWholeId(session, 'copies', wanted), identities }));
  const { point } = fetched;
  const next = [await restoreCommandFor(session, fetched)];
  session.print({ ...fetched, next }, () => [
    ...fetchText(fetched),
    ...(point === undefined
      ? []
      : ['', 'Point in time', ...indent(pointLines(point, session.surroundings.clock.now()))]),
    ...(point?.warnings ?? []).map((warning) => `! ${warning}`),
    '',
    'To replace the data of the cluster with it:',
    ...indent(next),
  ]);
  return 0;
}

/** Returns the command with the options that the guards of a plan need now. It asks before it changes anything. */
async function restoreCommandFor(
  session: Session,
  { manifest, isForeign }: ControlResult<'snapshot.fetch'>,
): Promise<string> {
  // The fetch has succeeded. If the state stays unknown, the plan names the option.
  const status = await session.call('cluster.status', {}).catch(() => undefined);
  const mayServe = status !== undefined && status.quorum !== 'no';
  const options = { '--snapshot': manifest.id, '--discard-current': mayServe, '--allow-foreign': isForeign };
  return commandText(
    { name: session.canAsk ? 'restore run' : 'restore plan', options },
    session.commandPrefix,
  );
}

async function takeOverStore(session: Session, yes: boolean | undefined): Promise<number> {
  const { clock, requestedBy } = session.surroundings;
  const lastCopyText = ({ lastCopy }: TakenOver): string =>
    lastCopy === undefined
      ? 'it has no usable copy'
      : `${lastCopy.by} stored the last copy ${formatAge(lastCopy.storedAt, clock.now())}`;
  if (session.canAsk && yes !== true) {
    const found = await session.call('snapshot.take-over-store', { dryRun: true, requestedBy });
    const consequences = {
      action: `Store the copies of this cluster in ${found.location}, where ${lastCopyText(found)}`,
      hosts: 'all hosts of this cluster',
      lost: 'nothing now. After a restore, the new copies let the old ones expire',
    };
    const question = 'Is the cluster that stored there gone for good?';
    if (found.wasReadOnly) await confirmChange(session, { consequences, question, yes });
  }
  const result = await session.call('snapshot.take-over-store', { dryRun: false, requestedBy });
  session.print(result, ({ location, wasReadOnly }) =>
    wasReadOnly
      ? [
          `this cluster now stores its copies in ${location}`,
          'To store one now: `lifeboat snapshot save && lifeboat snapshot push`',
          `If these hosts have new keys, the old recovery file does not trust them. Store a new one: ${recoveryPathOf('HOST')}`,
        ]
      : [`nothing to change: this cluster already stores its copies in ${location}`],
  );
  return 0;
}

function pushText({ manifest, isNew }: ControlResult<'snapshot.push'>): string[] {
  const { id, sizeBytes, stored } = manifest;
  if (!isNew) return [`${id} already has a copy, stored by ${stored.by}`];
  return [`stored ${id}: ${formatBytes(stored.sizeBytes)} for ${formatBytes(sizeBytes)}`];
}

function fetchText(fetched: ControlResult<'snapshot.fetch'>): string[] {
  const { manifest, path, higherId, unusableId, otherClusterId, otherIds = [] } = fetched;
  const { id, grade, revision, sizeBytes } = manifest;
  return [
    `fetched ${id}`,
    ...indent(
      formatFields([
        ['revision', formatCount(revision)],
        ['size', formatBytes(sizeBytes)],
        ['check', gradeText(grade)],
        ['disputed', disputeOf(manifest)],
        ['included files', fetched.fileCount === undefined ? undefined : formatCount(fetched.fileCount)],
        ['path', path],
      ]),
    ),
    ...(higherId === undefined
      ? []
      : [
          `${higherId} has a higher revision, but it is from another cluster than the one on this host.`,
          `If all hosts were lost, fetch that one: \`${commandText(fetchCommand(higherId))}\``,
        ]),
    ...(fetched.filesProblem === undefined
      ? []
      : [`The data is complete, but its included files were not fetched: ${fetched.filesProblem}`]),
    ...(fetched.wasNotRead
      ? ['This host already had the snapshot. To check its copy, add --identity-file.']
      : []),
    ...(otherClusterId === undefined ? [] : [otherClusterText(otherClusterId)]),
    ...otherIds.map(
      (other) => `Another history has other data. To fetch it: \`${commandText(fetchCommand(other))}\``,
    ),
    ...(unusableId === undefined
      ? []
      : [
          `${unusableId} is newer, but this host cannot use it. \`lifeboat snapshot list --offsite\` shows why.`,
        ]),
  ];
}
