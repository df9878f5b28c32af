import { AgentError } from '../../base/errors/agent-error.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import { readWal, type WalFacts } from '../../etcd/wal/read/read-wal.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import type { BackupSettings } from './backup-context.ts';

/** The readable facts from the WAL of a copied database. */
export interface WalBeside {
  readonly directory: string;
  /** Present also if the WAL is damaged after its first record. */
  readonly identity?: LogIdentity;
  readonly facts?: WalFacts;
  /** Why `facts` is missing. */
  readonly problem?: AgentError;
}

/**
 * Reads the WAL of the member whose database was just copied. If the WAL cannot be read, returns
 * the problem instead of throwing it, because the copy is still useful.
 *
 * @throws {AgentError} `CANCELLED`
 */
export async function readWalBeside(
  { dataDir, walDir }: Pick<BackupSettings, 'dataDir' | 'walDir'>,
  signal: AbortSignal,
): Promise<WalBeside> {
  const directory = walDirOf({ dataDir, walDir });
  const facts = await orError(readWal(directory, signal));
  if (!(facts instanceof AgentError)) {
    const { memberId, clusterId } = facts;
    return { directory, identity: { memberId, clusterId }, facts };
  }
  const identity = await orError(readLogIdentity(directory, signal));
  return { directory, problem: facts, ...(identity instanceof AgentError ? {} : { identity }) };
}

async function orError<T>(reading: Promise<T>): Promise<T | AgentError> {
  try {
    return await reading;
  } catch (error) {
    if (!(error instanceof AgentError) || error.code === 'CANCELLED') throw error;
    return error;
  }
}
