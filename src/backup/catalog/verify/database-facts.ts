import type { KeyspaceFacts } from '../../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { SoundKeyspace } from './check-structure.ts';

/** Facts that a few pages of the database file contain, as manifest fields. */
export type DatabaseFacts = Pick<
  SnapshotManifest,
  | 'revision'
  | 'compactRevision'
  | 'consistentIndex'
  | 'alarms'
  | 'leaseCount'
  | 'authEnabled'
  | 'storageVersion'
  | 'clusterVersion'
>;

export function databaseFacts(facts: KeyspaceFacts): DatabaseFacts {
  return {
    revision: facts.revision,
    compactRevision: facts.compactRevision,
    alarms: [...facts.alarms],
    authEnabled: facts.authEnabled,
    ...(facts.consistentIndex === undefined ? {} : { consistentIndex: facts.consistentIndex }),
    ...(facts.leaseCount === undefined ? {} : { leaseCount: facts.leaseCount }),
    ...(facts.storageVersion === undefined ? {} : { storageVersion: facts.storageVersion }),
    ...(facts.clusterVersion === undefined ? {} : { clusterVersion: facts.clusterVersion }),
  };
}

/** Facts that only a complete verification provides, as manifest fields. */
export type VerifiedFacts = DatabaseFacts & Required<Pick<SnapshotManifest, 'keyCount' | 'hashKv'>>;

export function verifiedFacts({ facts, keyCount, hashKv }: SoundKeyspace): VerifiedFacts {
  return { ...databaseFacts(facts), keyCount, hashKv };
}
