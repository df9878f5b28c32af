import * as z from 'zod';
import { snapshotManifest } from './snapshot-manifest.ts';

/**
 * Describes a copy of the database that is durable, but not verified yet: `copy.json` beside the
 * file. After a restart, the agent continues with the verification.
 */
export const durableCopy = z.object({
  version: z.literal(1),
  /** The size of the database, without the hash at the end. The rest of the file is incomplete. */
  bodyBytes: z.int().nonnegative(),
  ...snapshotManifest.pick({
    kind: true,
    method: true,
    reflinked: true,
    note: true,
    clusterId: true,
    memberId: true,
    etcdVersion: true,
    takenAt: true,
    trigger: true,
  }).shape,
});
export type DurableCopy = z.infer<typeof durableCopy>;

export function formatDurableCopy(copy: DurableCopy): string {
  return `${JSON.stringify(durableCopy.parse(copy), undefined, 2)}\n`;
}
