import type { Log } from '../../base/log/log.ts';
import type { ReplayContext } from '../../host/temporary-etcd/replay-types.ts';
import type { Catalog } from '../catalog/catalog.ts';
import type { Verifier } from '../catalog/verify/verifier.ts';

export interface PointContext extends ReplayContext {
  readonly catalog: Catalog;
  readonly verifier: Verifier;
  readonly agent: string;
  /** Returns the version of the running member, or `undefined` if it does not respond. */
  readonly runningVersion: (signal: AbortSignal) => Promise<string | undefined>;
  readonly log: Log;
  /** Copies the base at full speed, because a restore needs the disk more than the member does. */
  readonly isForRestore?: boolean;
}

export type OnPointProgress = (progress: {
  readonly phase: string;
  readonly bytes?: number;
  readonly totalBytes?: number;
}) => void;
