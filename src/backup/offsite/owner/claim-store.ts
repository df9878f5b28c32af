import { randomUUID } from 'node:crypto';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatTooNew } from '../../../base/files/state-file.ts';
import { textToSign } from '../../../formats/offsite/copy-manifest.ts';
import { parseStoreMarker, type StoreMarker } from '../../../formats/offsite/store-marker.ts';
import { canSign, signText } from '../../../mesh/agent-signature.ts';
import { readCopyTrust } from '../signatures/copy-trust.ts';
import { MARKER_NAME } from '../store/copy-names.ts';
import type { StoreContext } from '../store/offsite-context.ts';
import { isTrusted, listLiveCopies, type OffsiteCopies } from '../stored-copies/list-copies.ts';

type Owned = Pick<OffsiteCopies, 'copies' | 'marker' | 'markerProblem'>;

/**
 * Marks the store as used by hosts with these keys, unless it has a marker. Two hosts can do this at the same time.
 *
 * @throws {AgentError} The errors of `requireOwnStore`, `RemoteCalls` and `signText`.
 */
export async function claimStore(context: StoreContext, listed: Owned, signal: AbortSignal): Promise<void> {
  const { store, identity, clock } = context;
  if (listed.marker !== undefined || listed.markerProblem !== undefined) return;
  const marker = {
    format: 1,
    storeId: randomUUID(),
    hosts: [identity.self, ...identity.peers.map(({ name }) => name)].sort(),
    by: identity.self,
    at: new Date(clock.now()).toISOString(),
  };
  const signature = await signText(textToSign(marker), identity);
  const text = `${JSON.stringify({ ...marker, signature }, undefined, 2)}\n`;
  const [isMade = false] = await store.publishFiles({ texts: [{ name: MARKER_NAME, text }] }, { signal });
  if (!isMade) await requireOwnStore(await listLiveCopies(context, signal), context);
}

/**
 * Checks that no cluster with other keys uses the store. One signature that this host trusts is enough, on
 * the marker or on a copy: the host that made the marker can be gone, and its certificate replaced.
 *
 * @throws {AgentError} `REMOTE_MISCONFIGURED`, `FORMAT_TOO_NEW`.
 */
export async function requireOwnStore(
  { copies, marker }: Owned,
  context: Pick<StoreContext, 'identity'>,
): Promise<void> {
  if (marker === undefined || copies.some(isTrusted)) return;
  const parsed = parseStoreMarker(marker);
  if (!parsed.ok && parsed.state === 'newer') throw formatTooNew(MARKER_NAME, parsed.problem);
  const problem = parsed.ok ? await findMarkerProblem(parsed.manifest, context) : parsed.problem;
  if (problem === undefined) return;
  const owner = parsed.ok
    ? `the cluster with the hosts ${parsed.manifest.hosts.join(', ')}`
    : 'another cluster';
  throw new AgentError(
    'REMOTE_MISCONFIGURED',
    `the place in \`snapshots.offsite\` belongs to ${owner} (${MARKER_NAME}: ${problem}). Use another \`prefix\` or \`path\``,
  );
}

async function findMarkerProblem(
  marker: StoreMarker,
  context: Pick<StoreContext, 'identity'>,
): Promise<string | undefined> {
  const { identity } = context;
  if (marker.signature === undefined && !canSign(identity) && marker.by === identity.self) return undefined;
  return await (await readCopyTrust(context)).findSignatureProblem({ ...marker, document: marker });
}
