import type { LogIdentity } from '../records/record-data.ts';
import {
  encodeEntry,
  encodeMemberAddition,
  encodeMetadata,
  encodeSnapshotMark,
  encodeState,
} from './encode-data.ts';
import type { NewRecord } from './encode-record.ts';

/** A voting member of a new cluster. */
export interface FirstMember {
  /** 16 lower-case hex digits. */
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The log of a member whose cluster begins with a database. */
export interface NewLog extends LogIdentity {
  /** Sorted by ID. */
  readonly members: readonly FirstMember[];
}

/** The term of all entries in a new log. */
export const FIRST_TERM = 1;

/**
 * Returns the records of a new log, as etcd's restore tool writes them. The entries add the members. The
 * database contains them already, so its `consistent_index` is the number of members (etcd: etcdutl/snapshot/v3_snapshot.go,
 * saveWALAndSnap).
 */
export function recordsOf({ members, ...identity }: NewLog): NewRecord[] {
  const [ids, commitIndex] = [members.map(({ id }) => id), members.length];
  return [
    { type: 'crc' },
    { type: 'metadata', data: encodeMetadata(identity) },
    { type: 'snapshot', data: encodeSnapshotMark({ index: 0, term: 0 }) },
    ...members.map((member, position): NewRecord => {
      const payload = encodeMemberAddition(member.id, memberJson(member));
      const entry = { changesMembers: true, term: FIRST_TERM, index: position + 1, payload };
      return { type: 'entry', data: encodeEntry(entry) };
    }),
    { type: 'state', data: encodeState({ term: FIRST_TERM, votedFor: ids[0] ?? '', commitIndex }) },
    { type: 'snapshot', data: encodeSnapshotMark({ index: members.length, term: FIRST_TERM }, ids) },
  ];
}

/**
 * Returns a member as etcd stores it in its log and its database. The ID is a 64-bit number, which `JSON.stringify` cannot
 * write (etcd: server/etcdserver/api/membership/member.go).
 */
export function memberJson({ id, name, peerUrls }: FirstMember): string {
  const named = name === '' ? '' : `,"name":${JSON.stringify(name)}`;
  return `{"id":${BigInt(`0x${id}`).toString()},"peerURLs":${JSON.stringify(peerUrls)}${named}}`;
}

/** Returns an ID as etcd uses it in keys: without leading zeros. */
export function shortId(id: string): string {
  return BigInt(`0x${id}`).toString(16);
}
