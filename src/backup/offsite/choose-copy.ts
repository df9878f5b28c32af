import { AgentError } from '../../base/agent-error.ts';
import {
  claimOfSnapshot,
  historyIdOf,
  namesOtherHistory,
  replacedHistoriesIn,
} from '../../formats/history.ts';
import { commandText, type NextCommand } from '../../formats/next-command.ts';
import { isDisputed } from '../../formats/snapshot-dispute.ts';
import { isSnapshotId, type SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { onlyDisputed } from '../catalog/find-latest.ts';
import { isSameButForEnding } from '../catalog/snapshot-id.ts';
import { hasAllOf } from '../catalog/state-beside-keys.ts';
import type { UnusableSnapshot } from '../catalog/unusable-snapshots.ts';
import { findNewestCopy, writerOf, type NewestOfClusters } from './clusters-in-store.ts';
import { isForRecipients } from './copy-recipients.ts';
import { isTrusted, isUsable, type OffsiteCopies } from './list-copies.ts';
import type { OffsiteContext } from './offsite-context.ts';
import type { OffsiteCopy } from './offsite-copy.ts';

interface Chooser extends Pick<OffsiteContext, 'lineage' | 'cluster' | 'recipients'> {
  readonly claim: Pick<OffsiteContext['claim'], 'file'>;
}

/**
 * Returns the best usable copy. The history of this host orders its own copies, and `findNewestCopy` those of other
 * clusters.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `FORMAT_TOO_NEW`
 */
export function chooseLatest(
  { copies, unusable, pieces }: Pick<OffsiteCopies, 'copies' | 'unusable' | 'pieces'>,
  { lineage, recipients }: Pick<OffsiteContext, 'lineage' | 'recipients'>,
): OffsiteCopy['manifest'] {
  const usable = withoutReplaced(copies.filter(isUsable));
  const [first] = usable;
  if (first === undefined) refuseLatest({ copies, unusable });
  const relation = lineage(first.manifest);
  const others = relation === 'own' ? [] : usable.filter(({ manifest }) => lineage(manifest) === relation);
  const { manifest } = preferRecipients(findNewestCopy(others, pieces)?.copy ?? first, usable, recipients);
  const alike = usable.map((copy) => copy.manifest).filter((each) => lineage(each) === relation);
  const rivals = newestOfHistories(alike, manifest.clusterId);
  if (rivals.length < 2) return manifest;
  throw new AgentError(
    'SNAPSHOT_UNKNOWN',
    severalHistoriesText(rivals, ({ id }) => fetchCommand(id)),
  );
}

/** Returns the copies, except those of histories that an operator has given up. */
function withoutReplaced(copies: readonly OffsiteCopy[]): OffsiteCopy[] {
  const replaced = replacedHistoriesIn(copies.map(({ manifest }) => manifest));
  const left = copies.filter(({ manifest }) => !replaced.has(historyIdOf(claimOfSnapshot(manifest))));
  return left.length > 0 ? left : [...copies];
}

/** Returns the newest snapshot of each named history of a cluster ID that had a write. */
export function newestOfHistories(
  snapshots: readonly SnapshotManifest[],
  clusterId: string | undefined,
): SnapshotManifest[] {
  const named = snapshots
    .filter((each) => each.clusterId === clusterId && each.history?.origin !== undefined && each.revision > 1)
    .sort((a, b) => a.revision - b.revision || a.takenAt.localeCompare(b.takenAt));
  return [...new Map(named.map((each) => [each.history?.origin, each])).values()];
}

export function severalHistoriesText(
  newest: readonly SnapshotManifest[],
  commandFor: (manifest: SnapshotManifest) => NextCommand,
): string {
  const choices = newest.map(
    (each) =>
      `For history ${historyIdOf(claimOfSnapshot(each))} (revision ${each.revision}, last copy from ${each.takenAt}), run \`${commandText(commandFor(each))}\``,
  );
  return [
    `the off-site store has ${newest.length} histories of this cluster, and nobody has chosen one`,
    ...choices,
  ].join('. ');
}

/**
 * Like `chooseLatest`, for an agent. New hosts with the old URLs, as kubeadm makes them, get the ID that the cluster had
 * before its first restore. So a host that has no claim to the store does not prefer the copies with its ID.
 */
export function chooseLatestToFetch(
  listed: Pick<OffsiteCopies, 'copies' | 'unusable' | 'pieces'>,
  context: Chooser,
): OffsiteCopy['manifest'] {
  const latest = chooseLatest(listed, context);
  const { location, clusterIds } = context.claim.file;
  if (location !== undefined || clusterIds.length > 0) return latest;
  const newest = findNewestOfAll(listed, context).copy?.manifest ?? latest;
  return newest.revision > latest.revision ? newest : latest;
}

/** After a change of the keys or of the included files, the same data has several copies. */
function preferRecipients(
  best: OffsiteCopy,
  usable: readonly OffsiteCopy[],
  recipients: readonly string[],
): OffsiteCopy {
  const isEqual = ({ manifest }: OffsiteCopy): boolean => hasAllDataOf(manifest, best.manifest);
  const equal = [best, ...usable].filter((copy) => isEqual(copy) && isForRecipients(copy, recipients));
  const [withNewestFiles] = equal
    .filter(({ files }) => files !== undefined)
    .sort((a, b) => Date.parse(b.manifest.takenAt) - Date.parse(a.manifest.takenAt));
  return withNewestFiles ?? equal[0] ?? best;
}

/** Whether a restore of the copy gives all that a restore of the snapshot gives. */
export function hasAllDataOf(copy: SnapshotManifest, snapshot: SnapshotManifest): boolean {
  if (copy.sha256 === snapshot.sha256 && isSameButForEnding(copy.id, snapshot.id)) return true;
  // The cluster of an imported file is unknown.
  const isSameCluster = copy.clusterId !== undefined && copy.clusterId === snapshot.clusterId;
  return isSameCluster && !namesOtherHistory(copy, snapshot) && hasAllOf(copy, snapshot);
}

function refuseLatest({ copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>): never {
  const newer = unusable.find(({ state }) => state === 'newer');
  if (newer !== undefined) refuseUnusable(unusable, newer.id);
  const trusted = copies.filter(isTrusted);
  const disputed = trusted.find(({ manifest }) => isDisputed(manifest))?.manifest;
  const future = trusted.find(({ isFutureDated }) => isFutureDated)?.manifest;
  const refuse = (found: string, id: string): AgentError =>
    new AgentError('SNAPSHOT_UNKNOWN', `${found}. To fetch it anyway: \`${commandText(fetchCommand(id))}\``);
  if (disputed !== undefined) throw refuse(onlyDisputed(disputed, 'usable copies'), disputed.id);
  if (future !== undefined)
    throw refuse(`the best copy is dated in the future (${future.takenAt})`, future.id);
  const found = `none of the ${copies.length + unusable.length} copies is whole, verified and signed by a host of this cluster. \`lifeboat snapshot list --offsite\` shows why`;
  throw new AgentError('SNAPSHOT_UNKNOWN', found);
}

export function fetchCommand(id: string): NextCommand {
  return { name: 'snapshot fetch', arg: id, options: { '--identity-file': 'PATH' } };
}

/**
 * Returns the newest data in the store, whatever cluster this host is in now. Leaves out what a restore
 * discarded. A cluster that began while this host owned the store is not its successor, but a rival.
 */
export function findNewestOfAll(
  { copies, pieces }: Pick<OffsiteCopies, 'copies' | 'pieces'>,
  { lineage, claim, cluster, recipients }: Chooser,
): Partial<NewestOfClusters> {
  const kept = withoutReplaced(
    copies.filter((copy) => isUsable(copy) && lineage(copy.manifest) !== 'discarded'),
  );
  const present = kept.filter(({ manifest }) => lineage(manifest) !== 'ended');
  const usable = present.some(({ manifest }) => manifest.clusterId === cluster().id) ? present : kept;
  const { clusterIds, createdAt } = claim.file;
  const ownerSinceMs = clusterIds.includes(cluster().id ?? '') ? Date.parse(createdAt) : Infinity;
  const earlier = new Set(usable.filter(({ storedAtMs }) => storedAtMs < ownerSinceMs).map(writerOf));
  const isRival = (copy: OffsiteCopy): boolean =>
    lineage(copy.manifest) === 'foreign' &&
    !earlier.has(writerOf(copy)) &&
    !clusterIds.includes(writerOf(copy) ?? '');
  const newest = findNewestCopy(
    usable.filter((copy) => !isRival(copy)),
    pieces,
  );
  const rival = newest?.rival ?? usable.find(isRival);
  return { ...(newest && { copy: preferRecipients(newest.copy, usable, recipients) }), rival };
}

/**
 * Returns the copy with this ID. Never one without a valid signature.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `COPY_UNSIGNED`, and the errors of `refuseUnusable`.
 */
export function chooseCopy(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  which: string,
): OffsiteCopy['manifest'] {
  const copy = copies.find(({ manifest }) => manifest.id === which);
  if (copy === undefined) {
    refuseUnusable(unusable, which);
    const unknown = `there is no copy of ${JSON.stringify(which.slice(0, 150))}`;
    throw new AgentError('SNAPSHOT_UNKNOWN', `${unknown}. List them: \`lifeboat snapshot list --offsite\``);
  }
  if (copy.signatureProblem === undefined) return copy.manifest;
  throw new AgentError('COPY_UNSIGNED', `the copy of ${which}: ${copy.signatureProblem}`);
}

/** Returns all that the list knows about the result of `chooseLatest` or `chooseCopy`. */
export function listedCopy(
  { copies }: Pick<OffsiteCopies, 'copies'>,
  chosen: OffsiteCopy['manifest'],
): OffsiteCopy {
  const copy = copies.find(({ manifest }) => manifest === chosen);
  if (copy === undefined) throw new AgentError('INTERNAL', `${chosen.id} is not from this list`);
  return copy;
}

/** @throws {AgentError} `SNAPSHOT_DAMAGED` or `FORMAT_TOO_NEW` if the copy with this ID cannot be used. */
function refuseUnusable(unusable: OffsiteCopies['unusable'], id: string): void {
  const copy = unusable.find((each) => each.id === id);
  if (copy === undefined) return;
  const code = copy.state === 'newer' ? 'FORMAT_TOO_NEW' : 'SNAPSHOT_DAMAGED';
  throw new AgentError(code, `the copy of ${id}: ${copy.problem}`);
}

/**
 * Returns the ID of the newest copy that is unusable, disputed, dated in the future or not signed, if it is newer than this one. Its data may be newer,
 * too: the operator must know that `latest` is not the last copy that was stored.
 */
export function findNewerUnusable(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  latest: SnapshotManifest,
): string | undefined {
  const passedOver = copies
    .filter((copy) => !isTrusted(copy) || copy.isFutureDated === true || isDisputed(copy.manifest))
    .map(({ manifest }) => manifest.id);
  // IDs sort by time.
  return [...passedOver, ...unusable.map(({ id }) => id)]
    .filter((id) => isSnapshotId(id) && id > latest.id)
    .sort()
    .at(-1);
}

/** Returns the copies that the store lists, but does not give. They can be sound. */
export function unreadCopiesIn({ unusable }: Pick<OffsiteCopies, 'unusable'>): UnusableSnapshot[] {
  return unusable.filter(({ state }) => state === 'unreadable' || state === 'archived');
}

/** Returns the revision in the ID of a snapshot, or 0. */
export function revisionInId(id: string): number {
  return Number(/-r(\d+)-[0-9a-f]+$/.exec(id)?.[1] ?? 0);
}
