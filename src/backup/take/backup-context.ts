import type { Log } from '../../base/log/log.ts';
import type { ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { SnapshotHistory } from '../../formats/cluster/history.ts';
import type { SnapshotManifest, SnapshotTrigger } from '../../formats/snapshot/snapshot-manifest.ts';
import type { ApplyLog } from '../../host/temporary-etcd/apply-log.ts';
import type { Catalog } from '../catalog/catalog.ts';
import type { Verifier } from '../catalog/verify/verifier.ts';

export interface BackupSettings {
  /** Name of this agent, used in snapshot IDs. */
  readonly agent: string;
  readonly memberName: string;
  /** etcd's data directory. It contains the database `member/snap/db`. */
  readonly dataDir: string;
  /** etcd's WAL directory, if it is not `member/wal` in the data directory. */
  readonly walDir?: string;
  /** The files and directories that are stored with each snapshot. Default: none. */
  readonly include?: readonly string[];
  /** A snapshot fails after this time without progress. Its total time has no limit. */
  readonly stallMs: number;
  /**
   * Skips the HashKV comparison for members with more data in use, because etcd blocks writes while
   * it computes HashKV.
   */
  readonly compareHashUpToBytes: number;
}

/** Finds out whether the other members contradict the snapshots of this one. */
export interface SnapshotJudge {
  /** Calls `store` with the manifest of a new snapshot and the contradiction, if there is one. Returns that manifest. */
  publish(
    taken: SnapshotManifest,
    store: (manifest: SnapshotManifest) => Promise<void>,
  ): Promise<SnapshotManifest>;
  /** Compares the members in the background. */
  compareSoon(): void;
}

/** The member had applied `first` before the data was read, and nothing after `last` afterwards. */
export interface AppliedEntries {
  readonly first: number;
  readonly last: number | undefined;
}

interface SnapshotHistories {
  /** Never rejects, because a snapshot without a history is better than none. */
  historyOf(
    taken: SnapshotManifest,
    applied: AppliedEntries | undefined,
  ): Promise<SnapshotHistory | undefined>;
  /** Whether a snapshot is from the history in which the member is now. */
  isPresent(manifest: SnapshotManifest): Promise<boolean>;
}

export interface BackupContext {
  readonly catalog: Catalog;
  /** The local member. */
  readonly etcd: EtcdClient;
  readonly settings: BackupSettings;
  readonly verifier: Verifier;
  /** Without it, snapshots are not compared with other members. */
  readonly judge?: SnapshotJudge;
  /** Names the history of a new snapshot. Without it, manifests have none. */
  readonly histories?: SnapshotHistories;
  readonly applyLog: ApplyLog;
  /** Copies files in worker threads. Contains `COPY_JOBS`. */
  readonly threadProgram: ThreadProgram;
  /** Returns false if no process has a file in the data directory open. */
  readonly isMemberRunning: () => Promise<boolean>;
  /** Asks the member whether it defragments. Used without access to its data directory. */
  readonly reportsDefragmentation: (signal: AbortSignal) => Promise<boolean>;
  readonly clock: Clock;
  readonly log: Log;
}

type BackupPhase =
  | 'connecting'
  | 'waiting for a defragmentation'
  | 'streaming'
  | 'copying'
  | 'hashing'
  | 'applying the log'
  | 'verifying'
  | 'publishing';

interface BackupProgress {
  readonly phase: BackupPhase;
  /** Bytes processed in this phase. */
  readonly bytes: number;
  /** An estimate during `streaming`, because the database may grow. */
  readonly totalBytes?: number;
}

export type OnBackupProgress = (progress: BackupProgress) => void;

export interface SnapshotRequest {
  readonly trigger: SnapshotTrigger;
  readonly signal: AbortSignal;
  readonly onProgress: OnBackupProgress;
  /**
   * Called when the copy would survive a power failure, before its verification. If the signal is
   * aborted afterwards, the copy stays on the disk for `finishCopies`.
   */
  readonly onDurable?: OnDurable;
}

export type OnDurable = (copy: {
  readonly sizeBytes: number;
  readonly method: SnapshotManifest['method'];
}) => void;
