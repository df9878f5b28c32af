import { formatRoughAge, MAX_CLOCK_DIFFERENCE_MS } from '../../../base/text/age.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { AtRisk, BackupFindings } from '../../../formats/log/log-status.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { HostSummary } from '../../../formats/status/cluster-status.ts';
import { quorumOfMember } from '../members/member-quorum.ts';

// What would be lost if all disks failed now. Times are milliseconds since 1970. Pure.

/** What one host knows about its member and about the store. */
export interface RiskFacts {
  readonly hasStore: boolean;
  /** The state of the member, if it responds. `index` is its last committed entry. */
  readonly member?:
    | {
        readonly clusterId: string;
        readonly revision: number;
        readonly index: number;
        readonly hasQuorum: boolean;
      }
    | undefined;
  /** The newest usable copy. */
  readonly copy?: Pick<SnapshotManifest, 'clusterId' | 'revision' | 'consistentIndex'> | undefined;
  /** The store has a base, and after it all writes up to this entry. */
  readonly log?: { readonly clusterId: string; readonly index: number } | undefined;
  /** Times at which the store had all acknowledged writes. */
  readonly completeAtMs: readonly (number | undefined)[];
}

/** Returns the loss as one host sees it, and the last time at which it would have been nothing. */
export function writesAtRisk(facts: RiskFacts, nowMs: number): AtRisk & { readonly sinceMs?: number } {
  if (!facts.hasStore) return { what: 'everything' };
  const position = comparePositions(facts);
  if (position === 'stored') return { what: 'nothing', seconds: 0, sinceMs: nowMs };
  // Times in the future are ignored: they are from a wrong clock, and would hide a loss.
  const times = facts.completeAtMs
    .flatMap((ms) => ms ?? [])
    .filter((ms) => ms <= nowMs + MAX_CLOCK_DIFFERENCE_MS);
  if (position === 'unknown' || times.length === 0) return { what: 'unknown' };
  const sinceMs = Math.min(nowMs, Math.max(...times));
  return { what: 'writes', seconds: Math.max(1, Math.ceil((nowMs - sinceMs) / 1000)), sinceMs };
}

/** Corrects the loss that follows from the uploads by what the last list of the store has shown. */
export function checkedRisk(
  believed: AtRisk,
  {
    loss,
    unchecked,
    areUploadsFailing,
  }: BackupFindings & {
    readonly areUploadsFailing: boolean;
    readonly loss?: { readonly untilMs: number | undefined };
  },
  nowMs: number,
): AtRisk {
  // While uploads fail, the figure tells for how long the store has been away.
  const isOutage = areUploadsFailing && believed.what === 'writes';
  if (loss === undefined)
    return unchecked !== undefined && believed.what !== 'everything' && !isOutage
      ? { what: 'unknown' }
      : believed;
  if (loss.untilMs === undefined) return { what: 'everything', hasHole: true };
  const seconds = Math.max(1, believed.seconds ?? 0, Math.ceil((nowMs - loss.untilMs) / 1000));
  return { what: 'writes', seconds, hasHole: true };
}

function comparePositions({ member, copy, log }: RiskFacts): 'stored' | 'ahead' | 'unknown' {
  if (member === undefined) return 'unknown';
  const own = copy?.clusterId === member.clusterId ? copy : undefined;
  // A member behind the copy tells nothing: it lags, or lost its data and kept the cluster ID.
  if (own !== undefined && own.revision > member.revision) return 'unknown';
  if (!isStored(member, own, log?.clusterId === member.clusterId ? log : undefined)) return 'ahead';
  // Without quorum the loss is unknown, because the other members can have acknowledged more.
  return quorumOfMember(member) === 'yes' ? 'stored' : 'unknown';
}

function isStored(
  member: NonNullable<RiskFacts['member']>,
  copy: RiskFacts['copy'],
  log: RiskFacts['log'],
): boolean {
  // With the log, indices are compared, because only they show changes of leases and users. Without
  // it, revisions are, because the index also counts entries that write nothing.
  const usesLog = log !== undefined && log.index >= (copy?.consistentIndex ?? 0);
  return usesLog ? log.index >= member.index : copy?.revision === member.revision;
}

type Host = Pick<HostSummary, 'atRisk' | 'offsiteDataAt' | 'undated'>;

export function knowsOffsiteCopy({
  offsiteDataAt,
  undated = [],
}: Pick<HostSummary, 'offsiteDataAt' | 'undated'>): boolean {
  return offsiteDataAt !== undefined || undated.includes('offsite');
}

/** Returns the lowest loss that any host reports, because each reports an upper bound. A hole comes first. */
export function clusterAtRisk(hosts: readonly Host[]): AtRisk {
  const withHole = hosts.filter(({ atRisk }) => atRisk?.hasHole === true);
  const bounds = (withHole.length > 0 ? withHole : hosts).flatMap(({ atRisk }) => atRisk?.seconds ?? []);
  if (bounds.length === 0)
    return { what: withHole.length === 0 && hosts.some(knowsOffsiteCopy) ? 'unknown' : 'everything' };
  const seconds = Math.min(...bounds);
  return { what: seconds === 0 ? 'nothing' : 'writes', seconds };
}

/** Returns the loss of the cluster, also as one sentence. */
export function describeRisk(
  hosts: readonly Host[],
  nowMs: number,
): { readonly atRisk: AtRisk; readonly offsite: string } {
  const atRisk = clusterAtRisk(hosts);
  const sentence = (text: string) => ({ atRisk, offsite: `If all disks failed now, ${text}.` });
  if (atRisk.what === 'everything') return sentence('all data would be lost: no off-site copy is known');
  if (atRisk.what !== 'unknown') return sentence(`${riskText(atRisk)} would be lost`);
  const newest = hosts
    .flatMap(({ offsiteDataAt }) => offsiteDataAt ?? [])
    .sort()
    .at(-1);
  return sentence(
    newest === undefined
      ? 'you could restore data of unknown age'
      : `the loss is unknown. Off-site snapshot: ${formatRoughAge(newest, nowMs)}`,
  );
}

/** Returns a few words, such as `the last 12 s of writes`. */
export function riskText({ what, seconds = 0 }: AtRisk): string {
  const span = seconds < 60 ? `${seconds} s` : formatDuration(seconds * 1000);
  const texts = {
    nothing: '0 s of writes',
    writes: `the last ${span} of writes`,
    everything: 'all data',
    unknown: 'unknown',
  };
  return texts[what];
}
