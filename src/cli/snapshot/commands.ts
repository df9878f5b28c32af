import type { Command } from 'commander';
import { AgentError } from '../../base/errors/agent-error.ts';
import { formatBytes, formatCount, formatDuration } from '../../base/text/units.ts';
import { disputeOf } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { SaveResult } from '../../formats/snapshot/snapshot-results.ts';
import { exitStatusOfError } from '../exit-status.ts';
import { addFilesCommands } from '../files/commands.ts';
import { pathForAgent, sendPath } from '../send-path.ts';
import type { Session, RunInSession } from '../session.ts';
import { gradeText } from '../terminal/grade-text.ts';
import { formatFields, indent } from '../terminal/table.ts';
import { warningPrinter } from '../terminal/warning.ts';
import { addDeleteCommand } from './manage/delete.ts';
import { addExportCommand } from './manage/export.ts';
import { snapshotListText } from './manage/list-text.ts';
import { offsiteListText } from './manage/offsite-list-text.ts';
import { addOffsiteCommands } from './manage/offsite.ts';
import { addRetentionCommands } from './manage/retention.ts';
import { addTestRestoreCommand } from './manage/test-restore.ts';
import { addVerifyCommand } from './manage/verify.ts';
import { addReadCommands } from './read/read-commands.ts';
import { addRestoreKeysCommand } from './restore-keys/command.ts';

/** `lifeboat snapshot …` */
export function addSnapshotCommands(program: Command, run: RunInSession): void {
  const snapshot = program.command('snapshot').description('Take, verify, inspect and manage snapshots');
  addTaking(snapshot, run);
  addKeeping(snapshot, run);
  addOffsiteCommands(snapshot, run);
  addRetentionCommands(snapshot, run);
  addReadCommands(snapshot, run);
  addTestRestoreCommand(snapshot, run);
  addRestoreKeysCommand(snapshot, run);
  addFilesCommands(snapshot, run);
}

function addTaking(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('save')
    .description('Take a snapshot from the etcd on this host, and verify it')
    .option('--skip-unchanged', 'skip if nothing changed since the newest verified snapshot')
    .option('--no-wait', 'return when the copy is on the disk, before its verification')
    .action((options: { skipUnchanged?: boolean; wait: boolean }, command: Command) =>
      run(command, async (session) => {
        const { skipUnchanged = false, wait } = options;
        const params = { skipUnchanged, ...(wait ? {} : { wait }) };
        return printSaved(session, await session.call('snapshot.save', params), 'saved');
      }),
    );
  snapshot
    .command('copy')
    .description('Copy the database file instead; works without quorum and while etcd is stopped')
    .action((_options: object, command: Command) =>
      run(command, async (session) => printSaved(session, await session.call('snapshot.copy', {}), 'copied')),
    );
  snapshot
    .command('import')
    .description('Verify a snapshot file and add it to the snapshots of this host')
    .argument('<path>', 'snapshot file, or copy of a data directory; - reads standard input')
    .action((typed: string, _options: object, command: Command) =>
      run(command, async (session) => {
        const path = pathForAgent(typed, session.surroundings.workingDirectory);
        const result = await sendPath(session, path, (given) =>
          session.call('snapshot.import', { path }, { given }),
        );
        return printSaved(session, result, 'imported');
      }),
    );
}

function addKeeping(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('list')
    .description('List the snapshots on this host, newest data first')
    .option('--offsite', 'list the off-site copies instead')
    .action(({ offsite = false }: { offsite?: boolean }, command: Command) =>
      run(command, async (session) => {
        const nowMs = session.surroundings.clock.now();
        const target = session.surroundings.terminal.stdout.isTTY === true ? 'terminal' : 'pipe';
        if (offsite) {
          session.print(await session.call('snapshot.list-offsite', {}), (list, paint) =>
            offsiteListText(list, nowMs, paint, target),
          );
          return 0;
        }
        session.print(await session.call('snapshot.list', {}), (list, paint) =>
          snapshotListText(list, nowMs, paint, target),
        );
        return 0;
      }),
    );
  addVerifyCommand(snapshot, run);
  addExportCommand(snapshot, run);
  addDeleteCommand(snapshot, run);
}

/** Prints the result. A failed `postSnapshot` command sets the exit status, although the snapshot is stored. */
function printSaved(session: Session, result: SaveResult, verb: string): number {
  session.print(result, (saved) => saveText(saved, verb));
  const warn = warningPrinter(session.surroundings.terminal);
  for (const warning of warningsOf(result)) warn(warning);
  if (result.postSnapshot?.ok !== false) return 0;
  const message = result.postSnapshot.failure?.message ?? 'unknown reason';
  const error = new AgentError('POST_SNAPSHOT_FAILED', message);
  session.noteError(error);
  return exitStatusOfError(error.code);
}

function warningsOf({ manifest, included }: SaveResult): string[] {
  const ofFiles = (included?.problems ?? []).map(
    ({ path, problem }) => `the snapshot lacks ${path}: ${problem}`,
  );
  return [manifest?.imported?.logWarning ?? [], ofFiles].flat();
}

function saveText(result: SaveResult, verb: string): string[] {
  const { manifest, path, removed, copied } = result;
  if (copied !== undefined) {
    return [
      `copied ${formatBytes(copied.sizeBytes)} to the disk (${METHODS[copied.method]})`,
      'The agent now verifies the copy. Then `lifeboat snapshot list` shows the snapshot.',
    ];
  }
  const removals = removed.map((id) => `removed old snapshot ${id}`);
  if (manifest === undefined) {
    return ['no snapshot taken: nothing changed since the newest verified one', ...removals];
  }
  const fields = [
    ...manifestFields(manifest, path),
    ['included files', result.included?.count.toString()] as const,
  ];
  return [`${verb} ${manifest.id}`, ...indent(formatFields(fields)), ...removals];
}

const METHODS = {
  stream: 'stream from etcd',
  'pinned-copy': 'copy of the database file, which the agent can read',
  'plain-copy': 'copy of the database file, without help from etcd',
  'offline-copy': 'copy of the database file of the stopped member',
  import: 'import',
} as const satisfies Record<SnapshotManifest['method'], string>;

function manifestFields(
  manifest: SnapshotManifest,
  path: string | undefined,
): (readonly [string, string | undefined])[] {
  const { revision, keyCount, sizeBytes, grade, method, walEntriesNewer, durationMs, sha256 } = manifest;
  return [
    ['revision', formatCount(revision)],
    ['keys', keyCount === undefined ? undefined : formatCount(keyCount)],
    ['size', formatBytes(sizeBytes)],
    ['check', gradeText(grade)],
    ['disputed', disputeOf(manifest)],
    ['method', METHODS[method]],
    ['log', walEntriesNewer === undefined ? undefined : newerEntriesText(walEntriesNewer)],
    ['note', manifest.note],
    ['sha256', sha256],
    ['took', durationMs === undefined ? undefined : formatDuration(durationMs)],
    ['path', path],
  ];
}

/** Describes the entries in etcd's WAL that the copied file does not contain. */
function newerEntriesText(entries: number): string {
  if (entries === 0) return 'this copy contains all log entries';
  if (entries === 1) return '1 newer log entry is not in this copy';
  return `${formatCount(entries)} newer log entries are not in this copy`;
}
