import { constants } from 'node:fs';
import { access } from 'node:fs/promises';
import { messageOf } from '../../base/errors/agent-error.ts';
import { formatBytes } from '../../base/text/units.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import { MIN_PINNED_BYTES } from './pinned-copy.ts';

/** How a snapshot of a running member is taken. */
export type SaveMethod =
  | { readonly method: 'pinned-copy' }
  | {
      readonly method: 'stream';
      /** Why the database file is not copied, as a clause. */
      readonly reason: string;
      /** The operator can change this, and etcd then needs less CPU. */
      readonly isAvoidable: boolean;
    };

export interface MemberToSave {
  readonly dataDir: string;
  /** As the member reports it. */
  readonly dbSizeBytes: number;
  /** Returns false if no process has a file in the data directory open. */
  readonly isMemberRunning: () => Promise<boolean>;
}

/**
 * Chooses the method that costs etcd less: a copy of the database file, if it belongs to the running
 * member and this process can read it. Otherwise the member streams its data.
 */
export async function chooseSaveMethod(member: MemberToSave): Promise<SaveMethod> {
  const { dataDir, dbSizeBytes, isMemberRunning } = member;
  if (dbSizeBytes < MIN_PINNED_BYTES) {
    const reason = `the database is smaller than ${formatBytes(MIN_PINNED_BYTES)}`;
    return { method: 'stream', reason, isAvoidable: false };
  }
  const path = databaseOf(dataDir);
  try {
    await access(path, constants.R_OK);
    if (await isMemberRunning()) return { method: 'pinned-copy' };
    return { method: 'stream', reason: `no etcd has ${dataDir} open`, isAvoidable: true };
  } catch (error) {
    const reason = `the agent cannot use ${path}: ${messageOf(error)}`;
    return { method: 'stream', reason, isAvoidable: true };
  }
}
