import { bytesField, numberField } from './encode-protobuf.ts';

/** Returns the request of an entry that compacts (etcd: api/etcdserverpb/raft_internal.proto). */
export function compactionRequest(revision: number): Buffer {
  // etcd needs an ID or a header.
  return Buffer.concat([numberField(1, 1), bytesField(COMPACTION, numberField(1, revision))]);
}

/** The field of a compaction in InternalRaftRequest. */
export const COMPACTION = 7;
