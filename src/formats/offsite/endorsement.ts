import * as z from 'zod';
import { agentList } from '../agents/new-host.ts';
import { signers } from '../agents/signers.ts';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { agentName, isoTime } from '../fields/identifiers.ts';
import { parseManifestAs, type ParsedManifest } from '../snapshot/snapshot-manifest.ts';
import { agentSignature } from './copy-manifest.ts';

/**
 * `signers/KEY/NAME.json` in a store: the agents that one agent knows, and those that it distrusts. Through these
 * files, an old recovery file leads to the hosts that joined later.
 */
const endorsement = agentList.extend({
  format: z.literal(1),
  distrusted: signers.shape.distrusted,
  by: agentName,
  at: isoTime,
  /** See `textToSign`. KEY is the SHA-256 of its certificate. */
  signature: agentSignature,
});
export type EndorsementFile = z.infer<typeof endorsement>;

export function parseEndorsement(text: string): ParsedManifest<EndorsementFile> {
  return parseManifestAs(keepAsWritten(endorsement), text);
}
