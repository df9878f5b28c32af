import type { SnapshotManifest } from './snapshot-manifest.ts';

/**
 * Begins the text of the verification that records a contradiction. A manifest cannot get a new field,
 * and this way the record stays with every copy, also through hosts of earlier releases. Never change it.
 */
const CONTRADICTED = 'other members contradict it: ';

/** The text of the verification that records an equal hash of other members. Never change it. */
export const CONFIRMED = 'other members have the same HashKV';

type Disputable = Pick<SnapshotManifest, 'verifications' | 'alarms' | 'memberId'>;

/**
 * Whether the file is intact, but its keys may not be those of the cluster. Such a snapshot is never
 * `latest`. An operator can still choose it by its ID.
 */
export function isDisputed(manifest: Disputable): boolean {
  return disputeOf(manifest) !== undefined;
}

/** Returns why a snapshot is disputed, as a clause. */
export function disputeOf(manifest: Disputable): string | undefined {
  const { alarms, memberId } = manifest;
  const isNamed = alarms.some((each) => each.alarm === 'CORRUPT' && each.memberId === memberId);
  if (isNamed) return `the alarm CORRUPT names its member ${memberId ?? ''}`;
  const contradiction = contradictionOf(manifest);
  return contradiction === undefined ? undefined : CONTRADICTED + contradiction;
}

/** Returns what the comparison with the other members found, if they contradict the snapshot. */
export function contradictionOf({ verifications }: Pick<Disputable, 'verifications'>): string | undefined {
  return verifications.find(({ by }) => by?.startsWith(CONTRADICTED))?.by?.slice(CONTRADICTED.length);
}

/** Returns the manifest with this contradiction in place of an earlier one. `undefined` removes it. */
export function withContradiction(
  manifest: SnapshotManifest,
  contradiction: { readonly found: string; readonly at: string } | undefined,
): SnapshotManifest {
  const others = manifest.verifications.filter(({ by }) => by?.startsWith(CONTRADICTED) !== true);
  if (contradiction === undefined) return { ...manifest, verifications: others };
  const { found, at } = contradiction;
  const grade = manifest.hasTrailer ? 'hashed' : 'raw';
  return { ...manifest, verifications: [...others, { grade, at, by: CONTRADICTED + found }] };
}

/** Whether other members had the same keys when the snapshot was taken. */
export function isConfirmed({ verifications }: Pick<Disputable, 'verifications'>): boolean {
  return verifications.some(({ by }) => by === CONFIRMED);
}
