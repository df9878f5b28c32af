import type { AuditLog } from '../audit/audit-log.ts';
import type { Backup } from '../backup/take-snapshot.ts';
import type { Clock } from '../base/clock.ts';
import type { Config } from '../config/config-schema.ts';
import type { TestRestores } from '../test-restore/test-restores.ts';
import type { EtcdClient } from '../etcd/client.ts';
import type { Progress } from '../formats/control.ts';
import type { HistoryStore } from '../history/history-store.ts';
import type { AgentList } from '../invitation/agent-list.ts';
import type { EmptyStartGuard } from '../membership/empty-start-guard.ts';
import type { FenceController } from '../membership/fence-controller.ts';
import type { JoinRunner } from '../membership/join-runner.ts';
import type { StartMarks } from '../membership/start-marks.ts';
import type { CallAgent } from '../mesh/call-agent.ts';
import type { Mesh } from '../mesh/mesh.ts';
import type { Log } from '../observe/log.ts';
import type { CopyState } from '../offsite/keep-copy-new.ts';
import type { OffsiteContext } from '../offsite/offsite-context.ts';
import type { RemoteCalls } from '../remote/remote-calls.ts';
import type { S3Credentials } from '../remote/remote-settings.ts';
import type { Operations } from '../restore/operations.ts';
import type { Schedule } from '../schedule/start-schedule.ts';
import type { Catalog } from '../snapshot/catalog.ts';
import type { KeepPolicy } from '../snapshot/keep-rules.ts';
import type { Supervisor } from '../supervisor/supervisor.ts';
import type { ActivityLog } from './activity-log.ts';
import type { ConfigInForce } from './reload/config-in-force.ts';
import type { ListenerState, Monitor } from './monitoring/monitor-facts.ts';

/** The copies outside of the hosts. */
export interface Offsite {
  readonly context: OffsiteContext;
  /** Which copies of the cluster to keep. */
  readonly keep: KeepPolicy;
  /** Opens the same store with the credentials of an operator. Without them, with those of the agent. */
  readonly openStore: (credentials: S3Credentials | undefined) => RemoteCalls;
  readonly state: CopyState;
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
  readonly history: HistoryStore;
  readonly audit: AuditLog;
  readonly backup: Backup;
  readonly testRestores: TestRestores;
  readonly operations: Operations;
  readonly mesh: Mesh;
  /** Whether a known restore superseded the member of this host. */
  readonly fence: Pick<FenceController, 'view'>;
  readonly joins: JoinRunner;
  readonly emptyStart: EmptyStartGuard;
  readonly startMarks: StartMarks;
  /** The agents that this host knows by their keys. `undefined` if the configuration names the peers. */
  readonly agentList: AgentList | undefined;
  /** Calls a method of any agent, including this one. */
  readonly call: CallAgent;
  /** The copies outside of the hosts. `undefined` if none are configured. */
  readonly offsite: Offsite | undefined;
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
