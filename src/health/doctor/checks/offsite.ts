import { MAX_CLOCK_OFFSET_MS } from '../../../backup/stores/remote/remote-store.ts';
import { formatCount, formatDuration } from '../../../base/text/units.ts';
import { offsiteProblems } from '../../advice/problems/offsite-problems.ts';
import type { StoreFacts } from '../context.ts';
import { fail, ok, warn, worstOf, type Check } from './check.ts';
import { checkOfProblem } from './problems.ts';

/** Three weeks of copies at the default interval. */
const MAX_MARKED_COPIES = 1000;

export interface OffsiteFacts extends StoreFacts {
  readonly agent: string;
  readonly isBucket: boolean;
  /** From `checkOffsiteSettings`. */
  readonly ofSettings?: readonly Check[];
  readonly isEncrypted: boolean;
  /** Whether this host has a key to sign copies: see `signText`. */
  readonly isSigned: boolean;
}

/** Checks the place for off-site copies. The requests of `RemoteStore.checkAccess` have succeeded. */
export function checkOffsite(facts: OffsiteFacts): Check {
  const id = 'snapshots.offsite';
  const { agent, location, mayWrite, look, waiting, canRemove } = facts;
  const unknown = [
    facts.keepsVersions === undefined ? '. It is unknown whether versioning is on' : '',
    canRemove === undefined ? '. It is unknown whether its credentials allow deletion' : '',
  ].join('');
  const retry = 'Fix the cause. Then `lifeboat snapshot push` tries again at once.';
  const unlisted = 'Run `lifeboat doctor` again when `lifeboat status` no longer shows `listing the copies`.';
  return worstOf(id, [
    ok(
      id,
      look?.isReader === true
        ? `this host can fetch copies from ${location}. With \`readOnly\`, its own data has no off-site copies`
        : `this host can store copies in ${location}${unknown}`,
    ),
    ...(facts.ofSettings ?? []),
    ...(waiting === undefined
      ? []
      : [fail(id, `the uploads of the agent fail since ${waiting.since}: ${waiting.problem}`, retry)]),
    ...(look === undefined
      ? [warn(id, `the agent has not listed the copies in ${location} yet`, unlisted)]
      : []),
    ...offsiteProblems([{ agent, offsite: look }]).map(checkOfProblem),
    ...[...(mayWrite ? risksOfWriting(facts) : []), ...risksOfCopies(facts)]
      .filter(({ applies }) => applies)
      .map(({ found, hint }) => warn(id, found, hint)),
  ]);
}

interface Risk {
  readonly applies: boolean;
  readonly found: string;
  readonly hint: string;
}

function risksOfCopies({ location, look, mayWrite, slowLink }: OffsiteFacts): Risk[] {
  const { markedCount = 0, futureIds = [], newerUnusable } = look ?? {};
  const more = futureIds.length > 1 ? ` and ${futureIds.length - 1} more are` : ' is';
  return [
    {
      applies: slowLink !== undefined,
      found: slowLink ?? '',
      hint: 'Uploads have no such time limit. Check that the copies are new enough: `lifeboat status`.',
    },
    {
      applies: mayWrite && markedCount > MAX_MARKED_COPIES,
      found: `${formatCount(markedCount)} copies in ${location} are marked as expired, and nobody removes them`,
      hint: 'Run `lifeboat snapshot prune --offsite` regularly: see docs/offsite.md.',
    },
    ...[newerUnusable ?? []].flat().map(({ id, problem }) => ({
      applies: mayWrite,
      found: `the newest copy, ${id}, cannot be used: ${problem}`,
      hint: 'Store another one: `lifeboat snapshot push`.',
    })),
    {
      applies: futureIds.length > 0,
      found: `the copy ${futureIds[0] ?? ''}${more} dated in the future, so it is never \`latest\``,
      hint: 'Check the clock of the host that stored it: `lifeboat snapshot list --offsite` names it.',
    },
  ];
}

function risksOfWriting(facts: OffsiteFacts): Risk[] {
  const { location, isBucket, canRemove, clockOffsetMs, isEncrypted, isSigned } = facts;
  const offset = formatDuration(Math.abs(clockOffsetMs));
  return [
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
      applies: Math.abs(clockOffsetMs) > MAX_CLOCK_OFFSET_MS,
      found: `the clocks of this host and of ${location} differ by ${offset}`,
      hint: 'Correct the clock of this host: `timedatectl`.',
    },
  ];
}
