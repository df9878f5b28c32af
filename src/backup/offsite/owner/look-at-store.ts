import { AgentError } from '../../../base/errors/agent-error.ts';
import { isSnapshotId } from '../../../formats/snapshot/snapshot-manifest.ts';
import { isSameButForEnding } from '../../catalog/storage/snapshot-id.ts';
import type { LastLook, OffsiteContext } from '../store/offsite-context.ts';
import { findOtherCluster, writerOf } from '../stored-copies/clusters-in-store.ts';
import { isTrusted, isUsable, listLiveCopies, type OffsiteCopies } from '../stored-copies/list-copies.ts';
import { requireOwnStore } from './claim-store.ts';

/**
 * Lists the copies that are not marked, and updates `context.findings`: whether this host may write,
 * and whether another cluster does. Writes nothing to the store.
 *
 * @throws {AgentError} The errors of `listLiveCopies` and `requireOwnStore`.
 */
export async function lookAtStore(context: OffsiteContext, signal: AbortSignal): Promise<OffsiteCopies> {
  const { claim, findings, isReader = false } = context;
  const listed = await listLiveCopies(context, signal);
  await requireOwnStore(listed, context);
  const mayWrite = !isReader && (await isOwnStore(context, listed, signal));
  // Record the cluster now. If a peer stores the first copy, this host can then recognize it.
  if (mayWrite) await claim.extend({ clusterIds: ownClusterIds(context) });
  const otherCluster = mayWrite ? findOtherCluster(listed, context.cluster()) : undefined;
  findings.current = {
    ...(mayWrite ? {} : { isReadOnly: true }),
    ...(isReader ? { isReader } : {}),
    ...(otherCluster === undefined ? {} : { otherCluster }),
    markedCount: listed.markedCount,
    newerUnusable: findLastUnusable(listed),
    futureIds: listed.copies
      .filter((copy) => isTrusted(copy) && copy.isFutureDated)
      .map(({ manifest }) => manifest.id),
  };
  return listed;
}

/**
 * Like `lookAtStore`, before a change of the store.
 *
 * @throws {AgentError} `REMOTE_READ_ONLY`
 */
export async function lookBeforeWriting(
  context: OffsiteContext,
  signal: AbortSignal,
): Promise<OffsiteCopies> {
  refuseReader(context);
  const listed = await lookAtStore(context, signal);
  if (context.findings.current?.isReadOnly !== true) return listed;
  const found = `this host only reads ${context.location}: the copies there are from another cluster, or from hosts that are gone`;
  throw new AgentError('REMOTE_READ_ONLY', found);
}

/** Like `lookBeforeWriting`, but needs no list on a host that has written to the store before. */
export async function requireRightToWrite(context: OffsiteContext, signal: AbortSignal): Promise<void> {
  refuseReader(context);
  if (context.claim.file.location !== context.location) await lookBeforeWriting(context, signal);
}

/** @throws {AgentError} `REMOTE_READ_ONLY` if the configuration forbids writing. */
export function refuseReader({ isReader, location }: OffsiteContext): void {
  if (isReader !== true) return;
  const advice = 'To write there, first remove this key on each host, and reload the agents';
  throw new AgentError(
    'REMOTE_READ_ONLY',
    `this host only reads ${location}, because \`snapshots.offsite.readOnly\` is set. ${advice}`,
  );
}

/** Whether this host may write, as far as it knows without a request. */
export function knowsRightToWrite({ isReader, findings, claim, location }: OffsiteContext): boolean {
  if (isReader === true) return false;
  return findings.current === undefined
    ? claim.file.location === location
    : findings.current.isReadOnly !== true;
}

/** Records that the cluster of this host stores its copies in the store, and tells the peers. */
export async function recordClaim(context: OffsiteContext, signal: AbortSignal): Promise<void> {
  await context.claim.extend({ location: context.location, clusterIds: ownClusterIds(context) });
  // Before each upload: a peer that was away must be able to go on if this host is lost.
  await context.tellPeers(signal);
}

async function isOwnStore(
  context: OffsiteContext,
  listed: OffsiteCopies,
  signal: AbortSignal,
): Promise<boolean> {
  if (!isInUse(listed) || isClaimed(context, listed)) return true;
  await context.tellPeers(signal);
  return isClaimed(context, listed);
}

function ownClusterIds({ cluster }: OffsiteContext): string[] {
  const { id } = cluster();
  return id === undefined ? [] : [id];
}

function findLastUnusable({ copies, unusable }: OffsiteCopies): LastLook['newerUnusable'] {
  const usableIds = copies.filter(isUsable).map(({ manifest }) => manifest.id);
  // IDs sort by time.
  return unusable.find(
    ({ id }) => isSnapshotId(id) && usableIds.every((other) => other < id && !isSameButForEnding(other, id)),
  );
}

function isInUse({ copies, unusable, markedCount, marker, markerProblem }: OffsiteCopies): boolean {
  // A copy that this host cannot check now can be a real one.
  const hasCopies = copies.length + unusable.length + markedCount > 0;
  return (marker ?? markerProblem) === undefined ? copies.some(isTrusted) : hasCopies;
}

function isClaimed({ claim, location }: OffsiteContext, { copies }: OffsiteCopies): boolean {
  if (claim.file.location === location) return true;
  const { clusterIds } = claim.file;
  return copies.some((copy) => isTrusted(copy) && clusterIds.includes(writerOf(copy) ?? ''));
}
