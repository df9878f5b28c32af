import { resolve } from 'node:path';
import type { Command } from 'commander';
import { exportFile } from '../../../backup/catalog/import-export/export-file.ts';
import { formatBytes } from '../../../base/text/units.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession, Session } from '../../session.ts';
import { interruptedBy } from '../../stop-signals.ts';
import {
  wholeSnapshotFor,
  withLastArgument,
  withPointOptions,
  type PointOptions,
} from '../choose/point-options.ts';
import { warnIfDisputed } from '../choose/warn-disputed.ts';

/** `lifeboat snapshot export` */
export function addExportCommand(snapshot: Command, run: RunInSession): void {
  withPointOptions(snapshot.command('export'))
    .description('Copy a snapshot or a point to a new file')
    .argument('[id]', 'snapshot ID, or latest')
    .argument('[path]', 'new file; must not exist')
    .action(
      (first: string | undefined, second: string | undefined, options: PointOptions, command: Command) =>
        run(command, async (session) => {
          const { named, last: path } = withLastArgument([first, second], 'path', options);
          const absolute = resolve(session.surroundings.workingDirectory, path);
          const whole = await wholeId(session, 'snapshots', await wholeSnapshotFor(session, named, options));
          const exported = await receive(session, whole, absolute);
          warnIfDisputed(session, exported.id, exported.disputed);
          session.print({ ...exported, path: absolute }, exportText);
          return 0;
        }),
    );
}

/** Writes the file in this process, with the rights of the person who typed the command. */
async function receive(
  session: Session,
  id: string,
  path: string,
): Promise<ControlResult<'snapshot.export'>> {
  const { signals, endNow } = session.surroundings;
  using stop = interruptedBy(['SIGTERM', 'SIGINT', 'SIGHUP'], signals, () => {
    endNow(1);
  });
  return await exportFile(path, (write) =>
    session.call('snapshot.export', { id }, { signal: stop.signal, onData: write }),
  );
}

function exportText({
  id,
  path,
  sha256,
  sizeBytes,
  includedFiles = 0,
}: ControlResult<'snapshot.export'> & { readonly path: string }): string[] {
  const lacking = `The export lacks the included files. To copy them: \`lifeboat snapshot restore-files ${id} --to DIRECTORY\``;
  return [
    `exported ${id} to ${path}, ${formatBytes(sizeBytes)}`,
    `  sha256  ${sha256}`,
    ...(includedFiles === 0 ? [] : [lacking]),
  ];
}
