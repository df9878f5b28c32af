import { AgentError } from '../../base/errors/agent-error.ts';
import type { Joint } from '../../formats/log/point.ts';
import type { ReplayEntry } from '../../host/temporary-etcd/replay-types.ts';
import { digestOf } from '../pieces/log-block.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain, type EntryRun } from '../pieces/read-chain.ts';

// A joint is a committed entry that the log of a member must have, too.

/** Returns a run with only this entry. @throws {AgentError} `LOG_GAP` */
export async function readEntry(
  pieces: readonly Piece[],
  index: number,
  signal: AbortSignal,
): Promise<EntryRun | undefined> {
  for await (const run of readChain(pieces, { afterIndex: index - 1, lastIndex: index }, signal)) return run;
  return undefined;
}

/** Returns an entry's index and digest. It omits the term, as `readMemberLog` does not tell it. */
export function jointOf({ index, request }: ReplayEntry): Joint {
  return { index, digest: digestOf({ index, term: 0, request }) };
}

/** @throws {AgentError} `REPLAY_MISMATCH` */
export function requireJoints(entries: readonly ReplayEntry[], joints: readonly Joint[]): void {
  for (const { index, digest } of joints) {
    const entry = entries[index - (entries[0]?.index ?? 0)];
    if (entry !== undefined && jointOf(entry).digest !== digest)
      throw new AgentError(
        'REPLAY_MISMATCH',
        `entry ${index} in the log of the member is not the committed one`,
      );
  }
}
