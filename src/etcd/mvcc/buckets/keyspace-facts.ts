import { idIn, numberIn, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import { findBucket, readValue, rootBucket, type Bucket } from '../../bbolt/bucket.ts';
import { entries, lastKey } from '../../bbolt/cursor.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { readCompactionState, requireRevision } from './compaction-state.ts';
import { damagedKeyspace, shownBytes } from './damaged-keyspace.ts';
import { etcdBucket } from './etcd-bucket.ts';
import { readAuthState } from './read-auth-state.ts';

/** Facts about the cluster from its database file. */
export interface KeyspaceFacts {
  /** The revision that etcd reports after a start on this file. 1 for an empty database. */
  readonly revision: number;
  /** The revision of the newest entry in the file, which a compaction can lower. 0 without entries. */
  readonly lastEntryRevision: number;
  /** The compacted revision. -1 before the first compaction, as in HashKV. */
  readonly compactRevision: number;
  readonly alarms: readonly StoredAlarm[];
  /** The number of current leases, up to 100,000. */
  readonly leaseCount?: number;
  readonly authEnabled: boolean;
  readonly auth: AuthState;
  /** The last raft index that was applied to the file. The WAL may contain newer entries. */
  readonly consistentIndex?: number;
  /** The raft term of that index. Since etcd 3.5. */
  readonly term?: number;
  /** For example `3.6.0`. Since etcd 3.6. An older etcd refuses a newer version. */
  readonly storageVersion?: string;
  /** The cluster version, for example `3.5.0`. */
  readonly clusterVersion?: string;
}

/** Stops counting here, because a higher number makes no difference. */
const MAX_LEASES_COUNTED = 100_000;

const MAX_ALARMS = 1000;

/**
 * Reads facts about the cluster from a few pages of its database, and from the pages of the leases,
 * users and roles.
 *
 * The revision is the maximum of the newest entry and the compacted revision, because a compaction
 * can remove the newest tombstones (etcd: server/storage/mvcc/kvstore.go, restore).
 *
 * @throws {AgentError} `SNAPSHOT_NOT_A_DATABASE` for a bbolt file that is not from etcd;
 *   `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function readKeyspaceFacts(file: PageFile): KeyspaceFacts {
  const root = rootBucket(file);
  const [keys, meta] = [etcdBucket(file, 'key'), etcdBucket(file, 'meta')];
  const leases = findBucket(root, 'lease');
  const auth = readAuthState(file);
  return {
    ...readRevisions(keys, meta),
    alarms: readAlarms(findBucket(root, 'alarm')),
    ...(leases === undefined ? {} : { leaseCount: countEntries(leases, MAX_LEASES_COUNTED) }),
    authEnabled: auth.enabled,
    auth,
    ...readPosition(meta),
    ...readClusterVersion(findBucket(root, 'cluster')),
  };
}

function readRevisions(
  keys: Bucket,
  meta: Bucket,
): Pick<KeyspaceFacts, 'revision' | 'lastEntryRevision' | 'compactRevision'> {
  const last = lastKey(keys);
  const newest = last === undefined ? 0 : requireRevision(last, 'the last key of the bucket "key"');
  const { compactRevision } = readCompactionState(meta);
  return { revision: Math.max(1, newest, compactRevision), lastEntryRevision: newest, compactRevision };
}

function readAlarms(bucket: Bucket | undefined): StoredAlarm[] {
  const alarms: StoredAlarm[] = [];
  if (bucket === undefined) return alarms;
  for (const { key } of entries(bucket)) {
    const alarm = parseAlarmKey(key);
    if (alarm === undefined || alarms.length === MAX_ALARMS) {
      throw damagedKeyspace(`entry ${alarms.length} of the bucket "alarm" is ${shownBytes(key)}`);
    }
    alarms.push(alarm);
  }
  return alarms;
}

function countEntries(bucket: Bucket, limit: number): number {
  let count = 0;
  for (const entry of entries(bucket)) {
    if (!entry.isBucket) count += 1;
    if (count >= limit) break;
  }
  return count;
}

export function readPosition(
  meta: Bucket,
): Pick<KeyspaceFacts, 'consistentIndex' | 'term' | 'storageVersion'> {
  const index = readValue(meta, 'consistent_index');
  const term = readValue(meta, 'term');
  const version = readValue(meta, 'storageVersion');
  return {
    ...(index === undefined ? {} : { consistentIndex: requireCount(index, 'consistent_index') }),
    ...(term === undefined ? {} : { term: requireCount(term, 'term') }),
    ...(version === undefined ? {} : { storageVersion: requireVersion(version, 'storageVersion') }),
  };
}

function readClusterVersion(cluster: Bucket | undefined): Pick<KeyspaceFacts, 'clusterVersion'> {
  const version = cluster === undefined ? undefined : readValue(cluster, 'clusterVersion');
  return version === undefined ? {} : { clusterVersion: requireVersion(version, 'clusterVersion') };
}

function requireCount(bytes: Buffer, what: string): number {
  const value = bytes.length === 8 ? bytes.readBigUInt64BE(0) : undefined;
  if (value === undefined || value > BigInt(Number.MAX_SAFE_INTEGER))
    throw damagedKeyspace(`${what} is ${shownBytes(bytes)}`);
  return Number(value);
}

function requireVersion(bytes: Buffer, what: string): string {
  const text = bytes.toString('latin1', 0, 64);
  if (bytes.length > 64 || !/^[0-9]+\.[0-9]+\.[0-9]+[0-9A-Za-z.+-]*$/.test(text)) {
    throw damagedKeyspace(`${what} is ${shownBytes(bytes)}`);
  }
  return text;
}

/** An active alarm. */
interface StoredAlarm {
  /** 16 lower-case hex digits. */
  readonly memberId: string;
  /** The name from etcd, or for example `ALARM_7` for an unknown number. */
  readonly alarm: string;
}

/** etcd: api/etcdserverpb/rpc.proto, AlarmType. */
const ALARM_NAMES = ['NONE', 'NOSPACE', 'CORRUPT'] as const;
/** The real maximum is 22: two tags and two 64-bit varints. */
const MAX_ALARM_KEY_BYTES = 64;
const MEMBER_ID_FIELD = 1;
const ALARM_FIELD = 2;
/** protobuf omits fields with the value 0. */
const NO_MEMBER = '0'.repeat(16);

/**
 * Parses a key of the bucket `alarm`, which is the protobuf message AlarmMember. Returns
 * `undefined` for an invalid one.
 */
export function parseAlarmKey(key: Buffer): StoredAlarm | undefined {
  const message = key.length > MAX_ALARM_KEY_BYTES ? undefined : parseProtobuf(key);
  if (message === undefined) return undefined;
  const memberId = message.has(MEMBER_ID_FIELD) ? idIn(message, MEMBER_ID_FIELD) : NO_MEMBER;
  const alarm = numberIn(message, ALARM_FIELD);
  if (memberId === undefined || alarm === undefined) return undefined;
  return { memberId, alarm: ALARM_NAMES[alarm] ?? `ALARM_${alarm}` };
}
