import { fieldAt, numberIn, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import { bytesField, numberField } from './encode-protobuf.ts';
import { changesAuth, requestTypeOf, writeKindOf } from './write-kind.ts';

// The requests whose effect can depend on more than the log and the database. Pure.
// The numbers are fields of etcd's api/etcdserverpb/raft_internal.proto and rpc.proto.

const [RANGE, PUT, TRANSACTION, ALARM, LEASE_CHECKPOINT, HEADER] = [3, 4, 6, 10, 11, 100];
const USER = 2;
const ALARM_ACTION = 1;
const OF_TRANSACTION = { compare: 1, success: 2, failure: 3 } as const;
const OF_OPERATION = { range: 1, put: 2, transaction: 4 } as const;
const OF_PUT = { key: 1, value: 2 } as const;
const OF_RANGE = { key: 1, end: 2, revision: 4, countOnly: 9 } as const;
const OF_COMPARE = { result: 1, key: 3, version: 4, end: 64 } as const;
const LESS = 2;

/**
 * Whether a transaction has a read for which the member can have refused it. Before 3.7, etcd drops
 * the reads if no client waits, as in a replay (etcd: server.go, removeNeedlessRangeReqs).
 */
export function hasRefusableRead(request: Buffer): boolean {
  if (typeOf(request) !== TRANSACTION) return false;
  const inTransaction = (field: number): Buffer[] =>
    partsOf(request, TRANSACTION).flatMap((part) => partsOf(part, field));
  const reads = [OF_TRANSACTION.success, OF_TRANSACTION.failure]
    .flatMap(inTransaction)
    .flatMap((operation) => partsOf(operation, OF_OPERATION.range));
  if (reads.some((read) => hasNumber(read, OF_RANGE.revision))) return true;
  if (reads.length === 0 || !hasUser(request)) return false;
  // A comparison needs the same permission, and stays. Kubernetes reads only what it compares.
  const compared = inTransaction(OF_TRANSACTION.compare).map((part) => keysOf(part, OF_COMPARE));
  return reads.some((read) => !compared.includes(keysOf(read, OF_RANGE)));
}

/**
 * Returns a transaction that each release refuses for its reads, also if no client waits. etcd keeps
 * a nested read, and checks its revision. A comparison that always holds needs its permission.
 */
export function withReadsChecked(request: Buffer): Buffer {
  const added = [OF_TRANSACTION.success, OF_TRANSACTION.failure].flatMap((branch) =>
    partsOf(request, TRANSACTION)
      .flatMap((transaction) => partsOf(transaction, branch))
      .flatMap((operation) => partsOf(operation, OF_OPERATION.range))
      .flatMap((read) => [
        ...(hasNumber(read, OF_RANGE.revision) ? [bytesField(branch, nested(read))] : []),
        ...(hasUser(request) ? [bytesField(OF_TRANSACTION.compare, trueComparison(read))] : []),
      ]),
  );
  // protobuf joins two values of one message field.
  return Buffer.concat([request, bytesField(TRANSACTION, Buffer.concat(added))]);
}

function nested(read: Buffer): Buffer {
  const count = bytesField(OF_OPERATION.range, Buffer.concat([read, numberField(OF_RANGE.countOnly, 1)]));
  return bytesField(OF_OPERATION.transaction, bytesField(OF_TRANSACTION.success, count));
}

function trueComparison(read: Buffer): Buffer {
  return Buffer.concat([
    numberField(OF_COMPARE.result, LESS),
    numberField(OF_COMPARE.version, Number.MAX_SAFE_INTEGER),
    ...partsOf(read, OF_RANGE.key).map((key) => bytesField(OF_COMPARE.key, key)),
    ...partsOf(read, OF_RANGE.end).map((end) => bytesField(OF_COMPARE.end, end)),
  ]);
}

/**
 * Whether a user changes an alarm. On 3.4 and 3.5, NOSPACE turns the permission checks off until
 * then, or until a restart (etcd: apply.go, Alarm).
 */
export function isAlarmChangeOfUser(request: Buffer): boolean {
  if (typeOf(request) !== ALARM) return false;
  return hasUser(request) && partsOf(request, ALARM).some((alarm) => hasNumber(alarm, ALARM_ACTION));
}

/**
 * Whether an etcd knows all fields of a request that a member logged. It would ignore other ones.
 * The requests about keys, leases and alarms have the same fields from 3.4 to 3.7.
 */
export function isKnownTo(request: Buffer, replaying: MinorRelease, member: MinorRelease): boolean {
  if (replaying.major !== member.major) return replaying.major > member.major;
  if (replaying.minor >= member.minor) return true;
  return member.minor <= 7 && typeOf(request) >= RANGE && typeOf(request) <= LEASE_CHECKPOINT;
}

interface MinorRelease {
  readonly major: number;
  readonly minor: number;
}

/**
 * Returns what a request has put if it raised the revision. `undefined` if that depends on the data:
 * for a deletion, the end of a lease, and a transaction that writes in both branches.
 */
export function certainPutsOf(
  request: Buffer,
): { readonly key: Buffer; readonly value: Buffer }[] | undefined {
  const puts = typeOf(request) === TRANSACTION ? putsOfTransaction(request) : partsOf(request, PUT);
  const fieldOf = (put: Buffer, field: number): Buffer => partsOf(put, field).at(-1) ?? Buffer.of();
  return puts.length === 0
    ? undefined
    : puts.map((put) => ({ key: fieldOf(put, OF_PUT.key), value: fieldOf(put, OF_PUT.value) }));
}

function putsOfTransaction(request: Buffer): Buffer[] {
  const [writes = [], other] = [OF_TRANSACTION.success, OF_TRANSACTION.failure]
    .map((branch) =>
      partsOf(request, TRANSACTION)
        .flatMap((transaction) => partsOf(transaction, branch))
        .filter((operation) => partsOf(operation, OF_OPERATION.range).length === 0),
    )
    .filter((operations) => operations.length > 0);
  const puts = writes.flatMap((operation) => partsOf(operation, OF_OPERATION.put));
  return other === undefined && puts.length === writes.length ? puts : [];
}

/** Whether a request can raise the revision. It then raises it by 1. */
export function canRaiseRevision(bytes: Buffer | undefined): boolean {
  return bytes !== undefined && ['put', 'maybe'].includes(writeKindOf({ bytes, sizeBytes: bytes.length }));
}

/** Whether it depends on the data if a request raises the revision. */
export function isConditional(bytes: Buffer | undefined): boolean {
  return bytes !== undefined && writeKindOf({ bytes, sizeBytes: bytes.length }) === 'maybe';
}

export function canChangeAuth(bytes: Buffer | undefined): boolean {
  return bytes !== undefined && changesAuth({ bytes, sizeBytes: bytes.length });
}

function typeOf(bytes: Buffer): number {
  return requestTypeOf({ bytes, sizeBytes: bytes.length }) ?? 0;
}

function hasUser(request: Buffer): boolean {
  return partsOf(request, HEADER).some((header) => partsOf(header, USER).length > 0);
}

function hasNumber(bytes: Buffer, field: number): boolean {
  const message = parseProtobuf(bytes);
  return message !== undefined && numberIn(message, field) !== 0;
}

function keysOf(bytes: Buffer, { key, end }: { readonly key: number; readonly end: number }): string {
  return [key, end].map((field) => partsOf(bytes, field)[0]?.toString('hex')).join('-');
}

/** Returns all values of a field with bytes or messages. */
function partsOf(bytes: Buffer, number: number): Buffer[] {
  const parts: Buffer[] = [];
  for (let field = fieldAt(bytes, 0); field !== undefined; field = fieldAt(bytes, field.value.end))
    if (field.number === number && 'start' in field.value)
      parts.push(bytes.subarray(field.value.start, field.value.end));
  return parts;
}
