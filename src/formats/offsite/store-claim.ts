import * as z from 'zod';
import { agentName, etcdId, isoTime } from '../fields/identifiers.ts';

/** More restores than a store remembers. */
export const MAX_CLAIMED_CLUSTERS = 256;

/** What shows that an off-site store is that of a host's cluster. */
const storeClaim = z.object({
  /** The store to which the cluster has uploaded, or which an operator took over. */
  location: z.string().max(4096).optional(),
  /** The host was a member of these clusters while it could store copies. It owns a store with their copies. */
  clusterIds: z.array(etcdId).max(MAX_CLAIMED_CLUSTERS),
});
export type StoreClaim = z.infer<typeof storeClaim>;

/** Parameters and result of `offsite.exchange`. */
export const claimExchange = storeClaim.extend({
  /** The present cluster of the host. Only its hosts accept the claim. */
  clusterId: etcdId.optional(),
});
export type ClaimExchange = z.infer<typeof claimExchange>;

/** `<stateDir>/offsite.json` */
export const claimFile = storeClaim.extend({
  version: z.literal(1),
  createdAt: isoTime,
  /** When this host last stored a copy. */
  uploadedAt: isoTime.optional(),
});
export type ClaimFile = z.infer<typeof claimFile>;

/** What the last look at the store found, and an operator must know. */
export const storeFindings = z.object({
  /** The store has copies, and nothing shows that this host's cluster stored them. */
  isReadOnly: z.literal(true).optional(),
  /** With `isReadOnly`: the operator wants it so. */
  isReader: z.literal(true).optional(),
  /** The last copy of another cluster that uses the store at the same time. */
  otherCluster: z.object({ clusterId: etcdId, by: agentName, storedAt: isoTime }).optional(),
});
export type StoreFindings = z.infer<typeof storeFindings>;
