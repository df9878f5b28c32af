import * as z from 'zod';
import { isoTime } from '../fields/identifiers.ts';
import type { SnapshotManifest, SnapshotVerification } from './snapshot-manifest.ts';

/** Whether the log leads from the previous snapshot to a tested one. */
export const logProof = z.object({
  /** `passed`, `failed`, or `skipped` if nothing was compared. Later releases can add values. */
  outcome: z.string().max(32),
  at: isoTime,
  /** What the proof found. Never contains a key or a value. */
  message: z.string().max(4096),
});
export type LogProof = z.infer<typeof logProof>;

/** Matches a proof in a verification's text: a manifest can get no new field. Never change it. */
const RECORD = /^proof of the log (passed|failed): (.*)$/s;

/** Returns a proof as a verification. A failed one does not lower the grade of the snapshot. */
export function proofRecord({ outcome, message }: LogProof): Omit<SnapshotVerification, 'at'> {
  return { grade: 'hashed', by: `proof of the log ${outcome}: ${message}` };
}

/** Returns the last proof that passed or failed on this host. Retention keeps the last tested snapshot. */
export function lastLogProof(manifests: readonly SnapshotManifest[]): LogProof | undefined {
  return manifests
    .flatMap(({ receivedFrom, verifications }) => (receivedFrom === undefined ? verifications : []))
    .flatMap(({ at, by = '' }) => {
      const [, outcome, message = ''] = RECORD.exec(by) ?? [];
      return outcome === undefined ? [] : [{ outcome, at, message }];
    })
    .sort((a, b) => Date.parse(a.at) - Date.parse(b.at))
    .at(-1);
}
