import { dirname, join } from 'node:path';
import { readRequests } from '../../etcd/wal/read/request-file.ts';
import type { ProofOrder } from '../../formats/log/restore-proof.ts';
import type { ReplayRun } from '../../host/temporary-etcd/replay-types.ts';
import type { Piece } from '../pieces/log-source.ts';
import { readChain, type IndexRange } from '../pieces/read-chain.ts';

/** Returns the files for the proof of a point. They lie beside it, so they are removed with it. */
export function proofFilesOf(snapshotPath: string): Record<'order' | 'logEnd' | 'wrongKeys', string> {
  const directory = dirname(snapshotPath);
  return {
    order: join(directory, 'proof.json'),
    logEnd: join(directory, 'log-end'),
    wrongKeys: join(directory, 'wrong-keys'),
  };
}

/** All entries of a cluster that has lost quorum: the pieces, and then the end of a member's log. */
export interface WholeLog extends Pick<ProofOrder, 'lastIndex' | 'term'> {
  readonly pieces: readonly Piece[];
  /** The file with the requests after `lastIndex`. */
  readonly logEnd: string;
}

/** @throws {AgentError} The errors of `readChain`. */
export async function* readWholeLog(
  { pieces, lastIndex, term, logEnd }: WholeLog,
  start: Omit<IndexRange, 'lastIndex'>,
  signal: AbortSignal,
): AsyncGenerator<ReplayRun> {
  yield* readChain(pieces, { ...start, lastIndex }, signal);
  let next = lastIndex + 1;
  for await (const requests of readRequests(logEnd)) {
    const entries = requests
      .map((request, offset) => ({ index: next + offset, term, request }))
      .filter(({ index }) => index > start.afterIndex);
    next += requests.length;
    if (entries.length > 0) yield { entries, mayBeUncommitted: true };
  }
}
