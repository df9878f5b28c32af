import * as z from 'zod';
import { absolutePath, command, listOrOne, seconds } from './fields.ts';
import { keepPolicy } from './keep-policy.ts';
import { offsiteSection } from './offsite.ts';
import { scheduleKeys } from './schedule.ts';

const schedule = z
  .strictObject({
    ...scheduleKeys({
      jitterSeconds: 30,
      jitterReason: 'Prevents all hosts from taking snapshots at the same time.',
    }),
    skipUnchanged: z
      .boolean()
      .default(true)
      .describe(
        'Skip a run if the newest verified snapshot already has the keys, leases and users of the member.',
      ),
  })
  .describe(
    'The schedule for snapshots. If unset, the agent takes snapshots only on command, and as a base for `log`.',
  );

const keep = keepPolicy.describe(
  'The snapshots of this host to keep. A number means `last`. With several rules, a snapshot stays if one of them keeps it. Fewer are kept if there is no space for a new one. Always kept: the newest verified snapshot, the highest revision of each cluster, pinned and imported snapshots, those in use, and the bases of `log`.',
);

const postSnapshot = z
  .strictObject({
    command: command().describe(
      'The program and its arguments. Its environment contains LIFEBOAT_SNAPSHOT_ID, _PATH, _SHA256, _REVISION, _SIZE_BYTES and _KIND, and for a disputed snapshot _DISPUTED.',
    ),
    timeoutSeconds: seconds()
      .default(60)
      .describe(
        'The agent stops the command after this many seconds without output. Its total duration is not limited.',
      ),
  })
  .describe(
    'A command that runs after each new snapshot, for example to copy it to another site. A failure is reported, and the snapshot is kept.',
  );

const include = listOrOne(
  z
    .array(absolutePath().refine((path) => path !== '/', 'must not be the root directory'))
    .max(64, 'must have at most 64 entries'),
)
  .default([])
  .describe(
    'Files and directories that are stored with each snapshot, for example the keys without which its data is useless. At most 256 files, 512 KiB each and 2 MiB in all. Peers get them only over mutual TLS, and the off-site store only encrypted.',
  );

const wholeNumber = (least: number, most: number): z.ZodInt =>
  z
    .int('must be a whole number')
    .min(least, `must be at least ${least}`)
    .max(most, `must be at most ${most}`);

const log = z
  .strictObject({
    windowHours: wholeNumber(1, 24 * 31)
      .default(24)
      .describe('How many hours back a restore can go to any second. Older pieces are removed.'),
    maxSizeMiB: wholeNumber(16, 1 << 20)
      .default(2048)
      .describe(
        'The most space for the pieces on this host, in MiB. The oldest ones are removed first, also if etcd needs the space.',
      ),
    everySeconds: wholeNumber(1, 3600)
      .default(10)
      .describe('With `snapshots.offsite`: the seconds between two uploads of new entries.'),
  })
  .describe(
    'Keeps the committed entries of the log of etcd beside the snapshots, so that a restore can go to any second. `{}` turns it on. The log of etcd 3.4 contains passwords.',
  );

export const snapshotsSection = z
  .strictObject({
    directory: absolutePath()
      .exactOptional()
      .describe('The directory for the snapshots of this host. If unset: `snapshots` in `agent.stateDir`.'),
    keep: keep.prefault(24),
    copies: z
      .int('must be a whole number')
      .min(0, 'must not be negative')
      .max(16, 'must be at most 16')
      .default(2)
      .describe(
        'Number of other hosts that get a copy of the newest verified snapshot of the cluster, every 30 minutes. 0: this host fetches no copies. Use the same number on all hosts.',
      ),
    stallSeconds: seconds()
      .default(60)
      .describe(
        'A snapshot fails if no data arrives for this many seconds. Its total duration is not limited.',
      ),
    compareHashUpToMiB: z
      .int('must be a whole number')
      .min(0, 'must not be negative')
      .max(1 << 20, 'must be at most 1048576')
      .default(16)
      .describe(
        'Up to this database size, in MiB, the agent also compares the hash of each new snapshot with the HashKV of the member. 0 disables this. etcd blocks writes while it computes HashKV.',
      ),
    include,
    schedule: schedule.exactOptional(),
    log: log.exactOptional(),
    offsite: offsiteSection.exactOptional(),
    postSnapshot: postSnapshot.exactOptional(),
  })
  .describe('Schedule, directory and retention of snapshots.');
