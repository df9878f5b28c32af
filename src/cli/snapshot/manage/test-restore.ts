import type { Command } from 'commander';
import { formatBytes, formatCount, formatDuration } from '../../../base/text/units.ts';
import type { TestRestoreResult } from '../../../formats/snapshot/snapshot-results.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { formatFields, indent } from '../../terminal/table.ts';

/** `lifeboat snapshot test-restore` */
export function addTestRestoreCommand(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('test-restore')
    .description('Test a snapshot: restore it to a scratch directory and start a temporary etcd on it')
    .argument('[id]', 'snapshot ID, or latest', 'latest')
    .action((id: string, _options: object, command: Command) =>
      run(command, async (session) => {
        const whole = await wholeId(session, 'snapshots', id);
        session.print(await session.call('snapshot.test-restore', { id: whole }), testRestoreText);
        return 0;
      }),
    );
}

const READ_FROM = {
  etcd: 'read from etcd',
  file: 'read from the database file, because authentication is enabled',
} as const;

const FAILED_PROOF =
  'The snapshot is good, but the proof of the log failed. Do not rely on points in time between the two snapshots.';

export function testRestoreText(result: TestRestoreResult, paint: Paint): string[] {
  const { manifest, etcdVersion, served, readFrom, durationMs, logProof, warnings = [] } = result;
  const { revision, keyCount, hash } = served;
  return [
    `${paint('green', 'passed')}  ${manifest.id}`,
    ...indent(
      formatFields([
        ['etcd', etcdVersion],
        ['revision', formatCount(revision)],
        ['keys', `${formatCount(keyCount)}, ${READ_FROM[readFrom]}`],
        ['hashkv', String(hash)],
        ['log', logProof && `proof ${logProof.outcome}: ${logProof.message}`],
        ['size', formatBytes(manifest.sizeBytes)],
        ['took', formatDuration(durationMs)],
      ]),
    ),
    ...[...warnings, ...(logProof?.outcome === 'failed' ? [FAILED_PROOF] : [])].map(
      (warning) => `  ${paint('yellow', '!')} ${warning}`,
    ),
  ];
}
