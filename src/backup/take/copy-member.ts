import { AgentError } from '../../base/agent-error.ts';
import type { ErrorCode } from '../../base/error-codes.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { BackupContext, SnapshotRequest } from './backup-context.ts';
import { copySnapshot } from './copy-snapshot.ts';
import { saveSnapshot } from './save-snapshot.ts';

/** A member that sends nothing for this time is copied without its help. */
const MAX_STALL_MS = 15_000;

/** Errors of a member that hangs, dies, or cannot check a login because it has no quorum. */
const MEMBER_ERRORS = new Set<ErrorCode>([
  'ETCD_UNREACHABLE',
  'ETCD_TIMEOUT',
  'ETCD_AUTH_FAILED',
  'ETCD_REFUSED',
  'ETCD_LEARNER',
  'SNAPSHOT_STALLED',
  'SNAPSHOT_TRUNCATED',
]);

/**
 * Takes a snapshot of the local member in any condition. Saves a verified snapshot if the member
 * responds and has a leader. Otherwise copies its database file, and adds its log.
 *
 * @throws {AgentError} The errors of `saveSnapshot` that do not come from the member, and the errors
 *   of `copySnapshot`.
 */
export async function copyMember(
  context: BackupContext,
  request: SnapshotRequest,
): Promise<SnapshotManifest> {
  if (!(await context.isMemberRunning())) return await copySnapshot(context, request);
  const { settings, etcd, log } = context;
  const impatient = { ...settings, stallMs: Math.min(settings.stallMs, MAX_STALL_MS) };
  try {
    request.onProgress({ phase: 'connecting', bytes: 0 });
    const status = await etcd.status(request.signal);
    // Its log can contain acknowledged writes that are not in the database yet.
    if (status.leaderId === undefined) return await copySnapshot(context, request);
    return await saveSnapshot({ ...context, settings: impatient }, status, request);
  } catch (error) {
    if (!(error instanceof AgentError) || !MEMBER_ERRORS.has(error.code)) throw error;
    log.warn({ code: error.code, error: error.message }, 'copying the database without a snapshot stream');
    return await copySnapshot(context, request, error.code);
  }
}
