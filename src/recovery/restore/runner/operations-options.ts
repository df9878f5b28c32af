import type { Catalog } from '../../../backup/catalog/catalog.ts';
import type { Verifier } from '../../../backup/catalog/verify/verifier.ts';
import type { Log } from '../../../base/log/log.ts';
import type { PassPoint } from '../../../base/tasks/crash-point.ts';
import type { ThreadProgram } from '../../../base/threads/run-in-thread.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import type { PlanDecision } from '../../../formats/recovery/plan.ts';
import type { LineageStore } from '../../../health/history/lineage-store.ts';
import type { AuditLog } from '../../../host/audit/audit-log.ts';
import type { Supervisor } from '../../../host/supervisor/supervisor.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import type { FindDifferences, HostIdentity, ReadSetup } from '../inspect/inspect-host.ts';
import type { HostSettings, TestRestore } from '../steps/host-context.ts';
import type { DownloadFile } from '../steps/plan-snapshot-source.ts';

/** The parts of the agent that restores on this host use. */
export interface OperationsOptions {
  readonly stateDir: string;
  readonly host: HostIdentity;
  readonly supervisor: Supervisor;
  readonly findDifferences: FindDifferences;
  /** Whether etcd starts with `--unsafe-no-fsync`. */
  readonly skipsFsync: (signal: AbortSignal) => Promise<boolean>;
  readonly setupFacts?: ReadSetup;
  readonly etcd: EtcdClient;
  readonly catalog: Catalog;
  readonly verifier: Verifier;
  readonly threadProgram: ThreadProgram;
  readonly history: LineageStore;
  readonly audit: AuditLog;
  readonly settings: HostSettings & { readonly peerGraceMs: number };
  /**
   * Returns a test restore of the plan's snapshot, which runs beside the present etcd. Missing if
   * this host cannot run test restores.
   */
  readonly testRestoreOf?: (decided: PlanDecision) => TestRestore;
  readonly call: CallAgent;
  readonly download: DownloadFile;
  /** Called at each place where a crash leaves a different state on disk. Tests use it. */
  readonly pass?: PassPoint;
  readonly clock: Clock;
  readonly log: Log;
}
