import type { Clock } from '../../base/clock.ts';
import type { ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { MeshIdentity } from '../../mesh/agent-signature.ts';
import type { Catalog } from '../catalog/catalog.ts';
import type { Lineage } from '../catalog/ranking.ts';
import type { RemoteCalls } from '../stores/remote-calls.ts';
import type { WriteThrottle } from './throttle-during-writes.ts';

/** What off-site copies need from the agent. */
export interface OffsiteContext {
  readonly store: RemoteCalls;
  readonly catalog: Catalog;
  readonly identity: MeshIdentity;
  /** The relation of a snapshot to the cluster of this host. */
  readonly lineage: (manifest: SnapshotManifest) => Lineage;
  /** See `remoteThreadProgram`. */
  readonly threadProgram: ThreadProgram;
  /** See `FileToSeal`. */
  readonly recipients: readonly string[];
  /** Calls `throttleDuringWrites` for the local member. Without it, uploads run at full speed. */
  readonly openThrottle?: (isUrgent: () => boolean) => WriteThrottle;
  readonly clock: Clock;
}

/** What is enough to list, mark and remove copies. */
export type StoreContext = Pick<OffsiteContext, 'store' | 'identity' | 'lineage' | 'clock'>;
