import { idToHex } from '../../../etcd/client/grpc-calls/wire-numbers.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';

interface KeyFacts {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

/** A key in JSON. `key` is printable and accepted by the command line; `keyBase64` has the exact bytes. */
export function keyFields(key: Buffer): { readonly key: string; readonly keyBase64: string } {
  return { key: keyText(key), keyBase64: key.toString('base64') };
}

/** The metadata of a key in JSON. `lease` has the format of etcdctl and is absent without a lease. */
export function keyFacts({ createRevision, modRevision, version, lease }: KeyFacts): object {
  return { createRevision, modRevision, version, ...(lease === 0n ? {} : { lease: idToHex(lease) }) };
}
