import type { MessagePort } from 'node:worker_threads';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import type { Throttle } from '../../../base/threads/throttle.ts';
import type { RemoteSettings } from '../remote/remote-settings.ts';
import type { AccessOptions, ByteRange, RemoteFile } from '../remote/remote-store.ts';

/** Parameters and results of `REMOTE_JOBS`, apart from the jobs, so that the agent does not load the AWS SDK. */
export interface StoreJob {
  readonly store: RemoteSettings;
}

export interface FilesToPublish extends StoreJob {
  /** Uploaded first. See `RemoteStore.uploadFile`. */
  readonly data?: { readonly name: string; readonly path: string; readonly throttle?: Throttle | undefined };
  /** Uploaded after `data`. */
  readonly attachment?: { readonly name: string; readonly path: string } | undefined;
  /** Then stored one after the other. See `RemoteStore.putIfAbsent`. */
  readonly texts: readonly { readonly name: string; readonly text: string }[];
}

export interface FileToDownload extends StoreJob {
  readonly name: string;
  readonly sizeBytes: number;
  /** Can have the first part of the file, from an interrupted call. */
  readonly to: string;
}

export interface AccessToCheck extends StoreJob, AccessOptions {}

/** What a host may do in a store. */
export interface StoreAccess {
  readonly location: string;
  /** See `RemoteStore.checkAccess`. */
  readonly canRemove: boolean | undefined;
  /** See `RemoteStore.keepsVersions`. */
  readonly keepsVersions: boolean | undefined;
  /** See `RemoteStore.clockOffsetMs`. */
  readonly clockOffsetMs: number;
}

export interface FilesToRemove extends StoreJob {
  readonly names: readonly string[];
}

export interface SessionJob extends StoreJob {
  readonly port: MessagePort;
}

/** See `StoreSession`. */
export interface SessionMethods {
  /** Begins or continues the list with this number. Returns `undefined` at its end. */
  readonly nextFiles: (list: {
    readonly list: number;
    readonly after: string | undefined;
    readonly prefix: string;
  }) => Promise<RemoteFile[] | undefined>;
  readonly endList: (list: number) => Promise<void>;
  readonly readText: (name: string) => Promise<TextOfFile | undefined>;
  readonly putIfAbsent: (file: { readonly name: string; readonly text: string }) => Promise<boolean>;
  readonly readBytes: (
    part: { readonly name: string } & Required<ByteRange>,
  ) => Promise<BytesOfFile | undefined>;
  readonly putNew: (file: { readonly name: string; readonly bytes: Uint8Array }) => Promise<boolean>;
  readonly remove: (name: string) => Promise<void>;
  readonly timeMs: (options: AccessOptions) => Promise<number>;
  readonly likelyTimeMs: (options: AccessOptions) => Promise<number>;
}

export type TextOfFile = { readonly text: string } | { readonly failure: ReadFailure };

export type BytesOfFile = { readonly bytes: Uint8Array } | { readonly failure: ReadFailure };

/** Why one file cannot be read. */
export interface ReadFailure {
  /**
   * `state`: the file is archived or too large, or its key is disabled. `permission` and `fault` (of the
   * server or its disk) can be the same for all files.
   */
  readonly kind: 'state' | 'permission' | 'fault';
  readonly code: ErrorCode;
  readonly message: string;
}
