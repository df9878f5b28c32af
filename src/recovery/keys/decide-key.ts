/** The state of a key in the running cluster. */
export type ClusterKey =
  | { readonly kind: 'absent' }
  | {
      readonly kind: 'present';
      readonly modRevision: number;
      /** The value is the same as in the snapshot. */
      readonly sameValue: boolean;
    };

/** Which value of a key is newer. `unknown` if the revisions do not belong to the same history. */
export type Newer = 'cluster' | 'snapshot' | 'unknown';

export type Decision =
  | { readonly kind: 'create' }
  | { readonly kind: 'unchanged' }
  | {
      readonly kind: 'overwrite' | 'conflict' | 'present';
      readonly modRevision: number;
      readonly newer: Newer;
    };

export interface DecisionRules {
  /** Replace different values in the cluster. */
  readonly overwrite: boolean;
  /** Leave different values as they are. Default: they are conflicts. */
  readonly missingOnly?: boolean;
  /** Revisions of snapshot and cluster belong to the same history. */
  readonly comparable: boolean;
}

/** Decides what to do with a key from the snapshot. */
export function decideKey(
  key: { readonly modRevision: number },
  found: ClusterKey,
  rules: DecisionRules,
): Decision {
  if (found.kind === 'absent') return { kind: 'create' };
  if (found.sameValue) return { kind: 'unchanged' };
  const otherwise = rules.missingOnly === true ? 'present' : 'conflict';
  return {
    kind: rules.overwrite ? 'overwrite' : otherwise,
    modRevision: found.modRevision,
    newer: rules.comparable ? newerOf(key.modRevision, found.modRevision) : 'unknown',
  };
}

/** Different values with the same revision mean that the histories differ. */
function newerOf(snapshotRevision: number, clusterRevision: number): Newer {
  if (snapshotRevision === clusterRevision) return 'unknown';
  return clusterRevision > snapshotRevision ? 'cluster' : 'snapshot';
}
