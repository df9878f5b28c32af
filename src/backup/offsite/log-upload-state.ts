import type { ChainId } from '../../formats/log-piece.ts';
import type { StoredLogExchange } from '../../formats/offsite/log-upload.ts';

/** The newest entries without a gap that the store has. */
export interface StoredEnd extends ChainId {
  readonly firstIndex: number;
  /** Includes entries that write nothing, and wait for the next write. */
  readonly lastIndex: number;
  /** When the log ended with the last uploaded piece. */
  readonly lastMs: number | undefined;
}

/** Why a host uploads no log. `passwords`: etcd 3.4 with `encryptTo: none`. */
export interface Withheld {
  readonly reason: 'passwords' | 'read-only' | 'stray' | 'unsigned';
  readonly message: string;
}

/** What a host knows about the log of its chain in the store. Times are milliseconds since 1970. */
export interface LogUploadState {
  /** The agent that uploads. Missing until one has. */
  readonly uploader?: string | undefined;
  /** Missing while the store has no piece of the chain, or while that is unknown. */
  readonly stored?: StoredEnd | undefined;
  /** Up to this entry, the store lacks no write. Also set if no write has needed a piece yet. It needs `hasBase`. */
  readonly safeIndex?: number | undefined;
  /**
   * The last time at which the store is known to have had all committed writes. It goes on while the
   * cluster is idle, also if entries that write nothing wait for the next write. It needs `hasBase`.
   */
  readonly completeAtMs?: number | undefined;
  /** Whether the store has a copy from which a replay reaches the end. Missing while that is unknown. */
  readonly hasBase?: boolean | undefined;
  readonly withheld?: Withheld | undefined;
  /** Why the last attempt of this host failed, as `CODE: message`. `sinceMs`: the first failure in a row. */
  readonly problem?: { readonly message: string; readonly sinceMs: number } | undefined;
}

/** The uploads of the log. */
export interface LogUploads {
  readonly state: LogUploadState;
  /** Reads the newest entries of the member, so that `state` counts those that write nothing. Uploads nothing. */
  lookNow(signal: AbortSignal): Promise<void>;
  /** Takes what a peer knows about the store, and returns what this host knows. */
  exchange(message: StoredLogExchange, signal: AbortSignal): Promise<StoredLogExchange>;
}
