import type { Command } from 'commander';
import { readIdentities } from '../../backup/sealing/read-identities.ts';
import { formatBytes, formatCount } from '../../base/units.ts';
import type { ControlResult } from '../../formats/control.ts';
import { disputeOf } from '../../formats/snapshot-dispute.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession } from '../session.ts';
import { formatFields, indent } from '../terminal/table.ts';
import { readSecretFile } from './read-secret-file.ts';
import { warnIfDisputed } from './warn-disputed.ts';

/** `lifeboat snapshot push` and `fetch` */
export function addOffsiteCommands(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('push')
    .description('Store an encrypted copy of a snapshot off-site')
    .argument('[id]', 'snapshot ID, or latest', 'latest')
    .option('--full-speed', 'do not slow down while clients write to etcd')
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
    .description('Fetch an off-site copy; works on an empty host')
    .argument('[copy]', 'snapshot ID, or latest', 'latest')
    .option('--identity-file <path>', 'file with the secret key of age; - reads it from standard input')
    .action((id: string, { identityFile }: { identityFile?: string }, command: Command) =>
      run(command, async (session) => {
        const identities =
          identityFile === undefined ? [] : readIdentities(await readSecretFile(session, identityFile));
        const whole = await wholeId(session, 'copies', id);
        session.print(await session.call('snapshot.fetch', { id: whole, identities }), fetchText);
        return 0;
      }),
    );
}

function pushText({ manifest, isNew }: ControlResult<'snapshot.push'>): string[] {
  const { id, sizeBytes, stored } = manifest;
  if (!isNew) return [`${id} already has a copy, stored by ${stored.by}`];
  return [`stored ${id}: ${formatBytes(stored.sizeBytes)} for ${formatBytes(sizeBytes)}`];
}

function fetchText({ manifest, path, higherId, unusableId }: ControlResult<'snapshot.fetch'>): string[] {
  const { id, grade, revision, sizeBytes } = manifest;
  return [
    `fetched ${id}`,
    ...indent(
      formatFields([
        ['revision', formatCount(revision)],
        ['size', formatBytes(sizeBytes)],
        ['grade', grade],
        ['disputed', disputeOf(manifest)],
        ['path', path],
      ]),
    ),
    ...(higherId === undefined
      ? []
      : [
          `${higherId} has a higher revision, but it is from another cluster than the one on this host.`,
          `If all hosts were lost, fetch that one: \`lifeboat snapshot fetch ${higherId} --identity-file PATH\``,
        ]),
    ...(unusableId === undefined
      ? []
      : [
          `${unusableId} is newer, but this host cannot use it. \`lifeboat snapshot list --offsite\` shows why.`,
        ]),
  ];
}
