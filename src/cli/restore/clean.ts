import type { Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import { formatAge } from '../../base/text/age.ts';
import { formatBytes, formatDuration } from '../../base/text/units.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession, Session } from '../session.ts';
import { confirmChange, requirePrompt, type Consequences } from '../terminal/confirm.ts';
import { givenDurationMs } from '../terminal/option-values.ts';
import { formatTable, indent } from '../terminal/table.ts';

interface CleanOptions {
  readonly olderThan?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

type Cleaned = ControlResult<'restore.clean'>;

/** `lifeboat restore clean` */
export function addCleanCommand(restore: Command, run: RunInSession): void {
  restore
    .command('clean')
    .description('Remove the old data that restores set aside on this host')
    .argument('[operation]', 'remove the data of this restore only, whatever its age')
    .option(
      '--older-than <duration>',
      'remove data older than this, for example 30d or 12h (default: restore.keepSetAsideDays)',
    )
    .option('--dry-run', 'show the data without removing it')
    .option('--yes', 'do not prompt')
    .action((operation: string | undefined, options: CleanOptions, command: Command) =>
      run(command, (session) => clean(session, operation, options)),
    );
}

async function clean(
  session: Session,
  operation: string | undefined,
  { olderThan, dryRun, yes }: CleanOptions,
): Promise<number> {
  const { requestedBy, clock } = session.surroundings;
  if (operation !== undefined && olderThan !== undefined) {
    throw new AgentError('USAGE', '--older-than has no effect for a single restore: leave it out');
  }
  const input = {
    requestedBy,
    ...(operation === undefined ? {} : { operation: await wholeId(session, 'operations', operation) }),
    ...(olderThan === undefined ? {} : { olderThanMs: givenDurationMs('--older-than', olderThan) }),
  };
  const shown = await session.call('restore.clean', input);
  const confirmed = shown.items.flatMap(({ path, fate }) => (fate === 'removable' ? [path] : []));
  const text = (cleaned: Cleaned): string[] => cleanText(cleaned, input.operation, clock.now());
  if (dryRun === true || confirmed.length === 0) {
    session.print(shown, text);
    return 0;
  }
  requirePrompt(session, yes);
  if (yes !== true) session.print(shown, text);
  await confirmChange(session, {
    consequences: consequencesOf(shown, await session.thisHost()),
    question: 'Remove this data?',
    yes,
  });
  session.print(await session.call('restore.clean', { ...input, confirmed }), text);
  return 0;
}

function consequencesOf({ items }: Cleaned, hosts: string): Consequences {
  const removable = items.filter(({ fate }) => fate === 'removable');
  const operations = [...new Set(removable.map(({ operation }) => operation))];
  const whose = operations.length > 2 ? `${operations.length} operations` : operations.join(' and ');
  const bytes = removable.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  return {
    action: `Delete ${formatBytes(bytes)} of old data`,
    hosts,
    lost: `the old data of ${whose}, which an undo needs`,
  };
}

const COLUMNS = [
  { header: 'OPERATION' },
  { header: 'SIZE', align: 'right' },
  { header: 'AGE' },
  { header: '' },
  { header: 'PATH', isText: true },
] as const;

function cleanText({ items, olderThanMs }: Cleaned, chosen: string | undefined, nowMs: number): string[] {
  // A restore sets no data aside on a host that had none.
  if (chosen !== undefined && !items.some(({ operation }) => operation === chosen))
    return [`nothing to remove: this host has no old data from ${chosen}`];
  if (items.length === 0) return ['no old data on this host'];
  const bytesOf = (fate: string): number =>
    items.reduce((sum, item) => sum + (item.fate === fate ? item.sizeBytes : 0), 0);
  const rows = items.map(({ path, operation, sizeBytes, since, fate, why }) => [
    operation,
    formatBytes(sizeBytes),
    formatAge(since, nowMs),
    fate,
    why === undefined ? path : `${path} (kept: ${why})`,
  ]);
  const [removed, removable] = [bytesOf('removed'), bytesOf('removable')];
  return [
    ...formatTable(COLUMNS, rows),
    '',
    ...indent([
      ...(removed > 0 ? [`${formatBytes(removed)} freed`] : []),
      ...(removable > 0 ? [`${formatBytes(removable)} can be freed`] : []),
      ...(removed + removable === 0
        ? [
            `nothing to remove: data is kept for ${formatDuration(olderThanMs)}; the latest is removed only by its ID`,
          ]
        : []),
    ]),
  ];
}
