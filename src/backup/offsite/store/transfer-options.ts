import type { ThreadOptions } from '../../../base/threads/run-in-thread.ts';
import { isThrottled, type Throttle } from '../../../base/threads/throttle.ts';

export interface TransferProgress {
  readonly phase: string;
  readonly bytes?: number;
  readonly totalBytes?: number;
}

export interface TransferOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (progress: TransferProgress) => void;
  readonly throttle?: Throttle | undefined;
}

/** Reports that one phase of a transfer begins, and returns the options for its thread. */
export function threadOptions(
  { signal, onProgress, throttle }: TransferOptions,
  phase: string,
  totalBytes: number,
): ThreadOptions {
  onProgress({ phase, bytes: 0, totalBytes });
  return {
    signal,
    onBytes: (bytes) => {
      const shown = isThrottled(throttle) ? `${phase} (throttled: etcd has writes)` : phase;
      onProgress({ phase: shown, bytes, totalBytes });
    },
  };
}
