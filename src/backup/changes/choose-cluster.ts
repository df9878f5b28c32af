import { momentText } from '../../base/text/moment-text.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { Times } from './choose-revisions.ts';

export interface ListedCluster {
  /** The ID of the listed cluster, if a restore has replaced it. */
  readonly formerId?: string | undefined;
  /** The revision to which a restore raised the cluster, or 0. It has no writes up to there. */
  readonly firstRevision: number;
  /** Says how to list earlier writes, if a restore made the cluster within the listed time. */
  readonly note?: string | undefined;
  /** When that restore ended. */
  readonly restoredAtMs?: number;
}

/** Returns the cluster that served at the end of a time. Pure. */
export function chooseCluster(
  { clusterId, generations }: Pick<LineageRecord, 'clusterId' | 'generations'>,
  times: Times,
): ListedCluster {
  const made = generations.find((each) => each.clusterId === clusterId);
  if (made === undefined) return { firstRevision: 0 };
  const { operation, parentClusterId, restoredRevision, revisionBump } = made;
  const madeMs = Date.parse(made.finishedAt);
  if (parentClusterId !== undefined && (times.untilMs ?? Infinity) <= madeMs) {
    const earlier = generations.filter((each) => each !== made);
    const parent = chooseCluster({ clusterId: parentClusterId, generations: earlier }, times);
    return { ...parent, formerId: parent.formerId ?? parentClusterId };
  }
  const advice = parentClusterId === undefined ? '' : `. To list them, add \`--until ${momentText(madeMs)}\``;
  const firstRevision = revisionBump === undefined ? 0 : restoredRevision + revisionBump;
  if (madeMs <= times.sinceMs) return { firstRevision };
  return {
    firstRevision,
    note: `the list lacks the writes before restore ${operation}${advice}`,
    restoredAtMs: madeMs,
  };
}
