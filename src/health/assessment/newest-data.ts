import { majorityOf } from '../../base/majority.ts';
import { committedRevisionOf } from '../../formats/committed-revision.ts';
import type { Generation } from '../../formats/generation.ts';
import type { HostFacts } from '../../formats/host-facts.ts';
import type { Answer, HostEvidence } from './evidence.ts';

type Evidence = Pick<
  HostEvidence,
  'agent' | 'peerUrls' | 'data' | 'dataProblem' | 'etcd' | 'knownMembers' | 'snapshots'
>;
type Data = NonNullable<HostFacts['data']> & { readonly agent: string };

/** The newest data of a cluster on any host. */
export interface NewestData {
  /** The highest revision that was found. */
  readonly revision: number;
  /** Where it was found: an agent, or `snapshot ID`. */
  readonly source: string;
  /** The agent whose member has this revision. Missing if only a snapshot has it. */
  readonly agent?: string;
  /** The highest revision that a client can have seen, or why it is unknown. */
  readonly atMost: Answer<number>;
  /** The end of the newest log. Missing if no log could be read. */
  readonly logEnd?: Pick<Data, 'agent' | 'lastTerm' | 'lastIndex'>;
}

interface Knowledge {
  readonly clusterId: string;
  readonly hosts: readonly Evidence[];
  readonly quorum: Answer<boolean>;
  readonly generations: readonly Generation[];
}

/** Returns the newest data of the cluster. `undefined` if no host has any data of this cluster. */
export function findNewestData(known: Knowledge): NewestData | undefined {
  const { clusterId, hosts } = known;
  const all = hosts.flatMap(({ agent, data }) => (data?.clusterId === clusterId ? [{ ...data, agent }] : []));
  const last = lastOf(all);
  const answering = hosts.flatMap(({ agent, etcd }) =>
    etcd?.clusterId === clusterId ? [{ revision: etcd.revision, source: agent, agent }] : [],
  );
  const snapshots = hosts
    .flatMap((host) => host.snapshots)
    .filter((manifest) => manifest.clusterId === clusterId && manifest.grade !== 'failed')
    .map((manifest) => ({ revision: committedRevisionOf(manifest), source: `snapshot ${manifest.id}` }));
  const logs = last === undefined ? [] : [{ revision: last.revision, source: last.agent, agent: last.agent }];
  const [newest] = [...logs, ...answering, ...snapshots].sort((a, b) => b.revision - a.revision);
  if (newest === undefined) return undefined;
  const atMost = highestPossible(known, withoutCopies(all, known), newest);
  return { ...newest, atMost, ...(last === undefined ? {} : { logEnd: last }) };
}

/**
 * Returns the highest revision that the cluster can have reached. Each acknowledged write is in the logs of a majority
 * of the members, so the data of a majority contains all of them.
 */
function highestPossible(
  { hosts, quorum }: Knowledge,
  readable: readonly Data[],
  newest: Pick<NewestData, 'revision' | 'source'>,
): Answer<number> {
  if ('unknown' in quorum) return { unknown: `the cluster may still accept writes: ${quorum.unknown}` };
  if (quorum.value) return { unknown: 'the cluster accepts writes' };
  const last = lastOf(readable);
  if (last === undefined) return { unknown: withProblems('no data of a member could be read', hosts) };
  const gap = missingMajority(last, readable);
  if (gap !== undefined) return { unknown: withProblems(gap, hosts) };
  if (newest.revision <= last.revisionAtMost)
    return { value: last.revisionAtMost, source: `the log of ${last.agent}` };
  return {
    unknown: `${newest.source} has revision ${newest.revision}, but the newest member is at ${last.revisionAtMost}. The members have lost data`,
  };
}

/** Leaves out data on a host that is not the member's own. It can be an old copy. */
function withoutCopies(all: readonly Data[], { hosts, generations }: Knowledge): Data[] {
  const members = [
    ...hosts.flatMap(({ etcd, knownMembers }) => [...(etcd?.members ?? []), ...knownMembers]),
    ...generations.flatMap((generation) => generation.members ?? []),
  ];
  return all.filter(({ memberId, agent }) => {
    const urls = hosts.find((host) => host.agent === agent)?.peerUrls ?? [];
    const known = members.filter(({ id }) => id === memberId);
    return known.length === 0 || known.some(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
  });
}

/**
 * Returns the data whose log ends with the highest term and index. It contains every committed entry that any of the
 * logs contains: raft elects a leader by the same rule. Other logs can have more entries that were never committed.
 */
function lastOf(readable: readonly Data[]): Data | undefined {
  return readable.reduce<Data | undefined>(
    (best, one) => (best === undefined || isAhead(one, best) ? one : best),
    undefined,
  );
}

function isAhead(a: Omit<Data, 'agent'>, b: Omit<Data, 'agent'>): boolean {
  return a.lastTerm === b.lastTerm ? a.lastIndex > b.lastIndex : a.lastTerm > b.lastTerm;
}

/**
 * Returns a reason if the data of a majority cannot be read. The newest log decides who the members are: the true member
 * list is at most one change ahead of it, and majorities of two such lists have a member in common.
 */
function missingMajority(last: Data, readable: readonly Data[]): string | undefined {
  const voters = last.members.filter(({ isLearner }) => isLearner !== true);
  if (voters.length === 0) return `the log of ${last.agent} has no member list`;
  const found = voters.filter(({ id }) => readable.some(({ memberId }) => memberId === id)).length;
  if (found >= majorityOf(voters.length)) return undefined;
  return `the data of only ${found} of ${voters.length} members could be read`;
}

function withProblems(text: string, hosts: readonly Evidence[]): string {
  const problems = hosts.flatMap(({ agent, dataProblem }) =>
    dataProblem === undefined ? [] : [`${agent}: ${dataProblem}`],
  );
  return [text, ...problems].join('; ');
}
