import { formatRoughAge } from '../../../base/text/age.ts';
import { formatCount } from '../../../base/text/units.ts';
import type { ClusterStatus } from '../../../formats/status/cluster-status.ts';

/** One host in words, as `lifeboat status --all` and the web page show it. */
export interface HostDescription {
  readonly agent: string;
  readonly member: string;
  readonly revision: string;
  /** The ages of the newest verified snapshot, of the last test restore, and of the newest off-site data. */
  readonly verified: string;
  readonly booted: string;
  readonly offsite: string;
  readonly release: string;
  /** The command to run for this host. */
  readonly next?: string;
}

/** Describes each host, sorted by name. Pure, and free of Node: the page runs it in the browser. */
export function describeHosts(
  { hosts, silent, proposals, awaited = [] }: ClusterStatus,
  nowMs: number,
): HostDescription[] {
  const unreachable = { revision: '-', verified: '-', booted: '-', offsite: '-' };
  return [
    ...hosts.map((host) => describeHost(host, nowMs)),
    ...silent.map(({ agent, release = '-', reinstalled }) => ({
      agent,
      member: silenceText(agent, reinstalled),
      ...unreachable,
      release,
    })),
  ]
    .sort((a, b) => (a.agent < b.agent ? -1 : 1))
    .map((host) => {
      const own = proposals.find(
        ({ hosts: [first, ...others] }) => first === host.agent && others.length === 0,
      );
      return own?.command === undefined || awaited.includes(host.agent)
        ? host
        : { ...host, next: own.command };
    });
}

function silenceText(agent: string, reinstalled: string | undefined): string {
  if (reinstalled === undefined) return 'unreachable';
  return reinstalled === agent ? 'reinstalled' : 'refuses us';
}

function describeHost(host: ClusterStatus['hosts'][number], nowMs: number): HostDescription {
  const { agent, member, revision, newestVerifiedAt, newestBootedAt, undated = [], offsiteDataAt } = host;
  const age = (at: string | undefined, kind: (typeof undated)[number], none = 'never'): string => {
    if (at !== undefined) return formatRoughAge(at, nowMs);
    return undated.includes(kind) ? 'age unknown' : none;
  };
  return {
    agent,
    member: host.isWiped === true && member !== 'fenced' ? 'wiped' : member,
    revision: revision === undefined ? '-' : formatCount(revision),
    verified: age(newestVerifiedAt, 'verified'),
    booted: age(host.testedAt ?? newestBootedAt, 'booted'),
    offsite: age(offsiteDataAt, 'offsite', '-'),
    release: host.release ?? '-',
  };
}
