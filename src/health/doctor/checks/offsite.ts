import { MAX_CLOCK_OFFSET_MS } from '../../../backup/stores/remote-store.ts';
import { formatDuration } from '../../../base/units.ts';
import { ok, warn, worstOf, type Check } from './check.ts';

export interface OffsiteFacts {
  /** `s3://BUCKET/PREFIX` or a path. */
  readonly location: string;
  readonly isBucket: boolean;
  /** Whether this host may remove copies. `undefined` if the store does not say. */
  readonly canRemove: boolean | undefined;
  /** See `RemoteStore.keepsVersions`. */
  readonly keepsVersions: boolean | undefined;
  /** The path of the recovery file, if it is out of date. */
  readonly outdatedRecoveryFile?: string | undefined;
  readonly clockOffsetMs: number;
  readonly isEncrypted: boolean;
  /** Whether this host has a key to sign copies: see `signText`. */
  readonly isSigned: boolean;
}

/** Checks the place for off-site copies. It is reachable, and this host may write there. */
export function checkOffsite(facts: OffsiteFacts): Check {
  const id = 'snapshots.offsite';
  const { location, isBucket, canRemove, clockOffsetMs, isEncrypted, isSigned } = facts;
  const offset = formatDuration(Math.abs(clockOffsetMs));
  const problems = [
    {
      applies: !isEncrypted,
      found: `the copies in ${location} are not encrypted`,
      hint: 'Whoever can read them has all keys and values of etcd. Set `snapshots.offsite.encryptTo`.',
    },
    {
      applies: !isSigned,
      found: `this host cannot sign the copies in ${location}, so no host can fetch them`,
      hint: 'Set `mesh.secretFile`, also on a cluster with one host. Keep a copy of the file off-site.',
    },
    {
      applies: isBucket && canRemove === true,
      found: `this host may delete copies in ${location}`,
      hint: 'Whoever controls this host could delete all backups. Remove `s3:DeleteObject` from its permissions: see docs/offsite.md.',
    },
    {
      applies: isBucket && facts.keepsVersions === false,
      found: `versioning is off in ${location}`,
      hint: 'Unless a policy forbids it, whoever controls this host could overwrite all backups. Turn on versioning: see docs/offsite.md.',
    },
    {
      applies: facts.outdatedRecoveryFile !== undefined,
      found: `${facts.outdatedRecoveryFile ?? ''} lacks the present settings or the key of an agent`,
      hint: 'New hosts need both to fetch the copies. Run `lifeboat init`, and store the new file off-site.',
    },
    {
      applies: Math.abs(clockOffsetMs) > MAX_CLOCK_OFFSET_MS,
      found: `the clocks of this host and of ${location} differ by ${offset}`,
      hint: 'Correct the clock of this host: `timedatectl`.',
    },
  ];
  const unknown = [
    facts.keepsVersions === undefined ? '. It is unknown whether versioning is on' : '',
    canRemove === undefined ? '. It is unknown whether its credentials allow deletion' : '',
  ].join('');
  return worstOf(id, [
    ok(id, `this host can store copies in ${location}${unknown}`),
    ...problems.filter(({ applies }) => applies).map(({ found, hint }) => warn(id, found, hint)),
  ]);
}
