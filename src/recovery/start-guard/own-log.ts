import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../base/time/clock.ts';
import { memberPathsOf, type DataDirectories, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { hasBlankLog, removeBlankLog } from '../../etcd/data-directory/wiped.ts';
import { readFounding } from '../../etcd/wal/read/read-beginning.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { LineageStore } from '../../health/history/lineage-store.ts';
import { isFoundedAgain } from '../../health/member-data/founded-alone.ts';
import { findLogStart, isRefilled } from '../../health/member-data/refilled-log.ts';

type History = Pick<LineageStore, 'record' | 'recordLogStart'>;

export const REFILLED_TEXT =
  'this host lost its data, and etcd then got the log of another member. That log can lack acknowledged writes';

/** Tells the log of this host from one that etcd began when it was started without data. */
export class OwnLog {
  readonly #files: MemberPaths;
  readonly #history: History;

  constructor(directories: DataDirectories, history: History) {
    this.#files = memberPathsOf(directories);
    this.#history = history;
  }

  async isBlank(): Promise<boolean> {
    return await hasBlankLog(this.#files);
  }

  /**
   * Whether a new member waits for the data of its cluster, after `etcdctl member add`. It has
   * acknowledged no write, so it has lost none. A wiped member has the ID that this host knows.
   *
   * @param markedId - From `StartMarks`, in case the state directory was lost.
   */
  async isOfNewMember(markedId: string | undefined): Promise<boolean> {
    const start = await findLogStart(this.#files.wal, new AbortController().signal);
    const { logStart, log } = this.#history.record;
    const knownIds = [logStart?.memberId, log?.memberId, markedId].filter((id) => id !== undefined);
    return start?.isJoining === true && knownIds.length > 0 && !knownIds.includes(start.memberId);
  }

  async removeIfBlank(): Promise<void> {
    await removeBlankLog(this.#files);
  }

  /** See `refilled-log.ts`. */
  async isRefilled(signal: AbortSignal): Promise<boolean> {
    return isRefilled(await findLogStart(this.#files.wal, signal), this.#history.record);
  }

  async isFoundedAgain(signal: AbortSignal): Promise<boolean> {
    return await isFoundedAgain(this.#files.wal, this.#history.record, signal);
  }

  /** Records the present log as that of this host, unless etcd made it by itself after a loss. */
  async record(signal: AbortSignal): Promise<void> {
    // The start is read first: a log that replaces it meanwhile is then not recorded.
    const start = await this.#readNewStart(signal);
    if (start === undefined || (await this.isRefilled(signal)) || (await this.isFoundedAgain(signal))) return;
    await this.#history.recordLogStart(start);
  }

  /** The operator wants the present log, or the next one. */
  async forget(): Promise<void> {
    await this.#history.recordLogStart(undefined);
  }

  async #readNewStart(signal: AbortSignal): Promise<LineageRecord['logStart']> {
    const seenAt = new Date(systemClock.now()).toISOString();
    const start = await findLogStart(this.#files.wal, signal);
    if (start?.term === undefined || start.isBlank) return undefined;
    const { clusterId, memberId, term } = start;
    const { origin } = (await readFounding(this.#files.wal, signal).catch(() => undefined)) ?? {};
    const found = { clusterId, memberId, term, ...(origin !== undefined && { origin }), seenAt };
    return isDeepStrictEqual({ ...this.#history.record.logStart, seenAt }, found) ? undefined : found;
  }
}
