import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import {
  canChangeAuth,
  canRaiseRevision,
  hasRefusableRead,
  isConditional,
  withReadsChecked,
} from '../../etcd/wal/requests/replay-risks.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import type { CountedCheckpoint, ReplayRun, ReplayEntry } from './replay-types.ts';

// Decides where a replay must be compared with the live member. Pure.

export interface DueCheckpoint extends CountedCheckpoint {
  /**
   * Since the checkpoint before, each request that can raise the revision did so on the member, and
   * none was about auth. A replay can then only fall behind, and never make up for it. So one
   * comparison after several such spans is as exact as one after each.
   */
  readonly allWrote: boolean;
}

/** A run with at most one checkpoint, which is that of its last entry. */
export interface CheckedRun extends ReplayRun {
  readonly checkpoint?: DueCheckpoint | undefined;
}

/** Splits consecutive runs at their checkpoints. */
export class CheckpointSplitter {
  #last: CountedCheckpoint;
  #writes = 0;
  #changesAuth = false;

  constructor(start: CountedCheckpoint) {
    this.#last = start;
  }

  split(run: ReplayRun): CheckedRun[] {
    const checkpoints = new Map(run.note?.checkpoints.map((each) => [each.index, each]));
    const parts: CheckedRun[] = [];
    let entries: ReplayEntry[] = [];
    for (const entry of run.entries) {
      entries.push(entry);
      this.#writes += Number(canRaiseRevision(entry.request));
      this.#changesAuth ||= canChangeAuth(entry.request);
      const found = checkpoints.get(entry.index);
      if (found === undefined) continue;
      parts.push({ ...run, entries, revisionAtMost: found.revision, checkpoint: this.#pass(found) });
      entries = [];
    }
    return entries.length === 0 ? parts : [...parts, { ...run, entries }];
  }

  #pass(found: Checkpoint): DueCheckpoint {
    const allWrote = !this.#changesAuth && found.revision - this.#last.revision === this.#writes;
    const checkpoint = { ...found, count: this.#last.count + 1, allWrote };
    this.#changesAuth &&= found.authRevision === undefined;
    [this.#last, this.#writes] = [checkpoint, 0];
    return checkpoint;
  }
}

/**
 * A checkpoint only counts writes. If a replay accepts a refused transaction, a later comparison
 * can fail because of it, and the count is right again. Where that can happen, this lets etcd check
 * the reads. Elsewhere the checkpoint decides, because a member without the client drops them too.
 */
export function withoutHiddenWrites(run: CheckedRun): CheckedRun {
  const { entries, checkpoint } = run;
  if (checkpoint?.allWrote === true) return run;
  const end =
    checkpoint === undefined ? Infinity : entries.findLastIndex(({ request }) => isConditional(request));
  const checked = entries.map((entry, place) =>
    place < end && entry.request !== undefined && hasRefusableRead(entry.request)
      ? { ...entry, request: withReadsChecked(entry.request) }
      : entry,
  );
  return { ...run, entries: checked };
}

export type Revisions = Omit<Checkpoint, 'index'>;

/** Returns how a replay differs from a checkpoint, as a clause. */
export function differenceFrom(live: Revisions | undefined, replayed: Revisions): string | undefined {
  if (live === undefined) return undefined;
  if (live.revision !== replayed.revision)
    return `the replay is at revision ${replayed.revision}, but the member was at ${live.revision}`;
  if (live.authRevision === undefined || live.authRevision === replayed.authRevision) return undefined;
  return `the replay has auth revision ${replayed.authRevision ?? 0}, but the member had ${live.authRevision}`;
}

/** `equal` is the last checkpoint that the replay met. */
export function replayDiffers(index: number, clause: string, equal: Checkpoint): AgentError {
  return new AgentError('REPLAY_MISMATCH', `after entry ${index} of the log, ${clause}`, {
    details: { differsAt: index, equalRevision: equal.revision },
  });
}

/** Returns the facts of an error from `replayDiffers`, and `undefined` for any other error. */
export function differenceIn(
  error: unknown,
): { readonly index: number; readonly equalRevision: number } | undefined {
  const { differsAt: index, equalRevision } = asAgentError(error).details;
  return typeof index === 'number' && typeof equalRevision === 'number'
    ? { index, equalRevision }
    : undefined;
}
