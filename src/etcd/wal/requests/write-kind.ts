import { bytesIn, fieldAt, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import type { RecordData } from '../records/record-data.ts';

/**
 * The effect of a raft entry on the revision. Each entry raises it by at most 1.
 *
 * - `put`: raises it, unless etcd refuses writes.
 * - `maybe`: can raise it. A transaction or a deletion does not always change a key.
 * - `none`: never raises it.
 * - `restriction`: never raises it, but etcd can refuse later puts: an alarm or authentication.
 */
export type WriteKind = 'put' | 'maybe' | 'none' | 'restriction';

/** etcd: api/etcdserverpb/raft_internal.proto, InternalRaftRequest. */
const REQUEST_ID = 1;
const PUT = 4;
export const HEADER = 100;
/** Alarms and the activation of authentication. */
const RESTRICTIONS: readonly number[] = [10, 1000];
/** Requests of the v2 API, range, compaction, lease grant, and lease checkpoint. */
const WITHOUT_KEYS: readonly number[] = [2, 3, 7, 8, 11];
/** Requests about users, roles, the cluster version and member attributes. */
const FIRST_OF_ADMINISTRATION = 1000;
const LAST_OF_ADMINISTRATION = 1302;

/** Requests that turn authentication on or off, or that change a user or a role. */
const AUTH_CHANGES: readonly number[] = [1000, 1011, 1100, 1101, 1103, 1104, 1105, 1200, 1201, 1203, 1204];

/** Reports whether an entry can change users, roles or authentication. None of these raises the revision. */
export function changesAuth(payload: RecordData): boolean {
  return AUTH_CHANGES.includes(requestTypeOf(payload) ?? 0);
}

/** Classifies the payload of an entry by its first bytes. An unknown request is `maybe`. */
export function writeKindOf({ bytes, sizeBytes }: RecordData): WriteKind {
  if (sizeBytes === 0) return 'none';
  const request = requestIn(bytes);
  if (request === undefined) return 'maybe';
  const { number, value } = request;
  if (number !== PUT || 'low' in value) return kindOf(number);
  const put = { bytes: bytes.subarray(value.start, value.end), sizeBytes: value.end - value.start };
  return isPlainPut(put) ? 'put' : 'maybe';
}

/** Returns the key of a put, or `undefined` for another request. */
export function keyOfPut({ bytes }: RecordData): Buffer | undefined {
  const request = requestIn(bytes);
  if (request?.number !== PUT || 'low' in request.value) return undefined;
  const put = bytes.subarray(request.value.start, request.value.end);
  const key = fieldAt(put, 0);
  if (key?.number !== 1 || 'low' in key.value || key.value.end > put.length) return undefined;
  return put.subarray(key.value.start, key.value.end);
}

/** Returns the field number of the request in an entry, or `undefined` if the payload is not an InternalRaftRequest. */
export function requestTypeOf({ bytes }: RecordData): number | undefined {
  return requestIn(bytes)?.number;
}

/** Returns the field with the request. The ID and the header can be before it. */
function requestIn(bytes: Buffer): ReturnType<typeof fieldAt> {
  let field = fieldAt(bytes, 0);
  while (field?.number === REQUEST_ID || field?.number === HEADER) field = fieldAt(bytes, field.value.end);
  return field;
}

function kindOf(request: number): WriteKind {
  if (RESTRICTIONS.includes(request)) return 'restriction';
  const isAdministration = request >= FIRST_OF_ADMINISTRATION && request <= LAST_OF_ADMINISTRATION;
  return isAdministration || WITHOUT_KEYS.includes(request) ? 'none' : 'maybe';
}

/**
 * Reports whether a put has only a key and a value. With a lease that has ended, or with `ignore_value` or
 * `ignore_lease` for a missing key, etcd refuses the put (etcd: api/etcdserverpb/rpc.proto, PutRequest).
 */
function isPlainPut({ bytes, sizeBytes }: RecordData): boolean {
  const message = parseProtobuf(bytes, sizeBytes);
  if (message === undefined || bytesIn(message, 1) === undefined) return false;
  return [...message.keys()].every((field) => field <= 2);
}
