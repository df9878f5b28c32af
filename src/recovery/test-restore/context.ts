import type { Catalog } from '../../backup/catalog/catalog.ts';
import type { Verifier } from '../../backup/catalog/verify/verifier.ts';
import type { PointContext } from '../../backup/points/point-context.ts';
import type { Log } from '../../base/log/log.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { LoginSettings } from '../../etcd/client/connection/read-login.ts';
import type { BuildMember } from '../../etcd/data-directory/member-builder.ts';
import type { Progress } from '../../formats/methods/control.ts';
import type { EtcdLimits } from '../../formats/recovery/messages.ts';
import type { ProgramSources } from '../../host/discovery/programs/etcd-to-run.ts';

export interface TestRestoreContext {
  readonly catalog: Catalog;
  readonly verifier: Pick<Verifier, 'verifyKeyspace' | 'checkLogin'>;
  readonly buildMember: BuildMember;
  /** For the proof of the log. */
  readonly points: PointContext;
  readonly agent: string;
  /** How etcd is started on this host. */
  readonly launch: ProgramSources;
  /** How the agent logs in to etcd. */
  readonly login: LoginSettings;
  /** Returns the version of the running member, or `undefined` if it does not respond. */
  readonly runningVersion: (signal: AbortSignal) => Promise<string | undefined>;
  /** Returns the limits of the member on this host. */
  readonly limits: (signal: AbortSignal) => Promise<EtcdLimits>;
  /** The test restore fails after this time without activity. Its total time has no limit. */
  readonly stallMs: number;
  readonly clock: Clock;
  readonly log: Log;
}

export type OnTestRestoreProgress = (progress: Pick<Progress, 'phase' | 'bytes' | 'totalBytes'>) => void;
