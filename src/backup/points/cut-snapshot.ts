import { AgentError } from '../../base/agent-error.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { ENDED_LEASE_SECONDS } from '../../etcd/data-directory/cut-database.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { requireSound, type SoundKeyspace } from '../catalog/check-structure.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import { copyBase } from './replay-log.ts';

interface SnapshotToCut {
  /** The snapshot to cut back. It is verified, and in the catalog of this host. */
  readonly base: SnapshotManifest;
  readonly revision: number;
  /** The path for the cut database, without a trailer. The caller removes it after an error. */
  readonly to: string;
  readonly onProgress: OnPointProgress;
}

interface CutSnapshot {
  /** The key count and hash of the base at the revision. The cut must have the same. */
  readonly expected: Pick<SoundKeyspace, 'keyCount' | 'hashKv'>;
  /** Tells the operator how the cut differs from the real cluster at that revision. */
  readonly note: string;
}

/**
 * Writes the keys of a snapshot as they were at an earlier revision. Needs neither the log nor etcd.
 *
 * @throws {AgentError} `POINT_UNAVAILABLE` with the revisions that work; `NO_SPACE`; the errors of `copyBase`.
 */
export async function cutSnapshot(
  context: PointContext,
  { base, revision, to, onProgress }: SnapshotToCut,
  signal: AbortSignal,
): Promise<CutSnapshot> {
  const { catalog, verifier, threadProgram } = context;
  const { compactRevision } = await verifier.readFacts(catalog.pathOf(base.id), signal);
  const oldest = Math.max(1, compactRevision);
  if (revision < oldest || revision > base.revision) {
    const why = revision < oldest ? 'has been compacted' : 'is later';
    throw new AgentError(
      'POINT_UNAVAILABLE',
      `revision ${revision} ${why}: snapshot ${base.id} has the revisions ${oldest} to ${base.revision}`,
    );
  }
  await catalog.requireSpace(base.sizeBytes);
  await copyBase(context, { base, to, onProgress }, signal);
  const onBytes = (bytes: number): void => {
    onProgress({ phase: `going back to revision ${revision}`, bytes, totalBytes: base.sizeBytes });
  };
  const expected = requireSound(base.id, await verifier.verifyKeyspace(to, { revision, signal, onBytes }));
  const job = { job: 'cut-database', params: { path: to, revision } };
  const endedLeases = (await runInThread(threadProgram, job, { signal })) as number;
  const ended = ` ${endedLeases} lease(s) had ended by then: they are back with ${ENDED_LEASE_SECONDS} s to live, so that their keys expire.`;
  const note = `The keys are those of revision ${revision}. Users, roles, leases and alarms are those of revision ${base.revision}.`;
  return { expected, note: endedLeases === 0 ? note : note + ended };
}
