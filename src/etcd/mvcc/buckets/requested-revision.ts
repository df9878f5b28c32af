import { AgentError } from '../../../base/errors/agent-error.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { readKeyspaceFacts } from './keyspace-facts.ts';

/**
 * Returns the requested revision, or the newest one by default. As in etcd, the compacted revision
 * itself is readable, but older ones are not (etcd: server/storage/mvcc/kvstore_txn.go, rangeKeys).
 *
 * @throws {AgentError} `REVISION_COMPACTED`, `REVISION_FUTURE`; the errors of `readKeyspaceFacts`.
 */
export function requestedRevision(file: PageFile, asked: number | undefined): number {
  const { revision, compactRevision } = readKeyspaceFacts(file);
  if (asked === undefined) return revision;
  const details = { asked, revision, compactRevision };
  if (asked > revision) {
    throw new AgentError(
      'REVISION_FUTURE',
      `revision ${asked} is a future revision: the newest revision in the snapshot is ${revision}`,
      { details },
    );
  }
  if (asked >= compactRevision) return asked;
  throw new AgentError(
    'REVISION_COMPACTED',
    `revision ${asked} has been compacted: the oldest revision in the snapshot is ${compactRevision}`,
    { details },
  );
}
