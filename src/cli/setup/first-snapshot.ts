import { isVerified } from '../../backup/catalog/verify/grade.ts';
import { asAgentError, type AgentError } from '../../base/errors/agent-error.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Session } from '../session.ts';

/** The newest verified snapshot of this host, or why there is none. */
export type FirstSnapshot =
  | { readonly state: 'taken' | 'exists'; readonly manifest: SnapshotManifest }
  | { readonly state: 'etcd-stopped' | 'no-data' }
  | { readonly state: 'failed'; readonly error: AgentError };

/**
 * Takes and verifies a snapshot, unless this host already has a verified one.
 *
 * @param needsData - This host waits for a rejoin or a restore. Its etcd may run on an empty directory.
 * @throws {AgentError} `AGENT_UNREACHABLE`.
 */
export async function takeFirstSnapshot(
  session: Session,
  { needsData }: { readonly needsData: boolean },
  signal: AbortSignal,
): Promise<FirstSnapshot> {
  const { agent, etcd } = await session.call('status', {}, { signal });
  const { snapshots } = await session.call('snapshot.list', {}, { signal });
  // With the log, the agent takes a snapshot by itself, also of an etcd that has started without data.
  const own = snapshots.find(
    (manifest) => manifest.agent === agent && isVerified(manifest) && (!needsData || manifest.revision > 1),
  );
  if (own !== undefined) return { state: 'exists', manifest: own };
  if (etcd.process !== 'running') return { state: 'etcd-stopped' };
  if (needsData && (etcd.revision ?? 1) <= 1) return { state: 'no-data' };
  try {
    const { manifest } = await session.call('snapshot.save', { skipUnchanged: false }, { signal });
    return manifest === undefined ? { state: 'etcd-stopped' } : { state: 'taken', manifest };
  } catch (error) {
    signal.throwIfAborted();
    return { state: 'failed', error: asAgentError(error) };
  }
}
