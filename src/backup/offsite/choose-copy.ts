import { AgentError } from '../../base/agent-error.ts';
import { isSnapshotId, type SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { isTrusted, isUsable, type OffsiteCopies, type OffsiteCopy } from './list-copies.ts';

/**
 * Returns the copy to fetch. Never one without a valid signature.
 *
 * @param which - An ID, or `latest` for the best verified copy.
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `COPY_UNSIGNED`, or `SNAPSHOT_DAMAGED` for a copy without a
 *   usable manifest or file.
 */
export function chooseCopy(
  { copies, damaged }: Pick<OffsiteCopies, 'copies' | 'damaged'>,
  which: string,
): OffsiteCopy['manifest'] {
  if (which === 'latest') {
    const best = copies.find(isUsable);
    if (best !== undefined) return best.manifest;
    const found = `none of the ${copies.length + damaged.length} copies is whole, verified and signed by a host of this cluster. \`lifeboat snapshot list --offsite\` shows why`;
    throw new AgentError('SNAPSHOT_UNKNOWN', found);
  }
  const copy = copies.find(({ manifest }) => manifest.id === which);
  if (copy === undefined) {
    const problem = damaged.find(({ id }) => id === which)?.problem;
    if (problem !== undefined) throw new AgentError('SNAPSHOT_DAMAGED', `the copy of ${which}: ${problem}`);
    const unknown = `there is no copy of ${JSON.stringify(which.slice(0, 150))}`;
    throw new AgentError('SNAPSHOT_UNKNOWN', `${unknown}. List them: \`lifeboat snapshot list --offsite\``);
  }
  if (copy.signatureProblem === undefined) return copy.manifest;
  throw new AgentError('COPY_UNSIGNED', `the copy of ${which}: ${copy.signatureProblem}`);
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
 * Returns the ID of the newest copy that is damaged or not signed, if it is newer than this one. Its data may be newer,
 * too: the operator must know that `latest` is not the last copy that was stored.
 */
export function findNewerUnusable(
  { copies, damaged }: Pick<OffsiteCopies, 'copies' | 'damaged'>,
  latest: SnapshotManifest,
): string | undefined {
  const untrusted = copies.filter((copy) => !isTrusted(copy)).map(({ manifest }) => manifest.id);
  // IDs sort by time.
  return [...untrusted, ...damaged.map(({ id }) => id)]
    .filter((id) => isSnapshotId(id) && id > latest.id)
    .sort()
    .at(-1);
}
