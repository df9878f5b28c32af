import type { LogArchive } from '../../backup/archive/log-archive.ts';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import type { LogSource } from '../../backup/pieces/log-source.ts';
import type { PointContext, OnPointProgress } from '../../backup/points/point-context.ts';
import type { AgreementState } from '../../backup/take/member-agreement.ts';
import type { DataDirectories } from '../../etcd/data-directory/paths.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { GivenFile } from '../../formats/snapshot/sent-file.ts';
import type { Planner } from '../../health/survey/collect-facts.ts';
import type { Mesh } from '../../mesh/mesh.ts';

/** What this host can restore from: its snapshots, its log, its peers and the store. */
export interface Sources {
  /** Makes plans and calls the peers. Its `coordinator` is this host. */
  readonly planner: Planner;
  readonly directories: DataDirectories;
  readonly memberName: string;
  readonly agreement: { readonly state: Readonly<AgreementState> };
  readonly catalog: Catalog;
  readonly history: { readonly record: LineageRecord };
  /** Records a new history or the first base after a restore, so that a survey finds them. */
  readonly catchUp: (signal: AbortSignal) => Promise<void>;
  readonly mesh: Pick<Mesh, 'download'>;
  /** Follows the log of this host's member. `undefined` without `snapshots.log`. */
  readonly archive: LogArchive | undefined;
  readonly localLog: LogSource;
  readonly store: OffsiteContext | undefined;
}

/** One request for a plan or a point. */
export interface SourceTask extends Sources {
  readonly points: PointContext;
  /** Secret keys for the store. */
  readonly identities: readonly string[];
  readonly without: readonly string[];
  /** The bytes of `--file`, if the command sends them. */
  readonly given?: GivenFile | undefined;
  readonly onProgress: OnPointProgress;
  readonly signal: AbortSignal;
}

/** Whether the task can only list the store, because it has no key to decrypt it. */
export function lacksKey({ store, identities }: SourceTask): boolean {
  return store !== undefined && store.recipients.length > 0 && identities.length === 0;
}
