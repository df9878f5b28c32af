import type { ThreadOptions } from '../base/threads/run-in-thread.ts';

export interface TransferProgress {
  readonly phase: string;
  readonly bytes?: number;
  readonly totalBytes?: number;
}

export interface TransferOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (progress: TransferProgress) => void;
}

/** Reports that one phase of a transfer begins, and returns the options for its thread. */
export function threadOptions(
  { signal, onProgress }: TransferOptions,
  phase: string,
  totalBytes: number,
): ThreadOptions {
  onProgress({ phase, bytes: 0, totalBytes });
  return {
    signal,
    onBytes: (bytes) => {
      onProgress({ phase, bytes, totalBytes });
    },
  };
}
