import type { MemberStatus } from '../../../etcd/client/maintenance.ts';
import type { LogFollower } from '../../../etcd/wal/log-summary.ts';
import { followWal } from '../../../etcd/wal/read-wal.ts';
import type { RaftEntry, SnapshotMark } from '../../../etcd/wal/record-data.ts';
import { changesAuth, requestTypeOf } from '../../../etcd/wal/write-kind.ts';

/** Put, deletion and transaction (etcd: api/etcdserverpb/raft_internal.proto, InternalRaftRequest). */
const KEY_CHANGES: readonly number[] = [4, 5, 6];

interface StartedMember {
  readonly walDir: string;
  /** The last raft index and the revision before the operation started etcd. */
  readonly start: { readonly index: number; readonly revision: number };
  /** `undefined` if etcd does not respond. */
  readonly status: Pick<MemberStatus, 'revision' | 'raftAppliedIndex'> | undefined;
}

/**
 * Reports whether clients have changed keys, users or roles on a member since its start. Reads the
 * kinds of the requests in its log. The revision alone does not tell, because expired leases raise it
 * too. A range request misses deletions, and makes etcd load all values.
 *
 * @throws {AgentError} The errors of `followWal`.
 */
export async function hasClientWrites(
  { walDir, start, status }: StartedMember,
  signal: AbortSignal,
): Promise<boolean> {
  const open = (): ClientChanges => new ClientChanges(start.index);
  const { follower } = await followWal(walDir, { afterIndex: start.index, open }, signal);
  const { lastKeyChange, changesAccess } = follower;
  if (changesAccess) return true;
  if (lastKeyChange === undefined) return false;
  // etcd also logs requests that it then refuses, or that change nothing.
  return status === undefined || status.revision > start.revision || status.raftAppliedIndex < lastKeyChange;
}

class ClientChanges implements LogFollower {
  /** The raft index of the last request that can have changed a key. */
  lastKeyChange: number | undefined;
  changesAccess = false;
  readonly #afterIndex: number;
  #lastIndex: number | undefined;

  constructor(afterIndex: number) {
    this.#afterIndex = afterIndex;
  }

  entry({ index, changesMembers, payload }: RaftEntry): void {
    if (index <= this.#afterIndex) return;
    const hasGap = index > (this.#lastIndex ?? this.#afterIndex) + 1;
    this.#lastIndex = index;
    const type = changesMembers ? 0 : (requestTypeOf(payload) ?? 0);
    // Entries that the log no longer has can have been anything.
    if (hasGap || (!changesMembers && changesAuth(payload))) this.changesAccess = true;
    if (KEY_CHANGES.includes(type)) this.lastKeyChange = index;
  }

  discardFrom(): void {
    // A client has tried to write, so the operator decides.
  }

  commit(): void {
    // The cluster can have committed an entry before this member learns of it.
  }

  snapshot({ index }: SnapshotMark): void {
    // A snapshot from the leader takes the place of entries, and no further entry has to follow it.
    if (index > (this.#lastIndex ?? this.#afterIndex)) this.changesAccess = true;
  }
}
