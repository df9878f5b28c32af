import { once } from 'node:events';
import { lchown, mkdir, stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { removeTree } from '../../base/files/private-directory.ts';
import type { Clock } from '../../base/time/clock.ts';
import { hasWalEntries } from '../../etcd/wal/records/wal-entries.ts';
import type { JoinDecision } from '../../formats/recovery/membership.ts';
import { runEtcdToJoin, type JoinEtcdOptions } from './join-etcd.ts';

interface TestStart {
  /** The ID of the join. */
  readonly id: string;
  readonly member: Pick<JoinDecision, 'memberName' | 'peerUrls'>;
  readonly dataDir: string;
  readonly etcd: JoinEtcdOptions;
  readonly clock: Clock;
}

const POLL_MS = 100;
/** etcd creates its log after it has checked its settings and opened its ports. */
const SETTLE_MS = 1000;

/**
 * Verifies that etcd starts with its settings on an empty data directory. If it does not, the cause
 * is not the data, and another member entry would not help.
 *
 * etcd forms a cluster of its own for about a second, in a scratch directory below `dataDir`. It
 * listens for clients on a free loopback port, so that no client reads from it. Members of the real
 * cluster reject it because of its cluster ID.
 *
 * @throws {AgentError} `ETCD_START_FAILED` with the last log lines.
 */
export async function testEmptyStart(
  { id, member, dataDir, etcd, clock }: TestStart,
  signal: AbortSignal,
): Promise<void> {
  const scratch = join(dataDir, `.lifeboat-${id}`);
  await removeTree(scratch);
  await mkdir(scratch, { mode: 0o700 });
  // An agent that runs as root starts etcd as the owner of the directory.
  const { uid, gid } = etcd.otherUser ?? (await stat(dataDir));
  await lchown(scratch, uid, gid);
  const walDir = join(scratch, 'wal');
  const settings = {
    'data-dir': join(scratch, 'data'),
    'wal-dir': walDir,
    'listen-client-urls': `http://127.0.0.1:${await freePort()}`,
    'initial-cluster': member.peerUrls.map((url) => `${member.memberName}=${url}`).join(','),
    'initial-cluster-state': 'new',
    'initial-cluster-token': id,
  };
  const untilStarted = async (limited: AbortSignal): Promise<void> => {
    while (!(await hasWalEntries(walDir))) await clock.sleep(POLL_MS, limited);
    await clock.sleep(SETTLE_MS, limited);
  };
  try {
    await runEtcdToJoin({ id, settings }, etcd, untilStarted, signal);
  } catch (cause) {
    if (!(cause instanceof AgentError) || cause.code !== 'JOIN_FAILED') throw cause;
    throw new AgentError(
      'ETCD_START_FAILED',
      `etcd does not start on an empty data directory either, so its data is not the cause: ${cause.message}`,
      { cause },
    );
  } finally {
    await removeTree(scratch);
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  server.close();
  await once(server, 'close');
  return typeof address === 'object' && address !== null ? address.port : 0;
}
