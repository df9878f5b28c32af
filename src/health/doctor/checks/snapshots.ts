import {
  freshnessOf,
  FUTURE_DATES_HINT,
  futureDatesText,
  isInFuture,
  undatedKind,
} from '../../../backup/catalog/ranking/dates.ts';
import {
  unusableSnapshotsText,
  type UnusableSnapshot,
} from '../../../backup/catalog/storage/unusable-snapshots.ts';
import { canBeLatest } from '../../../backup/catalog/verify/grade.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { fail, ok, skipped, warn, worstOf, type Check } from './check.ts';

/** Checks that snapshots are scheduled. */
export function checkSchedule(
  schedule: { readonly cron: string; readonly timeZone: string } | undefined,
  problem: string | undefined,
): Check {
  const id = 'snapshots.schedule';
  if (schedule === undefined) {
    return warn(
      id,
      'no snapshots are scheduled',
      "Set `snapshots.schedule.cron`, for example to '*/30 * * * *'.",
    );
  }
  const found = `${schedule.cron} (${schedule.timeZone})`;
  if (problem !== undefined)
    return fail(id, `the schedule ${found} never runs: ${problem}`, 'Correct `snapshots.schedule.cron`.');
  return ok(id, found);
}

interface FreshnessFacts {
  /** Newest data first. */
  readonly snapshots: readonly SnapshotManifest[];
  /** Those of the peers, newest first. Only for a host whose schedule has not run yet. */
  readonly elsewhere?: readonly SnapshotManifest[];
  readonly staleAfterMs: number | undefined;
  readonly memberRevision: number | undefined;
  readonly nowMs: number;
}

/** Checks the age of the newest verified snapshot against the schedule, and the dates of all snapshots. */
export function checkFreshness(facts: FreshnessFacts): Check {
  const id = 'snapshots.fresh';
  const wrong = facts.snapshots.filter((manifest) => isInFuture(manifest, facts.nowMs));
  const [example] = wrong;
  if (example === undefined) return checkNewHost(facts) ?? checkAge(facts);
  const found = futureDatesText(wrong.length, example.id);
  const newest = facts.snapshots.find(canBeLatest);
  return newest !== undefined && isInFuture(newest, facts.nowMs)
    ? fail(id, `${found}. The age of the newest verified snapshot is unknown`, FUTURE_DATES_HINT)
    : worstOf(id, [checkAge(facts), warn(id, found, FUTURE_DATES_HINT)]);
}

/** A host that a restore or rejoin has filled has no snapshot until its first scheduled run. Its peers protect the data. */
function checkNewHost({ snapshots, elsewhere = [], ...facts }: FreshnessFacts): Check | undefined {
  if (snapshots.length > 0 || facts.staleAfterMs === undefined) return undefined;
  const { id, status, found } = checkAge({ ...facts, snapshots: elsewhere });
  if (status !== 'ok') return undefined;
  return ok(id, `this host has no snapshot before its first scheduled run. On its peers, ${found}`);
}

function checkAge({ snapshots, staleAfterMs, memberRevision, nowMs }: FreshnessFacts): Check {
  const id = 'snapshots.fresh';
  const hint =
    'Take a snapshot now: `lifeboat snapshot save`. See how the last scheduled run ended: `lifeboat status`.';
  const verified = snapshots.filter(canBeLatest);
  const newest = verified.find((manifest) => undatedKind(manifest) === undefined);
  if (newest === undefined) {
    const found =
      verified.length === 0
        ? `this host has no verified snapshot (${snapshots.length} unverified)`
        : 'all verified snapshots are copied or imported files, so the age of their data is unknown';
    return staleAfterMs === undefined ? warn(id, found, hint) : fail(id, found, hint);
  }
  const { state, ageMs } = freshnessOf(newest, { nowMs, staleAfterMs, memberRevision });
  const found = `the newest verified snapshot, ${newest.id}, is ${formatDuration(ageMs)} old`;
  if (staleAfterMs === undefined || state === 'fresh') return ok(id, found);
  if (state === 'unchanged') return ok(id, `${found}; no key was written since`);
  return fail(
    id,
    `${found}. With this schedule, it should be at most ${formatDuration(staleAfterMs)} old`,
    hint,
  );
}

/**
 * Reports how snapshots are taken, and why.
 *
 * @param streamed - Why the database file is not copied. `undefined` if it is.
 */
export function checkMethod(
  path: string,
  streamed: { readonly reason: string; readonly isAvoidable: boolean } | undefined,
): Check {
  const id = 'snapshots.method';
  if (streamed === undefined)
    return ok(id, `snapshots are copies of ${path}, which cost etcd almost nothing`);
  const found = `etcd streams the snapshots, because ${streamed.reason}`;
  if (!streamed.isAvoidable) return ok(id, found);
  return warn(
    id,
    `${found}. This costs etcd several seconds of CPU time for each GiB`,
    'Set `etcd.dataDir` to the data directory of the running etcd, and run the agent as the same user as etcd. See docs/security.md.',
  );
}

/** Checks that the file of each stored snapshot exists and has the right size. */
export function checkFiles(unusable: readonly UnusableSnapshot[]): Check {
  const id = 'snapshots.files';
  const [example] = unusable;
  if (example === undefined) return ok(id, 'the file of each stored snapshot has the right size');
  const found = unusableSnapshotsText(unusable.length, `${example.id}: ${example.problem}`);
  if (example.state === 'newer')
    return warn(id, found, 'Install the release that wrote the snapshot, and restart the agent.');
  return warn(
    id,
    found,
    `Find out what changed the file. Then remove the snapshot: \`lifeboat snapshot delete ${example.id}\`.`,
  );
}

/** Checks that no other agent uses the snapshot directory. */
export function checkSharing(directory: string, others: readonly string[]): Check {
  const id = 'snapshots.shared';
  if (others.length === 0) return ok(id, `only this agent uses ${directory}`);
  return fail(
    id,
    `other agents also use ${directory}: ${others.join(', ')}. The retention of each agent removes snapshots of the others`,
    'Set `snapshots.directory` to a different directory for each agent. Then run `lifeboat doctor` for each of them: it names the command that reloads the agent.',
  );
}

/** Checks that the agent serves metrics and probes. */
export function checkListener(
  {
    enabled,
    listen,
  }: { readonly enabled: boolean; readonly listen: { readonly host: string; readonly port: number } },
  problem: string | undefined,
): Check {
  const id = 'monitoring.listener';
  if (!enabled) return skipped(id, 'monitoring is disabled');
  const where = `${listen.host.includes(':') ? `[${listen.host}]` : listen.host}:${listen.port}`;
  if (problem === undefined) return ok(id, `the agent serves metrics and probes on ${where}`);
  return fail(
    id,
    `the agent cannot serve metrics and probes on ${where}: ${problem}`,
    'Find the process that uses the port (`ss -ltnp`), or set another port in `monitoring.listen`.',
  );
}
