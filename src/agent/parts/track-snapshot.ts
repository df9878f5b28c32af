import type { SkippedResult, TakenResult } from '../../backup/take/take-snapshot.ts';
import { asAgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { Progress } from '../../formats/methods/control.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { AgentParts } from './agent-parts.ts';
import { unlessRestoring } from './unless-restoring.ts';

/** The errors that mean that a file is not an intact database. */
export const FAILED_VERIFICATIONS: readonly ErrorCode[] = [
  'SNAPSHOT_TRUNCATED',
  'SNAPSHOT_HASH_MISMATCH',
  'SNAPSHOT_NOT_A_DATABASE',
  'SNAPSHOT_DAMAGED',
];

/** Failures that say nothing about the snapshots of this host. */
const NOT_TRIED: readonly ErrorCode[] = ['CANCELLED', 'SNAPSHOT_RUNNING'];

type Taken = TakenResult | SkippedResult | readonly TakenResult[];

/** Runs a snapshot. `lifeboat status` also shows its progress and its outcome. */
export async function trackSnapshot<T extends Taken>(
  { underWay, activity, tally, log }: Pick<AgentParts, 'underWay' | 'activity' | 'tally' | 'log'>,
  onProgress: ((progress: Progress) => void) | undefined,
  take: (report: (progress: Progress) => void) => Promise<T>,
): Promise<T> {
  try {
    const taken = await take((progress) => {
      underWay.snapshot = progress;
      onProgress?.(progress);
    });
    for (const each of [taken].flat()) if ('manifest' in each) await activity.add('snapshots');
    return taken;
  } catch (error) {
    const { code, message } = asAgentError(error);
    if (!NOT_TRIED.includes(code)) await activity.add('failed');
    if (FAILED_VERIFICATIONS.includes(code)) {
      tally.failedVerifications += 1;
      log.error({ code, problem: message }, 'a new snapshot failed its verification and was not stored');
    }
    throw error;
  } finally {
    delete underWay.snapshot;
  }
}

/** Takes a snapshot as a base of the log. A restore or another snapshot cancels it. */
export async function saveBase(
  parts: Parameters<typeof trackSnapshot>[0] & Pick<AgentParts, 'backup' | 'operations'>,
  skipUnchanged: boolean,
  closing: AbortSignal,
): Promise<SnapshotManifest | undefined> {
  const { backup, operations, log } = parts;
  const request = { trigger: 'schedule', skipUnchanged, givesWay: true } as const;
  const save = (signal: AbortSignal): Promise<TakenResult | SkippedResult> =>
    trackSnapshot(parts, undefined, (report) => backup.save(request, signal, report));
  const taken = await unlessRestoring(operations, save, closing);
  if (taken === undefined || 'skipped' in taken) return undefined;
  const { manifest, postSnapshot } = taken;
  log.info({ id: manifest.id, revision: manifest.revision }, 'snapshot saved as the base of the log');
  if (postSnapshot?.ok === false) log.warn({ err: postSnapshot.error }, 'postSnapshot failed');
  return manifest;
}
