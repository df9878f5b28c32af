import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import type { Throttle } from '../../../base/threads/throttle.ts';

/** A host that uploads a file tries again much earlier. */
export const UNFINISHED_UPLOAD_MS = 24 * 60 * 60 * 1000;

/** No check of the access lasts this long. So one that began earlier was killed. */
export const ABANDONED_PROBE_MS = 60_000;

/** Dates from a clock that differs more from the one of the store are not usable. */
export const MAX_CLOCK_OFFSET_MS = 5 * 60_000;

/** A file in a remote store. */
export interface RemoteFile {
  /** Relative to the root of the store, with `/` between its parts: `snapshots/ID/manifest.json`. */
  readonly name: string;
  readonly sizeBytes: number;
  /** When the file was published, in milliseconds since 1970, by the clock of the store. */
  readonly storedAtMs: number;
  /** The storage class of an object that cannot be read until somebody restores it. */
  readonly archivedIn?: string;
  /** Why a file, or a directory with `/` at the end of its name, cannot be examined. It has no size or time. */
  readonly problem?: string;
}

export interface ByteRange {
  readonly startByte: number;
  /** Ends at the end of the file if unset. */
  readonly lengthBytes?: number;
}

/**
 * An off-site place that keeps copies of snapshots: a bucket or a mounted directory.
 *
 * A file is complete or absent. No method changes a published file, so several hosts can use one
 * store at the same time. Errors are `AgentError`s: `REMOTE_UNAVAILABLE` if the store does not respond or has
 * a problem of its own, `REMOTE_REFUSED` if this host lacks a permission, `REMOTE_NOT_MOUNTED`, or the code of an error of
 * the file system.
 *
 * A part of a name has letters, digits and `._-`, and does not begin with a dot.
 */
export interface RemoteStore {
  /** For messages: `s3://BUCKET/PREFIX` or the path of the directory. */
  readonly location: string;

  /**
   * Stores a small file, unless the name is taken.
   *
   * @returns False if the name is taken. The stored file stays as it is. Some S3 servers ignore the
   *   condition and replace the file, so the caller must not depend on it alone.
   */
  putIfAbsent(name: string, content: Uint8Array, signal: AbortSignal, options?: PutOptions): Promise<boolean>;

  /**
   * Uploads a local file. After a crash or an error, the next call with the same file sends only the
   * parts that are missing. Sends nothing if a file with this name and size is stored: so the name
   * must identify the bytes, for example by their SHA-256.
   */
  uploadFile(name: string, path: string, options: UploadOptions): Promise<void>;

  /**
   * Reads a file, or a part of it, as a stream.
   *
   * @throws {AgentError} `REMOTE_FILE_UNKNOWN` if there is no such file.
   */
  read(name: string, range: ByteRange, signal: AbortSignal): AsyncIterable<Uint8Array>;

  /**
   * Returns all published files whose names begin with `prefix`, sorted by name.
   *
   * @throws {AgentError} `REMOTE_LIST_INCOMPLETE` if the store says that it has more, and does not send them.
   */
  list(prefix: string, signal: AbortSignal): Promise<RemoteFile[]>;

  /**
   * Like `list`, for any number of files. They arrive in the order of the server, which most servers sort.
   *
   * @param after - Begins after this name, unless the server ignores it.
   */
  scan(prefix: string, signal: AbortSignal, after?: string): AsyncIterable<RemoteFile>;

  /** Removes a file. Does nothing if it does not exist. Many hosts have no permission for this. */
  remove(name: string, signal: AbortSignal): Promise<void>;

  /**
   * Removes the parts of uploads that began more than a day ago and did not end.
   *
   * @param prefix - Of the names. Other programs can use the same store.
   * @returns The names of these uploads.
   */
  removeUnfinishedUploads(prefix: string, signal: AbortSignal): Promise<string[]>;

  /**
   * Returns how far the clock of the store is ahead of the clock of this host, in milliseconds.
   *
   * @param options - A directory tells its time only with a new file. Its result is 0 with
   *   `mayWrite: false`.
   */
  clockOffsetMs(signal: AbortSignal, options?: AccessOptions): Promise<number>;

  /**
   * Proves that this host can list and fetch copies. Reads only the beginning of the list.
   *
   * With `mayWrite`, it also makes the requests of an upload. One small object stays in a bucket, and
   * nothing in a directory. A later call removes what a killed one left. Several hosts can call it at once.
   *
   * @returns Whether this host may also remove files. `undefined` if the store does not say, and without `mayWrite`.
   * @throws {AgentError} The error that an upload or a fetch would have. `REMOTE_UNAVAILABLE` with the
   *   detail `isSendingPart: true` if small requests work, and the link is too slow for the check.
   */
  checkAccess(signal: AbortSignal, options: AccessOptions): Promise<boolean | undefined>;

  /** Whether a replaced or removed file can be brought back. `undefined` if the store does not say. */
  keepsVersions(signal: AbortSignal): Promise<boolean | undefined>;
}

export interface PutOptions {
  /** Nobody can have taken the name before. A bucket then gets only one request. */
  readonly isNameRandom?: boolean;
}

export interface AccessOptions {
  /** If false, the call only reads: it changes nothing in the store, not even for a moment. */
  readonly mayWrite: boolean;
}

export interface UploadOptions {
  readonly signal: AbortSignal;
  /** Called with the number of bytes that the store has, including those of an earlier attempt. */
  readonly onBytes?: OnBytes;
  readonly throttle?: Throttle | undefined;
}
