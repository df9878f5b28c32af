import {
  allIdsIn,
  bytesIn,
  idIn,
  numberIn,
  parseProtobuf,
  type Message,
} from '../../../base/encodings/protobuf.ts';

/** The member that wrote a log. Both IDs have 16 lower-case hex digits, as etcd prints them. */
export interface LogIdentity {
  readonly memberId: string;
  readonly clusterId: string;
}

/** A position in the raft log. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/** The first bytes of a record's data, and the size of all its data. */
export interface RecordData {
  readonly bytes: Buffer;
  readonly sizeBytes: number;
}

/** An entry of the raft log. */
export interface RaftEntry extends LogPosition {
  /** True for a change of the member list, false for a request from a client or from etcd. */
  readonly changesMembers: boolean;
  /** Valid until the next read. */
  readonly payload: RecordData;
}

/** A change of the member list. */
export interface MemberChange {
  readonly action: 'add' | 'add-learner' | 'remove' | 'update';
  readonly memberId: string;
  /** The added member as JSON, with its peer URLs. */
  readonly context: string;
}

/** The members at a raft index. */
export interface Configuration {
  readonly index: number;
  readonly members: readonly { readonly id: string; readonly isLearner: boolean }[];
}

/** A raft snapshot. etcd 3.4 writes its members only to the file in `member/snap`. */
export interface SnapshotMark extends LogPosition {
  readonly members?: Configuration['members'];
}

// The following functions return `undefined` for invalid data.

/** etcd: api/etcdserverpb/etcdserver.proto, Metadata. */
export function parseMetadata({ bytes, sizeBytes }: RecordData): LogIdentity | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  const memberId = message && idIn(message, 1);
  const clusterId = message && idIn(message, 2);
  if (memberId === undefined || clusterId === undefined) return undefined;
  return { memberId, clusterId };
}

/** etcd: raft/raftpb/raft.proto, Entry. Its payload is the last field, so it can be incomplete. */
export function parseEntry({ bytes, sizeBytes }: RecordData): RaftEntry | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  const position = message && positionIn(message, { indexField: 3, termField: 2 });
  const type = message && numberIn(message, 1);
  const span = message && bytesIn(message, 4);
  if (position === undefined || type === undefined || span === undefined) return undefined;
  const payload = { bytes: bytes.subarray(span.start, span.end), sizeBytes: span.end - span.start };
  return { ...position, changesMembers: type !== 0, payload };
}

/** etcd: raft/raftpb/raft.proto, ConfChangeType. */
const MEMBER_ACTIONS = ['add', 'remove', 'update', 'add-learner'] as const;

/** etcd: raft/raftpb/raft.proto, ConfChange. */
export function parseMemberChange({ bytes, sizeBytes }: RecordData): MemberChange | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  const action = message && MEMBER_ACTIONS[numberIn(message, 2) ?? -1];
  const memberId = message && idIn(message, 3);
  const context = message && bytesIn(message, 4);
  if (action === undefined || memberId === undefined || context === undefined) return undefined;
  return { action, memberId, context: bytes.toString('utf8', context.start, context.end) };
}

/** etcd: server/storage/wal/walpb/record.proto, Snapshot. */
export function parseSnapshot({ bytes, sizeBytes }: RecordData): SnapshotMark | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  const position = message && positionIn(message, { indexField: 1, termField: 2 });
  if (position === undefined) return undefined;
  const span = message?.has(3) === true ? bytesIn(message, 3) : undefined;
  const members = span && parseConfState(bytes.subarray(span.start, span.end));
  return members === undefined ? position : { ...position, members };
}

/** etcd: raft/raftpb/raft.proto, ConfState. */
export function parseConfState(bytes: Buffer): Configuration['members'] | undefined {
  const voters = allIdsIn(bytes, 1);
  const learners = allIdsIn(bytes, 2);
  if (voters === undefined || learners === undefined) return undefined;
  return [
    ...voters.map((id) => ({ id, isLearner: false })),
    ...learners.map((id) => ({ id, isLearner: true })),
  ];
}

/** etcd: raft/raftpb/raft.proto, HardState. Returns the commit index. */
export function parseCommit({ bytes, sizeBytes }: RecordData): number | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  return message && numberIn(message, 3);
}

/** Like `parseCommit`, with the term in which the member was. */
export function parseState({ bytes, sizeBytes }: RecordData): LogPosition | undefined {
  const message = parseProtobuf(bytes, sizeBytes);
  return message && positionIn(message, { indexField: 3, termField: 1 });
}

function positionIn(
  message: Message,
  { indexField, termField }: { readonly indexField: number; readonly termField: number },
): LogPosition | undefined {
  const index = numberIn(message, indexField);
  const term = numberIn(message, termField);
  return index === undefined || term === undefined ? undefined : { index, term };
}
