import type { SnapshotManifest } from './snapshot-manifest.ts';

/**
 * Begins the text of the verification that identifies the snapshot of a point in time. Earlier
 * releases read it, and it stays with every copy. Never change it.
 */
export const MADE_FOR_POINT = 'made for a point in time: ';

/** Follows `MADE_FOR_POINT` if the base is the database of a member. Never change it. */
export const FROM_DATABASE = 'the database of ';

type Verified = Pick<SnapshotManifest, 'verifications'>;

/** Whether an agent made the snapshot from older data. It then says nothing about the cluster of today. */
export function isPointSnapshot(manifest: Verified): boolean {
  return pointRecordOf(manifest) !== undefined;
}

/** Returns what the snapshot of a point in time was made from, and when. */
export function pointRecordOf({
  verifications,
}: Verified): { readonly madeFrom: string; readonly madeAt: string } | undefined {
  const record = verifications.find(({ by }) => by?.startsWith(MADE_FOR_POINT));
  return record?.by === undefined
    ? undefined
    : { madeFrom: record.by.slice(MADE_FOR_POINT.length), madeAt: record.at };
}
