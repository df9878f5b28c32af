import { bytesIn, idIn, parseProtobuf } from '../../base/encodings/protobuf.ts';
import type { SoundKeyspace } from '../catalog/verify/check-structure.ts';

// Compares a replayed database with the snapshot that it must equal. Pure.

export interface ComparedState extends Pick<SoundKeyspace, 'facts' | 'keyCount' | 'hashKv'> {
  /** The IDs of the leases, with 16 hex digits each. */
  readonly leaseIds: readonly string[];
}

/** The field of the request that enables auth (etcd: api/etcdserverpb/raft_internal.proto). */
const AUTH_ENABLE = 1000;
/** The fields of the requests that grant and revoke a lease, and of the lease ID in each. */
const LEASE_REQUESTS = [
  { request: 8, id: 2 },
  { request: 9, id: 1 },
] as const;

/**
 * What a snapshot of etcd 3.4 may or may not have. It stores its index only with changes of keys, users
 * and roles, so it can have the effects of some later entries.
 */
export class Uncertain {
  readonly leaseIds = new Set<string>();
  enablesAuth = false;

  add(request: Buffer): void {
    const message = parseProtobuf(request) ?? new Map<number, never>();
    this.enablesAuth ||= message.has(AUTH_ENABLE);
    for (const fields of LEASE_REQUESTS) {
      const span = bytesIn(message, fields.request);
      const lease = span && parseProtobuf(request.subarray(span.start, span.end));
      const id = lease && idIn(lease, fields.id);
      if (id !== undefined) this.leaseIds.add(id);
    }
  }
}

/** Returns the differences as clauses, without keys and values. */
export function compareReplayed(
  replayed: ComparedState,
  expected: ComparedState,
  uncertain: Uncertain,
): string[] {
  const differs = comparing(replayed, expected);
  return [
    ...differs('the revision', ({ facts }) => facts.revision),
    ...differs('the compacted revision', ({ facts }) => facts.compactRevision),
    ...differs('the key count', ({ keyCount }) => keyCount),
    // HashKV is ignored without live keys: it then covers what a compaction has yet to remove.
    ...differs('HashKV', ({ keyCount, hashKv }) => (keyCount === 0 ? 0 : hashKv.hash)),
    ...compareBesideKeys(replayed, expected, uncertain),
  ];
}

/** Returns the differences in leases, users and roles. */
export function compareBesideKeys(
  replayed: ComparedState,
  expected: ComparedState,
  uncertain: Uncertain,
): string[] {
  const lacking = (one: ComparedState, other: ComparedState): string[] => {
    const ids = new Set(one.leaseIds);
    return other.leaseIds.filter((id) => !ids.has(id) && !uncertain.leaseIds.has(id));
  };
  const leases = lacking(replayed, expected).length + lacking(expected, replayed).length;
  const isSameAuth = uncertain.enablesAuth || replayed.facts.auth.digest === expected.facts.auth.digest;
  return [
    ...(leases === 0 ? [] : [`${leases} lease(s) differ`]),
    ...comparing(replayed, expected)('the auth revision', ({ facts }) => facts.auth.revision),
    ...(isSameAuth ? [] : ['users or roles differ']),
  ];
}

function comparing(replayed: ComparedState, expected: ComparedState) {
  return (what: string, valueOf: (state: ComparedState) => number): string[] =>
    valueOf(replayed) === valueOf(expected)
      ? []
      : [`${what} is ${valueOf(replayed)}, expected ${valueOf(expected)}`];
}
