import type { LogArchive } from '../../backup/archive/log-archive.ts';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import type { KeepPolicy } from '../../backup/catalog/retention/keep-rules.ts';
import type { CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import type { LogUploads } from '../../backup/offsite/log-upload/log-upload-state.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import type { LogSource } from '../../backup/pieces/log-source.ts';
import type { Schedule } from '../../backup/schedule/start-schedule.ts';
import type { S3Credentials } from '../../backup/stores/remote/remote-settings.ts';
import type { RemoteCalls } from '../../backup/stores/thread/remote-calls.ts';
import type { AgreementState } from '../../backup/take/member-agreement.ts';
import type { Backup } from '../../backup/take/take-snapshot.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { Progress } from '../../formats/methods/control.ts';
import type { BackupCheck } from '../../health/backups/check-backups.ts';
import type { HistoryWatch } from '../../health/forks/history-watch.ts';
import type { LineageStore } from '../../health/history/lineage-store.ts';
import type { RevisionWatch } from '../../health/revisions/revision-watch.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import type { SignerList } from '../../mesh/signer-list.ts';
import type { FenceController } from '../../recovery/fence/fence-controller.ts';
import type { JoinRunner } from '../../recovery/rejoin/join-runner.ts';
import type { Operations } from '../../recovery/restore/runner/operations.ts';
import type { RestoreProofs } from '../../recovery/sources/restore-proofs.ts';
import type { EmptyStartGuard } from '../../recovery/start-guard/empty-start-guard.ts';
import type { OwnLog } from '../../recovery/start-guard/own-log.ts';
import type { OwnStray } from '../../recovery/start-guard/own-stray.ts';
import type { StartMarks } from '../../recovery/start-guard/start-marks.ts';
import type { TestRestores } from '../../recovery/test-restore/test-restores.ts';
import type { ConfigInForce } from '../reload/config-in-force.ts';
import type { ActivityLog } from './activity-log.ts';
import type { ListenerState, Monitor } from './monitor-facts.ts';

/** The off-site copies. */
export interface Offsite {
  readonly context: OffsiteContext;
  /** Which copies of the cluster to keep. */
  readonly keep: KeepPolicy;
  /** See `PruneRules`. */
  readonly logWindowMs?: number | undefined;
  /** Opens the same store with the credentials of an operator. Without them, with those of the agent. */
  readonly openStore: (credentials: S3Credentials | undefined) => RemoteCalls;
  readonly state: CopyState;
  /** Ends the wait for the next look at the store. */
  readonly lookNow: () => void;
  /** The age at which the newest copy counts as too old. */
  readonly staleAfterSeconds: number;
}

/** All open parts of a running agent. */
export interface AgentParts {
  readonly config: Config;
  readonly configFile: string;
  readonly configInForce: Pick<ConfigInForce, 'readAtMs'>;
  readonly release: string;
  readonly startedAt: string;
  readonly supervisor: Supervisor;
  readonly etcd: EtcdClient;
  readonly catalog: Catalog;
  /** Follows the log of the member. `undefined` without `snapshots.log`. */
  readonly archive: LogArchive | undefined;
  /** The pieces of the log on this host, also without `snapshots.log`. */
  readonly localLog: LogSource;
  readonly history: LineageStore;
  readonly histories: HistoryWatch;
  /** Does now what is due for the log: the search for a fork, and the first base after a restore. */
  readonly settleLog: (signal: AbortSignal) => Promise<void>;
  readonly audit: AuditLog;
  readonly backup: Backup;
  /** Whether the members have the same keys. */
  readonly agreement: { readonly state: Readonly<AgreementState> };
  readonly revisions: RevisionWatch;
  readonly testRestores: TestRestores;
  readonly operations: Operations;
  readonly mesh: Mesh;
  /** Whether a known restore superseded the member of this host. */
  readonly fence: Pick<FenceController, 'view'>;
  readonly joins: JoinRunner;
  readonly emptyStart: EmptyStartGuard;
  readonly startMarks: StartMarks;
  readonly stray: OwnStray;
  /** Only for a static pod. */
  readonly ownLog: OwnLog | undefined;
  /** The agents that this host knows by their keys. `undefined` if the configuration names the peers. */
  readonly agentList: AgentList | undefined;
  /** Who may have signed the off-site copies. */
  readonly signerList: SignerList;
  /** Calls a method of any agent, including this one. */
  readonly call: CallAgent;
  /** The off-site copies. `undefined` if none are configured. */
  readonly offsite: Offsite | undefined;
  /** The log in the off-site store. `undefined` without a store, or without `snapshots.log`. */
  readonly logUploads: LogUploads | undefined;
  readonly backupCheck: BackupCheck;
  readonly proofs: RestoreProofs;
  readonly schedule: Schedule | undefined;
  /** The schedule of the test restores. */
  readonly testRestoreSchedule: Schedule | undefined;
  /** The progress of the snapshot that is running, if any. */
  readonly underWay: { snapshot?: Progress };
  /** When this host took snapshots. */
  readonly activity: ActivityLog;
  /** Number of new snapshots that failed their verification since the agent started. */
  readonly tally: { failedVerifications: number };
  readonly monitor: Monitor;
  /** The listener for metrics and probes. `undefined` if monitoring is disabled. */
  readonly listener: ListenerState | undefined;
  readonly clock: Clock;
  readonly log: Log;
}
