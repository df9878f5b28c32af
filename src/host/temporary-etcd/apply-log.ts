import type { UnappliedEntries } from '../../etcd/wal/read/copy-requests.ts';
import type { LogPosition } from '../../etcd/wal/records/record-data.ts';
import { readMemberLog } from './read-member-log.ts';
import { replayEntries } from './replay-entries.ts';
import type { ReplayContext, ReplayRun } from './replay-types.ts';

interface LogToApply {
  /** A copy of the member's database. It is replaced by the database with all entries. */
  readonly database: string;
  /** The original database of the member. */
  readonly memberDatabase: string;
  readonly log: UnappliedEntries;
  /** A directory on the file system of `database`, see `scratchRoot`. */
  readonly scratchRoot: string;
  /** The version of the member, if it responds. */
  readonly etcdVersion: string | undefined;
}

/**
 * Applies the entries that only the log of a member contains to a copy of its database.
 *
 * @returns The last entry in the database, and its revision.
 * @throws {AgentError} The errors of `readMemberLog` and `replayEntries`. Then `database` is missing or incomplete.
 */
export type ApplyLog = (
  toApply: LogToApply,
  signal: AbortSignal,
) => Promise<{ readonly logEnd: LogPosition; readonly revision: number }>;

export function logApplier(context: ReplayContext): ApplyLog {
  return async ({ memberDatabase, log, ...toApply }, signal) => {
    let logEnd: LogPosition = { index: log.afterIndex, term: 0 };
    async function* runs(): AsyncGenerator<ReplayRun> {
      logEnd = yield* readMemberLog(context, { ...log, scratchRoot: toApply.scratchRoot }, signal);
    }
    const replay = { ...toApply, membersFrom: memberDatabase, runs: runs(), target: 'end' } as const;
    const { revision } = await replayEntries(context, replay, signal);
    return { logEnd, revision };
  };
}
