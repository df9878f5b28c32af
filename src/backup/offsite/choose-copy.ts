import { AgentError } from '../../base/agent-error.ts';
import { isDisputed } from '../../formats/snapshot-dispute.ts';
import { isSnapshotId, type SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { onlyDisputed } from '../catalog/find-latest.ts';
import { isTrusted, isUsable, type OffsiteCopies, type OffsiteCopy } from './list-copies.ts';

/**
 * Returns the copy to fetch. Never one without a valid signature.
 *
 * @param which - An ID, or `latest` for the best verified copy.
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `COPY_UNSIGNED`, and the errors of `refuseUnusable`.
 */
export function chooseCopy(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  which: string,
): OffsiteCopy['manifest'] {
  if (which === 'latest') {
    const best = copies.find(isUsable);
    if (best !== undefined) return best.manifest;
    const newer = unusable.find(({ state }) => state === 'newer');
    if (newer !== undefined) refuseUnusable(unusable, newer.id);
    const disputed = copies.find((copy) => isTrusted(copy) && isDisputed(copy.manifest))?.manifest;
    if (disputed !== undefined) {
      const command = `lifeboat snapshot fetch ${disputed.id} --identity-file PATH`;
      throw new AgentError(
        'SNAPSHOT_UNKNOWN',
        `${onlyDisputed(disputed, 'usable copies')}. To fetch it anyway: \`${command}\``,
      );
    }
    const found = `none of the ${copies.length + unusable.length} copies is whole, verified and signed by a host of this cluster. \`lifeboat snapshot list --offsite\` shows why`;
    throw new AgentError('SNAPSHOT_UNKNOWN', found);
  }
  const copy = copies.find(({ manifest }) => manifest.id === which);
  if (copy === undefined) {
    refuseUnusable(unusable, which);
    const unknown = `there is no copy of ${JSON.stringify(which.slice(0, 150))}`;
    throw new AgentError('SNAPSHOT_UNKNOWN', `${unknown}. List them: \`lifeboat snapshot list --offsite\``);
  }
  if (copy.signatureProblem === undefined) return copy.manifest;
  throw new AgentError('COPY_UNSIGNED', `the copy of ${which}: ${copy.signatureProblem}`);
}

/** @throws {AgentError} `SNAPSHOT_DAMAGED` or `FORMAT_TOO_NEW` if the copy with this ID cannot be used. */
export function refuseUnusable(unusable: OffsiteCopies['unusable'], id: string): void {
  const copy = unusable.find((each) => each.id === id);
  if (copy === undefined) return;
  const code = copy.state === 'newer' ? 'FORMAT_TOO_NEW' : 'SNAPSHOT_DAMAGED';
  throw new AgentError(code, `the copy of ${id}: ${copy.problem}`);
}

/**
 * Returns the ID of the trusted copy with the highest revision, if `latest` is another one. Then the
 * history of this host prefers another cluster, for example an empty one that began after all hosts
 * were lost.
 */
export function findHigherRevision(
  { copies }: Pick<OffsiteCopies, 'copies'>,
  latest: SnapshotManifest,
): string | undefined {
  const higher = copies
    .filter(isUsable)
    .filter(({ manifest }) => manifest.revision > latest.revision)
    .toSorted((a, b) => b.manifest.revision - a.manifest.revision);
  return higher[0]?.manifest.id;
}

/**
 * Returns the ID of the newest copy that is unusable, disputed or not signed, if it is newer than this one. Its data may be newer,
 * too: the operator must know that `latest` is not the last copy that was stored.
 */
export function findNewerUnusable(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  latest: SnapshotManifest,
): string | undefined {
  const passedOver = copies
    .filter((copy) => !isTrusted(copy) || isDisputed(copy.manifest))
    .map(({ manifest }) => manifest.id);
  // IDs sort by time.
  return [...passedOver, ...unusable.map(({ id }) => id)]
    .filter((id) => isSnapshotId(id) && id > latest.id)
    .sort()
    .at(-1);
}
