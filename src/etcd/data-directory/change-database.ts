import { AgentError } from '../../base/errors/agent-error.ts';
import {
  changeBuckets,
  type BucketChange,
  type DatabaseChanges,
  type Pair,
} from '../bbolt/change-buckets.ts';
import { lastKey } from '../bbolt/cursor.ts';
import type { PageFile } from '../bbolt/page-file.ts';
import { requireRevision } from '../mvcc/buckets/compaction-state.ts';
import { etcdBucket } from '../mvcc/buckets/etcd-bucket.ts';
import { revisionKeyOf } from '../mvcc/buckets/revision-key.ts';
import type { LogPosition } from '../wal/records/record-data.ts';
import { FIRST_TERM, memberJson, shortId, type FirstMember } from '../wal/write/new-log.ts';
import { cancelDowngrade } from './downgrade.ts';

/** How the database of a restored member differs from the snapshot. */
export interface RestoredContent {
  readonly members: readonly FirstMember[];
  /** The new revision. All older revisions are then marked as compacted, which ends old watches. */
  readonly raiseRevisionTo?: number | undefined;
}

/**
 * Computes the changes that make a snapshot the database of a restored member, as etcd's restore tool makes them. Unlike
 * the tool, also cancels a downgrade. The result is the same if the file has these changes already.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, also if the file has a higher revision than the new one;
 *   `SNAPSHOT_NOT_A_DATABASE`; `FILE_UNREADABLE`.
 */
export function changeDatabase(
  file: PageFile,
  { members, raiseRevisionTo }: RestoredContent,
): DatabaseChanges {
  const meta = positionEntries({ index: members.length, term: FIRST_TERM });
  const raised = raiseRevisionTo === undefined ? undefined : revisionKeyOf(raiseRevisionTo, 0);
  if (raised !== undefined) meta.push({ key: Buffer.from('scheduledCompactRev'), value: raised });
  return changeBuckets(file, {
    members: {
      action: 'replace',
      entries: members.map((member) => pair(shortId(member.id), Buffer.from(memberJson(member)))),
    },
    members_removed: { action: 'replace', entries: [] },
    meta: { action: 'put', entries: meta },
    ...cancelDowngrade(file),
    ...(raised === undefined ? {} : raiseRevision(file, raised)),
  });
}

/** Returns the entries of the bucket `meta` that name the last raft entry in the database. */
export function positionEntries({ index, term }: LogPosition): Pair[] {
  return [pair('consistent_index', uint64(index)), pair('term', uint64(term))];
}

/** Adds an empty change with the new revision, from which etcd continues. */
function raiseRevision(file: PageFile, raised: Buffer): { readonly key?: BucketChange } {
  const last = lastKey(etcdBucket(file, 'key'));
  if (last?.equals(raised) === true) return {};
  if (last === undefined || last.compare(raised) < 0)
    return { key: { action: 'append', entry: { key: raised, value: Buffer.alloc(0) } } };
  const [present, wanted] = [last, raised].map((key) => requireRevision(key, 'a revision'));
  throw new AgentError(
    'SNAPSHOT_DAMAGED',
    `the database is at revision ${present ?? ''}, so its revision cannot be raised to ${wanted ?? ''}`,
  );
}

function pair(key: string, value: Buffer): Pair {
  return { key: Buffer.from(key), value };
}

function uint64(value: number): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
