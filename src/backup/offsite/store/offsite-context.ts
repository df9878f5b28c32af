import type { ThreadProgram } from '../../../base/threads/run-in-thread.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { compareHistories, findEnd, type HistoryClaim } from '../../../formats/cluster/history.ts';
import type { ChainId } from '../../../formats/log/log-piece.ts';
import type { StoreFindings } from '../../../formats/offsite/store-claim.ts';
import type { MeshIdentity } from '../../../mesh/agent-signature.ts';
import type { Catalog } from '../../catalog/catalog.ts';
import type { Alarms } from '../../catalog/ranking/find-latest.ts';
import type { Lineage } from '../../catalog/ranking/ranking.ts';
import type { UnusableSnapshot } from '../../catalog/storage/unusable-snapshots.ts';
import type { SnapshotPosition } from '../../histories/ancestry.ts';
import type { HostRecords } from '../../histories/map-histories.ts';
import type { RemoteCalls } from '../../stores/thread/remote-calls.ts';
import type { OwnClaim } from './own-claim.ts';
import type { WriteThrottle } from './throttle-during-writes.ts';

/** The cluster of this host, from its restore history. */
export interface OwnCluster {
  /** Unknown until the member has run. */
  readonly id: string | undefined;
  /** The clusters of restores that were undone. */
  readonly undoneIds: readonly string[];
  /** Whether a restore has replaced the cluster without this host. */
  readonly isSuperseded: boolean;
}

/** The result of `lookAtStore`. */
export interface LastLook extends StoreFindings {
  /** See `OffsiteCopies`. */
  readonly markedCount: number;
  /** The trusted copies with a date in the future. */
  readonly futureIds: readonly string[];
  /** A copy that cannot be used, and is newer than all usable ones. */
  readonly newerUnusable?: UnusableSnapshot | undefined;
}

/** What off-site copies need from the agent. */
export interface OffsiteContext {
  readonly store: RemoteCalls;
  /** Identifies the store: a URL or a path. */
  readonly location: string;
  /** `snapshots.offsite.readOnly`: no claim gives this host the right to write. */
  readonly isReader?: boolean;
  readonly claim: OwnClaim;
  /** See `exchangeClaims`. */
  readonly tellPeers: (signal: AbortSignal) => Promise<void>;
  readonly cluster: () => OwnCluster;
  readonly findings: { current?: LastLook };
  readonly catalog: Catalog;
  readonly identity: MeshIdentity;
  /** The relation of a snapshot to the cluster of this host. */
  readonly lineage: (manifest: SnapshotPosition) => Lineage;
  /** What this host has recorded of restores and histories. */
  readonly records?: () => HostRecords;
  /** See `readAlarms`. */
  readonly alarmsOfMember?: () => Promise<Alarms | undefined>;
  /** See `remoteThreadProgram`. */
  readonly threadProgram: ThreadProgram;
  /** See `FileToSeal`. */
  readonly recipients: readonly string[];
  /** Calls `throttleDuringWrites` for the local member. Without it, uploads run at full speed. */
  readonly openThrottle?: (isUrgent: () => boolean) => WriteThrottle;
  readonly clock: Clock;
}

/** What is enough to list, mark and remove copies. */
export type StoreContext = Pick<OffsiteContext, 'store' | 'identity' | 'lineage' | 'clock' | 'isReader'>;

/** Whether a file can be from a chain. One without an origin can, unless this host saw its history end. */
export function canBeOf(
  { records }: Pick<OffsiteContext, 'records'>,
  file: HistoryClaim,
  chain: ChainId,
): boolean {
  const found = compareHistories(file, chain);
  return found === 'unknown' ? findEnd(file, records?.().ended ?? []) === undefined : found === 'same';
}
