import type { ThreadOptions } from '../../base/threads/run-in-thread.ts';
import type { BackupContext, OnBackupProgress } from './backup-context.ts';
import { whileProgressing } from './progress-watch.ts';

interface Verifying {
  readonly totalBytes: number;
  readonly signal: AbortSignal;
  readonly onProgress: OnBackupProgress;
}

/**
 * Verifies a new snapshot and reports progress.
 *
 * @throws {AgentError} `SNAPSHOT_STALLED`, `CANCELLED`, and the errors of `verify`.
 */
export async function verifyTaken<T>(
  { settings, clock }: Pick<BackupContext, 'settings' | 'clock'>,
  { totalBytes, signal, onProgress }: Verifying,
  verify: (options: ThreadOptions) => Promise<T>,
): Promise<T> {
  onProgress({ phase: 'verifying', bytes: 0, totalBytes });
  const watch = { stallMs: settings.stallMs, clock, signal, what: 'the verification read no data' };
  return await whileProgressing(watch, (watched, reportAlive) =>
    verify({
      signal: watched,
      onBytes: (bytes) => {
        reportAlive();
        onProgress({ phase: 'verifying', bytes, totalBytes });
      },
    }),
  );
}
