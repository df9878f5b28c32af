import type { StoredEnd } from '../../../formats/offsite/log-upload.ts';

/** What a host knows about the log in the store. Times are milliseconds since 1970. */
export interface LogUploadState {
  /** The agent that uploads. Missing until one has. */
  uploader?: string | undefined;
  /** The end of the log of this host's chain in the store. Missing while that is unknown. */
  stored?: StoredEnd | undefined;
  /**
   * The last time at which the store is known to have had all committed writes. It goes on while the
   * cluster is idle, also if entries that write nothing wait for the next write.
   */
  completeAtMs?: number | undefined;
  /** Whether the store has a copy from which a replay reaches `stored`. Missing while that is unknown. */
  hasBase?: boolean | undefined;
  /** Why this host uploads no log. `passwords`: etcd 3.4 with `encryptTo: none`. */
  withheld?: { readonly reason: 'passwords' | 'read-only' | 'stray'; readonly message: string } | undefined;
  /** Why the last attempt of this host failed, as `CODE: message`. `sinceMs`: the first failure in a row. */
  problem?: { readonly message: string; readonly sinceMs: number } | undefined;
}

/** The uploads of the log. */
export interface LogUploads {
  readonly state: Readonly<LogUploadState>;
}
