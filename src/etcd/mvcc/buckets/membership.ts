import {
  parseEtcdDowngrade,
  parseEtcdMember,
  type EtcdDowngrade,
  type StoredMember,
} from '../../../formats/cluster/etcd-member.ts';
import { findBucket, readValue, rootBucket, type Bucket } from '../../bbolt/bucket.ts';
import { entries } from '../../bbolt/cursor.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { damagedKeyspace, shownBytes } from './damaged-keyspace.ts';

/** The members in the database. Empty after a restore with a 3.4 tool, until etcd has started. */
export interface Membership {
  readonly members: readonly (StoredMember & { readonly id: string })[];
  /** etcd never accepts a member with one of these IDs again. */
  readonly removedMemberIds: readonly string[];
  /** Since etcd 3.5. */
  readonly downgrade?: EtcdDowngrade;
}

/**
 * The limit for a valid database. etcd keeps all removed members, but no cluster reaches this
 * number.
 */
const MAX_MEMBERS = 10_000;

/** @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`. */
export function readMembership(file: PageFile): Membership {
  const root = rootBucket(file);
  const cluster = findBucket(root, 'cluster');
  const downgrade = cluster && readValue(cluster, 'downgrade');
  return {
    members: entriesOf(findBucket(root, 'members'), 'members').map(({ id, value }) => {
      const member = parseEtcdMember(value.toString());
      if (member === undefined) throw damagedKeyspace(`member ${id} is ${shownBytes(value)}`);
      return { id, ...member };
    }),
    removedMemberIds: entriesOf(findBucket(root, 'members_removed'), 'members_removed').map(({ id }) => id),
    ...(downgrade === undefined ? {} : { downgrade: requireDowngrade(downgrade) }),
  };
}

function entriesOf(bucket: Bucket | undefined, name: string): { id: string; value: Buffer }[] {
  const found: { id: string; value: Buffer }[] = [];
  if (bucket === undefined) return found;
  for (const { key, value } of entries(bucket)) {
    const id = key.toString('latin1', 0, 17);
    if (key.length > 16 || !/^[0-9a-f]+$/.test(id) || found.length === MAX_MEMBERS) {
      throw damagedKeyspace(`entry ${found.length} of the bucket "${name}" is ${shownBytes(key)}`);
    }
    found.push({ id: id.padStart(16, '0'), value });
  }
  return found;
}

function requireDowngrade(value: Buffer): EtcdDowngrade {
  const downgrade = parseEtcdDowngrade(value.toString());
  if (downgrade !== undefined) return downgrade;
  throw damagedKeyspace(`downgrade is ${shownBytes(value)}`);
}
