import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RangeResponse,
} from '../../generated/etcdserverpb/kv.ts';
import { exactNumber, idToHex, signedIdOf } from './wire-numbers.ts';

/** A key or value. Strings are UTF-8. */
export type Bytes = Buffer | string;

export interface RequestedRange {
  readonly key: Bytes;
  /** Exclusive. One zero byte: all keys from `key` on. `undefined`: only `key`. */
  readonly rangeEnd?: Bytes;
}

export interface RangeQuery extends RequestedRange {
  readonly limit?: number;
  readonly revision?: number;
  readonly countOnly?: boolean;
  readonly keysOnly?: boolean;
  /**
   * Reads from the member alone, possibly old data. Without it, the read is linearizable and needs
   * a quorum.
   */
  readonly serializable?: boolean;
  readonly minModRevision?: number;
}

export interface KeyValuePair {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** `undefined` for a key without a lease. */
  readonly lease: string | undefined;
}

export interface RangeResult {
  /** The current revision of the store, not the requested one. */
  readonly revision: number;
  /** The number of keys in the range, including those beyond `limit`. */
  readonly count: number;
  readonly more: boolean;
  readonly keyValues: readonly KeyValuePair[];
}

export interface PutOrder {
  readonly key: Bytes;
  readonly value: Bytes;
  readonly lease?: string;
}

export function bytesOf(bytes: Bytes | undefined): Buffer {
  return typeof bytes === 'string' ? Buffer.from(bytes, 'utf8') : (bytes ?? Buffer.alloc(0));
}

export function rangeRequest(query: RangeQuery): RangeRequest {
  return {
    key: bytesOf(query.key),
    rangeEnd: bytesOf(query.rangeEnd),
    limit: BigInt(query.limit ?? 0),
    revision: BigInt(query.revision ?? 0),
    serializable: query.serializable ?? false,
    keysOnly: query.keysOnly ?? false,
    countOnly: query.countOnly ?? false,
    minModRevision: BigInt(query.minModRevision ?? 0),
  };
}

export function putRequest(order: PutOrder): PutRequest {
  return {
    key: bytesOf(order.key),
    value: bytesOf(order.value),
    lease: order.lease === undefined ? 0n : signedIdOf(order.lease),
  };
}

export function deleteRangeRequest(range: RequestedRange): DeleteRangeRequest {
  return { key: bytesOf(range.key), rangeEnd: bytesOf(range.rangeEnd) };
}

/** Inside a transaction, `revision` is 0, because only the transaction has a header. */
export function rangeResult(answer: RangeResponse): RangeResult {
  return {
    revision: exactNumber(answer.header?.revision ?? 0n, 'the revision'),
    count: exactNumber(answer.count, 'the count'),
    more: answer.more,
    keyValues: answer.kvs.map((pair) => ({
      key: pair.key,
      value: pair.value,
      createRevision: exactNumber(pair.createRevision, 'a create revision'),
      modRevision: exactNumber(pair.modRevision, 'a mod revision'),
      version: exactNumber(pair.version, 'a version'),
      lease: pair.lease === 0n ? undefined : idToHex(pair.lease),
    })),
  };
}
