import { memberPathsOf, type DataDirectories, type MemberPaths } from '../../etcd/data-directory/paths.ts';
import { hasBlankLog, removeBlankLog } from '../../etcd/data-directory/wiped.ts';
import type { LogStart } from '../../etcd/wal/read-start.ts';
import type { HistoryStore } from '../../health/history/history-store.ts';
import { findLogStart, isRefilled } from '../../health/member-data/refilled-log.ts';

type History = Pick<HistoryStore, 'record' | 'recordLogStart'>;

export const REFILLED_TEXT =
  'this host lost its data, and etcd then got the log of another member. That log can lack acknowledged writes';

/** Tells the log of this host from one that etcd began when a kubelet started it without data. */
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

  async removeIfBlank(): Promise<void> {
    await removeBlankLog(this.#files);
  }

  /** See `refilled-log.ts`. */
  async isRefilled(signal: AbortSignal): Promise<boolean> {
    return isRefilled(await findLogStart(this.#files.wal, signal), this.#history.record);
  }

  /** Records the present log as that of this host, unless it is blank or refilled. */
  async record(signal: AbortSignal): Promise<void> {
    const start = await findLogStart(this.#files.wal, signal);
    if (!isRefilled(start, this.#history.record)) await this.#write(start);
  }

  /** The operator wants a refilled log. */
  async keep(signal: AbortSignal): Promise<void> {
    await this.#write(await findLogStart(this.#files.wal, signal));
  }

  async #write(start: LogStart | undefined): Promise<void> {
    if (start?.term === undefined || start.isBlank) return;
    const { clusterId, memberId, term } = start;
    await this.#history.recordLogStart({ clusterId, memberId, term });
  }
}
