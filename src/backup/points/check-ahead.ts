import { stat } from 'node:fs/promises';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { copyFileDurably } from '../../base/files/copy-file.ts';
import { canRaiseRevision } from '../../etcd/wal/requests/replay-risks.ts';
import {
  CheckpointSplitter,
  differenceFrom,
  differenceIn,
  replayDiffers,
  type DueCheckpoint,
} from '../../host/temporary-etcd/checkpoints.ts';
import { replayEntries } from '../../host/temporary-etcd/replay-entries.ts';
import type { ReplayRun, Replayed, ReplayOptions } from '../../host/temporary-etcd/replay-types.ts';
import { scratchRoot } from '../../host/temporary-etcd/scratch.ts';
import type { PointContext } from './point-context.ts';
import type { ReplayedDatabase } from './replay-log.ts';

/** Reads the log again, from the entry after this one to its end. */
export type RunsAfter = (afterIndex: number) => AsyncIterable<ReplayRun>;

/** With these errors, nothing is known about the last entries. They then count as unchecked. */
const CANNOT_CHECK: readonly ErrorCode[] = ['LOG_GAP', 'NO_SPACE', 'POINT_UNAVAILABLE'];

/**
 * Checks the entries of a replay after its last checkpoint, by the next one.
 *
 * @returns Whether there is such a checkpoint, and the replay leads to it.
 * @throws {AgentError} `REPLAY_MISMATCH`, and the errors of `replayEntries`.
 */
export async function checkAhead(
  context: PointContext,
  replayed: ReplayedDatabase,
  runsAfter: RunsAfter,
  signal: AbortSignal,
): Promise<boolean> {
  const { checked, index, revision } = replayed;
  try {
    const next = await findNextCheckpoint(replayed, runsAfter);
    if (next === undefined) return false;
    const { checkpoint, writesInReplay } = next;
    if (!checkpoint.allWrote)
      return await replayOn(
        context,
        { replayed, runs: runsAfter(index), target: { index: checkpoint.index } },
        signal,
      );
    const found = differenceFrom({ revision: checked.revision + writesInReplay }, { revision });
    if (found !== undefined) throw replayDiffers(index, found, checked);
    return true;
  } catch (thrown) {
    const { code, message, details } = asAgentError(thrown);
    if (CANNOT_CHECK.includes(code)) return false;
    if (differenceIn(thrown) === undefined) throw thrown;
    throw new AgentError(code, message, { details: { ...details, equalRevision: checked.revision } });
  }
}

async function findNextCheckpoint(
  { checked, index }: Replayed,
  runsAfter: RunsAfter,
): Promise<{ readonly checkpoint: DueCheckpoint; readonly writesInReplay: number } | undefined> {
  const splitter = new CheckpointSplitter(checked);
  let writesInReplay = 0;
  for await (const run of runsAfter(checked.index)) {
    if (run.note === undefined) return undefined;
    writesInReplay += run.entries.filter(
      (entry) => entry.index <= index && canRaiseRevision(entry.request),
    ).length;
    // The pieces of another host can have checkpoints that the replay has passed.
    const checkpoints = run.note.checkpoints.filter((each) => each.index > index);
    const checkpoint = splitter.split({ ...run, note: { checkpoints } })[0]?.checkpoint;
    if (checkpoint !== undefined) return { checkpoint, writesInReplay };
  }
  return undefined;
}

/** Continues a replay on a copy of its database. Returns whether it met a checkpoint. */
async function replayOn(
  context: PointContext,
  { replayed, ...options }: Pick<ReplayOptions, 'runs' | 'target'> & { readonly replayed: ReplayedDatabase },
  signal: AbortSignal,
): Promise<boolean> {
  const { catalog } = context;
  const database = `${replayed.database}.ahead`;
  await catalog.requireSpace((await stat(replayed.database)).size);
  await copyFileDurably(replayed.database, database, { signal });
  const replay = {
    ...options,
    database,
    membersFrom: replayed.database,
    scratchRoot: scratchRoot(catalog.directory),
    etcdVersion: await context.runningVersion(signal),
    requireSpace: (bytes: number) => catalog.requireSpace(bytes),
  };
  return (await replayEntries(context, replay, signal)).checked.count > 0;
}
