import * as z from 'zod';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { agentName, isoTime } from '../fields/identifiers.ts';
import { parseManifestAs, type ParsedManifest } from '../snapshot/snapshot-manifest.ts';
import { agentSignature } from './copy-manifest.ts';

/**
 * `lifeboat.json` at the root of a store for copies. The first host that uses the store makes it, and
 * nobody changes it.
 *
 * etcd has no name for a cluster, and each restore changes the cluster ID. So the signature shows to
 * whom the store belongs: only the hosts of one cluster accept it.
 */
const storeMarker = z.object({
  format: z.literal(1),
  /** Another one if the store was emptied and used again. */
  storeId: z.uuid(),
  /** The hosts of the cluster when the store was first used. Only for people. */
  hosts: z.array(agentName).min(1).max(64),
  /** The host that made the marker and signed it. */
  by: agentName,
  at: isoTime,
  /** See `textToSign`. Missing if the host has neither `mesh.tls` nor `mesh.secretFile`. */
  signature: agentSignature.exactOptional(),
});
export type StoreMarker = z.infer<typeof storeMarker>;

export function parseStoreMarker(text: string): ParsedManifest<StoreMarker> {
  return parseManifestAs(keepAsWritten(storeMarker), text);
}
