import { AgentError } from '../../base/errors/agent-error.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/buckets/keyspace-facts.ts';
import { canChangeAuth } from '../../etcd/wal/requests/replay-risks.ts';
import { writeKindOf } from '../../etcd/wal/requests/write-kind.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import type { ReplayRun } from '../../host/temporary-etcd/replay-types.ts';
import { hasExactIndex } from '../catalog/ranking/base-index.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain } from '../pieces/read-chain.ts';
import type { Route } from './point-bases.ts';

// Compares the revision in the database of a member with the checkpoints that the agents recorded.

/** How many entries to search, in turn. The last block nearly always has a checkpoint. */
const SEARCHED_ENTRIES = [1, 2000, 100_000];

/** Returns the last checkpoint up to an entry. @throws {AgentError} `POINT_UNAVAILABLE`, `LOG_GAP` */
export async function findCheckpoint(
  route: Route<Piece>,
  index: number,
  signal: AbortSignal,
): Promise<Checkpoint> {
  const [first, lastIndex] = [route.firstIndex - 1, Math.min(index, route.lastIndex)];
  const known = route.bases
    .filter(({ manifest }) => hasExactIndex(manifest))
    .map((base): Checkpoint => ({ index: base.index, revision: base.manifest.revision }));
  for (const count of SEARCHED_ENTRIES) {
    const afterIndex = Math.max(first, lastIndex - count);
    for await (const { note } of readChain(route.pieces, { afterIndex, lastIndex }, signal))
      known.push(...(note?.checkpoints ?? []));
    const [last] = known
      .filter((each) => each.index >= afterIndex && each.index <= index)
      .sort((a, b) => b.index - a.index);
    if (last !== undefined) return last;
  }
  throw new AgentError('POINT_UNAVAILABLE', `no agent has recorded the revision near its entry ${index}`);
}

/**
 * Throws unless the entries after a checkpoint can lead to the revision of a database.
 *
 * @param database - `index` is the last entry that it has.
 * @throws {AgentError} `REPLAY_MISMATCH`
 */
export async function requireFittingRevision(
  database: Pick<KeyspaceFacts, 'revision' | 'authEnabled' | 'alarms'> & { readonly index: number },
  checkpoint: Checkpoint,
  runsAfterCheckpoint: AsyncIterable<ReplayRun>,
): Promise<void> {
  const { index, revision } = database;
  const counts = {
    put: 0,
    maybe: 0,
    none: 0,
    restriction: Number(database.authEnabled) + database.alarms.length,
  };
  for await (const { entries } of runsAfterCheckpoint) {
    for (const { request } of entries.filter((entry) => entry.index <= index)) counts[kindOf(request)] += 1;
    if ((entries.at(-1)?.index ?? 0) >= index) break;
  }
  const atLeast = checkpoint.revision + (counts.restriction === 0 ? counts.put : 0);
  const atMost = checkpoint.revision + counts.put + counts.maybe;
  if (atLeast <= revision && revision <= atMost) return;
  const recorded = atLeast === atMost ? `${atMost}` : `${atLeast} to ${atMost}`;
  throw new AgentError(
    'REPLAY_MISMATCH',
    `it has revision ${revision} after entry ${index}, but the log leads to ${recorded}`,
  );
}

function kindOf(
  bytes: ReplayRun['entries'][number]['request'],
): ReturnType<typeof writeKindOf> | 'restriction' {
  if (bytes === undefined) return 'none';
  return canChangeAuth(bytes) ? 'restriction' : writeKindOf({ bytes, sizeBytes: bytes.length });
}
