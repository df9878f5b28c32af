import type { LogIdentity, LogPosition } from '../records/record-data.ts';
import { bytesField, numberField, numbersThenBytes } from '../requests/encode-protobuf.ts';

// The counterparts of the functions in record-data.ts. IDs have 16 lower-case hex digits. etcd writes
// fields with the value 0, too.

export function encodeMetadata({ memberId, clusterId }: LogIdentity): Buffer {
  return Buffer.concat([idField(1, memberId), idField(2, clusterId)]);
}

/** An entry to write. */
export interface NewEntry extends LogPosition {
  readonly changesMembers: boolean;
  /** etcd skips an entry without a payload. */
  readonly payload?: Buffer | undefined;
}

export function encodeEntry({ changesMembers, term, index, payload }: NewEntry): Buffer {
  return numbersThenBytes([changesMembers ? 1 : 0, term, index], payload);
}

/** @param context - The member as JSON, see `MemberChange`. */
export function encodeMemberAddition(memberId: string, context: string): Buffer {
  return Buffer.concat([
    numberField(1, 0),
    numberField(2, 0),
    idField(3, memberId),
    bytesField(4, Buffer.from(context)),
  ]);
}

export function encodeState(state: {
  readonly term: number;
  readonly votedFor: string;
  readonly commitIndex: number;
}): Buffer {
  return Buffer.concat([
    numberField(1, state.term),
    idField(2, state.votedFor),
    numberField(3, state.commitIndex),
  ]);
}

/** @param voterIds - Missing for the beginning of a log. */
export function encodeSnapshotMark({ index, term }: LogPosition, voterIds?: readonly string[]): Buffer {
  return Buffer.concat([
    numberField(1, index),
    numberField(2, term),
    ...(voterIds === undefined ? [] : [bytesField(3, encodeConfState(voterIds))]),
  ]);
}

export function encodeConfState(voterIds: readonly string[]): Buffer {
  return Buffer.concat([...voterIds.map((id) => idField(1, id)), numberField(5, 0)]);
}

function idField(field: number, id: string): Buffer {
  return numberField(field, BigInt(`0x${id}`));
}
