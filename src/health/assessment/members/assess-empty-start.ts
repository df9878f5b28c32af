import type { Answer } from './evidence.ts';

/** A member that this host had before. Its member ID can be unknown. */
export interface EarlierMember {
  readonly clusterId: string;
  readonly memberId?: string | undefined;
}

/**
 * The earlier member of this host that a peer knows. `none`: it knows no such member. `awaited`: its
 * cluster has quorum and waits for the first start of a member on this host.
 */
export type PeerKnowledge = EarlierMember | 'none' | 'awaited';

/** What is known about earlier data of a host whose etcd data is missing. */
export interface EmptyStartEvidence {
  /** Why this host itself knows that it had data. */
  readonly own?: string | undefined;
  readonly peers: readonly { readonly agent: string; readonly member: Answer<PeerKnowledge> }[];
}

/** Whether etcd may start without data. */
export type EmptyStart =
  | { readonly may: 'yes' }
  /** The host had data. `peer` names the agent that knows it. Missing if this host knows it itself. */
  | { readonly may: 'no'; readonly reason: string; readonly peer?: string }
  | {
      readonly may: 'unknown';
      readonly silent: readonly { readonly agent: string; readonly reason: string }[];
    };

/**
 * Decides whether etcd may start without data, and so join or create a cluster as a new member.
 *
 * If the data was lost, etcd must not start: wiped hosts with `initial-cluster-state: new` form an
 * empty cluster with the old cluster ID. One peer that knows the old member is enough to refuse the
 * start. Only the answers of all peers allow it, because a silent peer can be the only one with
 * data. A cluster that works and waits for a new member also allows it.
 */
export function assessEmptyStart({ own, peers }: EmptyStartEvidence): EmptyStart {
  const isAwaited = peers.some(({ member }) => 'value' in member && member.value === 'awaited');
  if (isAwaited) return { may: 'yes' };
  if (own !== undefined) return { may: 'no', reason: own };
  for (const { agent, member } of peers) {
    if (!('value' in member) || typeof member.value === 'string') continue;
    const { clusterId, memberId } = member.value;
    const which = memberId === undefined ? 'a member' : `member ${memberId}`;
    return { may: 'no', reason: `${agent} knows ${which} of cluster ${clusterId} on this host`, peer: agent };
  }
  const silent = peers.flatMap(({ agent, member }) =>
    'unknown' in member ? [{ agent, reason: member.unknown }] : [],
  );
  return silent.length === 0 ? { may: 'yes' } : { may: 'unknown', silent };
}

/** Explains in one sentence why etcd does not start without data. `undefined` if it may start. */
export function emptyStartText(found: EmptyStart, missing: string): string | undefined {
  switch (found.may) {
    case 'yes':
      return undefined;
    case 'no':
      return `${missing} is missing, but ${found.reason}`;
    case 'unknown':
      return `${missing} is missing, and ${silentText(found.silent)}`;
  }
}

function silentText(silent: Extract<EmptyStart, { may: 'unknown' }>['silent']): string {
  const each = silent.map(({ agent, reason }) => `${agent} (${reason})`);
  return `it is unknown whether this host had data, because these agents did not answer: ${each.join(', ')}`;
}
