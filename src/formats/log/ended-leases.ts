import * as z from 'zod';
import { etcdId, snapshotId } from '../fields/identifiers.ts';

export const MAX_LEASES = 20_000;
export const MAX_EXAMPLES = 3;

/** Result of `host.leases`: the leases in the database of the member. */
export const memberLeases = z.object({ ids: z.array(etcdId).max(MAX_LEASES) });

/** Parameters of `snapshot.leases`. */
export const leasesRequest = z.object({ id: snapshotId, livingIds: memberLeases.shape.ids });

/** The keys of a snapshot whose lease is not among the living ones. */
export const revivedKeys = z.object({
  count: z.int().nonnegative(),
  examples: z.array(z.string().max(1024)).max(MAX_EXAMPLES),
});
export type RevivedKeys = z.infer<typeof revivedKeys>;
