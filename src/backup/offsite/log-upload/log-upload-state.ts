import type { ChainId } from '../../../formats/log/log-piece.ts';
import type { StoredLogExchange } from '../../../formats/offsite/log-upload.ts';
import type { Hole } from '../../archive/find-hole.ts';
import type { InSession } from '../../stores/thread/kept-session.ts';

/** The newest entries without a gap that the store has. */
export interface StoredEnd extends ChainId {
  readonly firstIndex: number;
  /** The last entry. Counts later ones that write nothing: they are stored with the next write. */
  readonly lastIndex: number;
  /** The time of the last mark in the last uploaded piece. */
  readonly lastMs: number | undefined;
}

/** Why a host uploads no log. `passwords`: etcd 3.4 with `encryptTo: none`. */
export interface Withheld {
  readonly reason: 'passwords' | 'read-only' | 'stray' | 'unsigned';
  readonly message: string;
}

/** What a host knows about the log of its chain in the store. Times are milliseconds since 1970. */
export interface LogUploadState {
  /** When this agent first saw the present chain: at its start, or after a restore or an undo. */
  readonly beganAtMs?: number | undefined;
  /** The agent that uploads. Missing until one has. */
  readonly uploader?: string | undefined;
  /** The newest stretch of the chain in the store. Missing while none is known. */
  readonly stored?: StoredEnd | undefined;
  /** The store lacks no write up to this entry, even with no piece yet. Valid with `hasBase`. */
  readonly safeIndex?: number | undefined;
  /**
   * The last time at which the store is known to have had all committed writes. It goes on while the
   * cluster is idle, also if entries that write nothing wait for the next write. It needs `hasBase`.
   */
  readonly completeAtMs?: number | undefined;
  /** Whether the store has a copy from which a replay reaches the end. Missing while that is unknown. */
  readonly hasBase?: boolean | undefined;
  /** The last attempt of this host to store a base has failed. */
  readonly hasFailedBase?: boolean | undefined;
  readonly withheld?: Withheld | undefined;
  /** Why the last attempt of this host failed, as `CODE: message`. `sinceMs`: the first failure in a row. */
  readonly problem?: { readonly message: string; readonly sinceMs: number } | undefined;
}

export interface LogUploads {
  readonly state: LogUploadState;
  /** Runs small calls in the thread of the uploads, if that runs. A second one would cost 25 MiB. */
  readonly inSession: InSession;
  /** Reads the newest entries of the member, so that `state` counts those that write nothing. Uploads nothing. */
  lookNow(signal: AbortSignal): Promise<void>;
  /** What the hosts have stored of the member's chain. Missing until the store has a base. */
  readonly uploaded: { readonly chain: ChainId; readonly lastIndex: number } | undefined;
  /** Uploads entries again that the store has lost. Returns false if this host lacks one. */
  refill(hole: Hole, signal: AbortSignal): Promise<boolean>;
  /** Takes what a peer knows about the store, and returns what this host knows. */
  exchange(message: StoredLogExchange, signal: AbortSignal): Promise<StoredLogExchange>;
}
