import type { ChangePlace } from '../changes/keyspace-entries.ts';

/** A key at a revision, without its value. `readChange` reads the value. */
export interface LiveKey extends ChangePlace {
  readonly key: Buffer;
  readonly createRevision: number;
  /** The number of writes since the key was created. */
  readonly version: number;
  /** 0 without a lease. */
  readonly lease: bigint;
  readonly valueSizeBytes: number;
  /** The SHA-256 of the value as Latin-1 text. Empty without the option `hashValues`. */
  readonly valueHash: string;
}

/** The state of a key while the changes are read. */
export interface KeyState extends ChangePlace {
  /** The key as Latin-1 text. It needs less memory than a buffer, and has the same order. */
  readonly key: string;
  /** Whether the last change deleted the key. */
  readonly isDeleted: boolean;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly valueSizeBytes: number;
  readonly valueHash: string;
}

export function liveKeyOf({ key, isDeleted: _, ...rest }: KeyState): LiveKey {
  return { key: Buffer.from(key, 'latin1'), ...rest };
}
