import { connectEtcd } from '../../../src/etcd/client/client.ts';
import { walDirOf } from '../../../src/etcd/data-directory/paths.ts';
import { readWal, type WalFacts } from '../../../src/etcd/wal/read/read-wal.ts';
import { freeze } from '../host/freeze-process.ts';
import { until } from '../until.ts';

const { signal } = new AbortController();

/** With these flags, the leader soon forgets entries. */
export const EARLY_SNAPSHOT_FLAGS = ['--snapshot-count=100'];
/** A leader keeps 5,000 entries before its last raft snapshot. */
const KEPT_ENTRIES = 5200;
const WRITERS = 100;

interface Follower {
  readonly pid: number;
  readonly dataDir: string;
  readonly walDir?: string;
}

/**
 * Makes a running follower get a snapshot from its leader, without a restart: it is frozen while
 * the leader takes writes. All members need `EARLY_SNAPSHOT_FLAGS`.
 *
 * @param write - Makes one entry. Default: a put of the key `filler`.
 * @returns The index of the snapshot. Its data can still be on the way into the database.
 */
export async function sendSnapshotTo(
  follower: Follower,
  leaderEndpoint: string,
  write?: () => Promise<unknown>,
): Promise<number> {
  const leader = connectEtcd({ endpoint: leaderEndpoint, requestTimeoutMs: 30_000 });
  const writeOne = write ?? (() => leader.put({ key: 'filler', value: '' }, new AbortController().signal));
  try {
    // After an election, a leader can send its snapshot early, and entries follow it.
    for (let attempt = 0; attempt < 4; attempt += 1) {
      await freeze(follower.pid);
      // A leader sends 512 messages without an answer, and the follower finds them when it goes on.
      for (let count = 0; count < 520; count += 1) await writeOne();
      for (let count = 0; count < KEPT_ENTRIES; count += WRITERS)
        await Promise.all(Array.from({ length: WRITERS }, writeOne));
      const { raftIndex } = await leader.status(signal);
      process.kill(follower.pid, 'SIGCONT');
      const read = (): Promise<WalFacts> => readWal(walDirOf(follower), signal);
      await until('the follower catches up', async () => {
        const { snapshotIndex, lastIndex } = await read();
        return Math.max(snapshotIndex, lastIndex) >= raftIndex;
      });
      const { snapshotIndex } = await read();
      if (snapshotIndex >= raftIndex) return snapshotIndex;
    }
    throw new Error('the leader sent entries each time');
  } finally {
    process.kill(follower.pid, 'SIGCONT');
    leader.close();
  }
}
