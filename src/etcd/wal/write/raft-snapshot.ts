import { continueCrc } from '../records/checksum.ts';
import { bytesField, numberField } from '../requests/encode-protobuf.ts';
import { encodeConfState } from './encode-data.ts';
import { FIRST_TERM, shortId, type FirstMember } from './new-log.ts';

/** Returns the name of the raft snapshot of a new cluster: its term and its index. */
export function raftSnapshotName(members: readonly FirstMember[]): string {
  return `${[FIRST_TERM, members.length].map((part) => part.toString(16).padStart(16, '0')).join('-')}.snap`;
}

/**
 * Returns the raft snapshot of a new cluster, a file in `member/snap`. Without it, etcd up to 3.6 starts and works. But a
 * member that joins later then gets the log from its first entry instead of the database, and stays empty.
 *
 * @see etcd: server/etcdserver/api/snap/snappb/snap.proto; raft/raftpb/raft.proto, Snapshot.
 */
export function encodeRaftSnapshot(members: readonly FirstMember[]): Buffer {
  const metadata = Buffer.concat([
    bytesField(1, encodeConfState(members.map(({ id }) => id))),
    numberField(2, members.length),
    numberField(3, FIRST_TERM),
  ]);
  const snapshot = Buffer.concat([
    bytesField(1, Buffer.from(JSON.stringify(memberStore(members)))),
    bytesField(2, metadata),
  ]);
  return Buffer.concat([numberField(1, continueCrc(0, snapshot)), bytesField(2, snapshot)]);
}

interface StoreNode {
  readonly Path: string;
  readonly Value: string;
  readonly Children?: Readonly<Record<string, StoreNode>>;
}

/** Returns the v2 store with the members only (etcd: server/etcdserver/api/v2store/store.go). */
function memberStore(members: readonly FirstMember[]): object {
  const membersPath = '/0/members';
  const stored = members.map(({ id, peerUrls }) => {
    const path = `${membersPath}/${shortId(id)}`;
    const raftAttributes = {
      Path: `${path}/raftAttributes`,
      Value: JSON.stringify({ peerURLs: peerUrls }),
    };
    return [shortId(id), directory(path, { raftAttributes })] as const;
  });
  const root = directory('/', {
    0: directory('/0', { members: directory(membersPath, Object.fromEntries(stored)) }),
  });
  return { CurrentVersion: 2, Root: root };
}

function directory(path: string, children: Readonly<Record<string, StoreNode>>): StoreNode {
  return { Path: path, Value: '', Children: children };
}
