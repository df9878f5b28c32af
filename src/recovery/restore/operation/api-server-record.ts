import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import type { ApiServerRecord } from '../../../formats/recovery/messages.ts';
import { STEP } from './step-names.ts';

/** Returns what is known about the API server of this host after one more journal entry. Pure. */
export function foldApiServer(record: ApiServerRecord, entry: JournalEntry): ApiServerRecord {
  if (entry.type !== 'step') return record;
  const { step, outcome, at, reason = 'unknown' } = entry;
  if (step === STEP.hold) return { heldAtMs: Date.parse(at), ...record };
  if (step === STEP.awaitEndpoint) return foldEndpoint(record, outcome, reason);
  if (step !== STEP.awaitApiServer) return record;
  const { problem: _, ...rest } = record;
  switch (outcome) {
    case 'started':
      return rest;
    case 'done':
      return { ...rest, readyAtMs: Date.parse(at) };
    case 'failed':
      return { ...rest, problem: reason.slice(0, 8192) };
  }
}

function foldEndpoint(
  { endpointProblem: _, ...rest }: ApiServerRecord,
  outcome: string,
  reason: string,
): ApiServerRecord {
  return outcome === 'failed' ? { ...rest, endpointProblem: reason.slice(0, 8192) } : rest;
}
