import type { FileSystemSpace } from '../../base/disks/free-space.ts';
import type { AgentStatus, ReadinessCheck } from '../../formats/methods/control.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { DoctorCheck } from '../../formats/status/doctor-report.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import type { OwnMember } from '../../health/survey/read-member.ts';
import type { AuditState } from '../../host/audit/audit-log.ts';
import type { AuditCounts } from '../../host/audit/audit-tally.ts';
import type { CertificateExpiry } from './certificate-expiry.ts';

/** Facts for the metrics that `lifeboat status` does not contain. */
export interface MonitorFacts {
  readonly operation: OperationView | undefined;
  readonly audit: { readonly counts: AuditCounts; readonly state: AuditState };
  readonly certificates: readonly CertificateExpiry[];
  /** Keyed by use: `snapshots`, `state`, `data`, `wal`. */
  readonly fileSystems: Readonly<Record<string, FileSystemSpace>>;
  readonly failedVerifications: { readonly new: number; readonly stored: number };
  readonly staleAfterSeconds: number | undefined;
  readonly testRestoreStaleAfterSeconds: number | undefined;
}

/** Reads the health of the agent. Every call has a time limit, and expensive results are cached. */
export interface Monitor {
  facts(): Promise<MonitorFacts>;
  checks(status: Pick<AgentStatus, 'peers' | 'snapshots' | 'etcd' | 'fence'>): Promise<ReadinessCheck[]>;
  /** The problems that nobody notices before the next boot or restore, and slow checks. */
  earlyProblems(): Promise<readonly DoctorCheck[]>;
  /** As `EtcdClient.quotaBytes`. */
  quotaBytes(): Promise<number | undefined>;
  /** What the store lacks, and what the log covers. */
  protection(own: OwnMember): Promise<Pick<HostVitals, 'atRisk' | 'backups' | 'log' | 'storeUpdate'>>;
  /** Stops the programs that a check has started. */
  close(): void;
}

/** The listener for metrics and probes, as `lifeboat status` shows it. */
export interface ListenerState {
  readonly listen: string;
  /** Why the agent cannot listen. Absent if it does. */
  problem?: string;
}
