import type { Command } from 'commander';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession, Session } from '../../session.ts';
import { confirmChange, type Consequences } from '../../terminal/confirm.ts';
import { formatSnapshotAge } from '../../terminal/times.ts';

interface DeleteOptions {
  readonly force?: boolean;
  readonly yes?: boolean;
}

/** `lifeboat snapshot delete` */
export function addDeleteCommand(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('delete')
    .description('Delete a snapshot from this host')
    .argument('<id>', 'snapshot ID')
    .option('--force', 'delete it even if no other snapshot has all of its data')
    .option('--yes', 'do not prompt; without a terminal, there is no prompt')
    .action((typed: string, options: DeleteOptions, command: Command) =>
      run(command, (session) => deleteSnapshot(session, typed, options)),
    );
}

async function deleteSnapshot(
  session: Session,
  typed: string,
  { force = false, yes = false }: DeleteOptions,
): Promise<number> {
  const { requestedBy } = session.surroundings;
  const id = await wholeId(session, 'snapshots', typed);
  if (session.canAsk && !yes) {
    const consequences = await consequencesOf(session, id);
    await confirmChange(session, { consequences, question: 'Delete this snapshot?', yes });
  }
  session.print(await session.call('snapshot.delete', { id, force, requestedBy }), ({ freedBytes }) => [
    `deleted ${id}, ${formatBytes(freedBytes)} freed`,
  ]);
  return 0;
}

async function consequencesOf(session: Session, id: string): Promise<Consequences> {
  const { requestedBy, clock } = session.surroundings;
  // The decisions of retention contain all usable snapshots, and need no other host.
  const { snapshots } = await session.call('snapshot.prune', { dryRun: true, requestedBy });
  const found = snapshots.find((snapshot) => snapshot.id === id);
  return {
    action: `Delete ${id}`,
    hosts: await session.thisHost(),
    lost:
      found === undefined
        ? 'nothing that a restore can use'
        : `revision ${formatCount(found.revision)}, ${formatBytes(found.sizeBytes)}, ${formatSnapshotAge(found, clock.now())}`,
  };
}
