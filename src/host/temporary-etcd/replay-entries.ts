import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError, withFileSystemCode } from '../../base/agent-error.ts';
import { limitGarbage } from '../../base/limit-garbage.ts';
import { runInThread, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import { membershipKeeper } from '../../etcd/data-directory/member-builder.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import { compactionRequest } from '../../etcd/wal/encode-request.ts';
import { isKnownTo } from '../../etcd/wal/replay-risks.ts';
import { encodeRequests } from '../../etcd/wal/request-file.ts';
import { WAL_BYTES } from '../../etcd/wal/segments.ts';
import type { Checkpoint } from '../../formats/log-piece.ts';
import { newerVersion, parseRelease } from '../discovery/etcd-release.ts';
import { differenceFrom, replayDiffers } from './checkpoints.ts';
import type { REPLAY_JOBS, Driven } from './drive-etcd.ts';
import { findPrograms, type EtcdPrograms } from './find-programs.ts';
import { nextStop, Round, targetRevision, type Stop } from './replay-round.ts';
import type {
  ReplayContext,
  Replayed,
  ReplayOptions,
  ReplayTarget,
  CountedCheckpoint,
  ReplayRun,
} from './replay-types.ts';
import { RunReader } from './run-reader.ts';
import { runRound } from './run-round.ts';
import { openScratch } from './scratch.ts';

export interface Replay extends ReplayOptions {
  /** A copy of the base. It is replaced by the database with the entries. */
  readonly database: string;
  /** The database whose members and versions the result gets. etcd may be writing to it. */
  readonly membersFrom: string;
  /** A directory on the file system of `database`, see `scratchRoot`. */
  readonly scratchRoot: string;
  /** The version of the member, if it responds. */
  readonly etcdVersion: string | undefined;
  /** Called before each round with the space that it can take. */
  readonly requireSpace?: (bytes: number) => Promise<unknown>;
}

/**
 * The size of a round. etcd needs about five times as much memory. A large database gets larger
 * rounds, because each round starts etcd, which then takes longer.
 */
const ROUND_BYTES = { min: 32 << 20, max: 128 << 20, shareOfDatabase: 1 / 8 } as const;
/** The disk space for each byte of a round: for the new log, and for half-full database pages. */
const SPACE_PER_BYTE = 3;

/**
 * Returns the free space for a replay and for the restore after it. Each has two copies of the
 * database, and a new log.
 */
export function recoveryBytesOf(databaseBytes: number): number {
  return Math.ceil(2 * databaseBytes + WAL_BYTES + SPACE_PER_BYTE * roundBytesOf(databaseBytes));
}

function roundBytesOf(databaseBytes: number): number {
  const { min, max, shareOfDatabase } = ROUND_BYTES;
  return Math.min(max, Math.max(min, databaseBytes * shareOfDatabase));
}

/**
 * Applies entries to a database in a temporary etcd, because only etcd knows the effect of each request.
 * etcd keeps its whole log in memory, so it gets the entries in rounds.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if etcd cannot run; `POINT_UNAVAILABLE`;
 *   `REPLAY_MISMATCH`; the errors of `runs` and `BuildMember`. Then `database` is missing or incomplete.
 */
export async function replayEntries(
  context: ReplayContext,
  replay: Replay,
  signal: AbortSignal,
): Promise<Replayed> {
  const { database, target } = replay;
  const job = { job: 'read-base', params: { path: database }, isUrgent: true };
  const base = (await runInThread(context.threadProgram, job, { signal })) as Base;
  let state = stateOfBase(base, replay);
  await using runs = new RunReader(replay.runs, state.checked, target);
  await using scratch = await openScratch(replay.scratchRoot, WAL_BYTES);
  const maxBytes = replay.roundBytes ?? roundBytesOf(base.sizeBytes);
  let programs: EtcdPrograms | undefined;
  while (distanceTo(target, state) > 0 && (await runs.peek()) !== undefined) {
    const skipped = await skipEmptyRun({ replay, runs }, state);
    if (skipped !== undefined) {
      state = skipped;
      continue;
    }
    programs ??= await findPrograms(context.launch, replay.etcdVersion, signal);
    requireKnownStorage(base, programs.etcd.version);
    const afterRevision = state.revision;
    state = await applyRound(
      { context, replay, programs, runs, maxBytes, scratch: scratch.path },
      state,
      signal,
    );
    replay.onIndex?.(state.index);
    await replay.onRound?.({ database, afterRevision, revision: state.revision, index: state.index });
  }
  signal.throwIfAborted();
  requireTarget(target, state, runs);
  const logEnd = { index: state.index, term: state.term };
  await membershipKeeper(context.threadProgram)({ database, from: replay.membersFrom, logEnd }, signal);
  return state;
}

type Base = ReturnType<(typeof REPLAY_JOBS)['read-base']>;

function stateOfBase(
  { consistentIndex = 0, term = 0, revision }: Base,
  { afterIndex: index = consistentIndex }: Replay,
): Replayed {
  return { index, term, revision, checked: { index, revision, count: 0 } };
}

/**
 * Skips the next entries if they are from the end of a member's log and have no request, as after
 * an election. etcd would load the whole database for nothing.
 *
 * @returns The state after the entries, if they were skipped.
 */
async function skipEmptyRun(
  { replay, runs }: Pick<Replaying, 'replay' | 'runs'>,
  before: Replayed,
): Promise<Replayed | undefined> {
  if (replay.onRound !== undefined) return undefined;
  const run = await runs.peek();
  if (run?.mayBeUncommitted !== true) return undefined;
  const { entries, atMs = before.atMs } = run;
  const last = entries.at(-1);
  if (last === undefined || entries.some(({ request }) => request !== undefined)) return undefined;
  runs.take();
  const { revision, committedRevision = revision } = before;
  return { ...before, index: last.index, term: last.term, atMs, committedRevision };
}

interface Replaying {
  readonly context: ReplayContext;
  readonly replay: Replay;
  readonly programs: EtcdPrograms;
  readonly runs: RunReader;
  readonly maxBytes: number;
  readonly scratch: string;
}

async function applyRound(replaying: Replaying, before: Replayed, signal: AbortSignal): Promise<Replayed> {
  const { context, replay, programs, runs, scratch } = replaying;
  const { database, target } = replay;
  const mayBeUncommitted = (await runs.peek())?.mayBeUncommitted === true;
  const requestFile = join(scratch, 'requests');
  const round = await collect(
    replaying,
    { requestFile, mayBeUncommitted, revision: before.revision },
    signal,
  );
  const wanted = targetRevision(target);
  if (runs.failure !== undefined && wanted === undefined) throw runs.failure.error;
  await replay.requireSpace?.(WAL_BYTES + SPACE_PER_BYTE * round.sizeBytes);
  const { stops, jumps } = round;
  const course = { jumps, checkpoints: stops.map(({ checkpoint }) => checkpoint) };
  const driven = await runRound(
    context,
    {
      programs,
      scratch,
      database,
      requestFile,
      revision: wanted,
      positions: stops.map(({ position }) => position),
      ...course,
      firstStop: nextStop(course, -1, distanceTo(target, before)),
      // etcd finishes its compaction, or its next start would load all that is left. The round at
      // the end of the log skips this, because a cluster waits for its restore.
      finishesCompaction: round.isFull || target !== 'end',
    },
    signal,
  );
  const { index, term, atMs = before.atMs, ...stop } = requireEqual(stops, driven, before.checked);
  const logged = newerVersion(before.etcdVersion, stop.etcdVersion);
  const { version } = programs.etcd;
  const etcdVersion = newerVersion(version, logged) === version ? logged : version;
  const { committedRevision = mayBeUncommitted ? before.revision : undefined } = before;
  return {
    index,
    term,
    revision: driven.revision,
    atMs,
    committedRevision,
    checked: stop.checked,
    etcdVersion,
  };
}

interface RoundToCollect {
  readonly requestFile: string;
  /**
   * Whether the entries may be uncommitted. A round never mixes both kinds, so that the last
   * committed revision is known.
   */
  readonly mayBeUncommitted: boolean;
  /** The revision of the database before the round. */
  readonly revision: number;
}

/** Writes the requests of the next round to a file. */
async function collect(
  { replay: { target, onRound }, runs, maxBytes, programs }: Replaying,
  { requestFile, mayBeUncommitted, revision }: RoundToCollect,
  signal: AbortSignal,
): Promise<Round> {
  const round = new Round({ target, maxBytes, skipsCompactions: onRound !== undefined });
  try {
    await using file = await open(requestFile, 'ax', 0o600);
    if (onRound !== undefined)
      await file.appendFile(encodeRequests(round.addOwn(compactionRequest(revision))));
    while (!round.isFull) {
      signal.throwIfAborted();
      const run = await runs.peek();
      if (run === undefined || (run.mayBeUncommitted === true) !== mayBeUncommitted) break;
      runs.take();
      requireKnownRequests(run, programs.etcd.version);
      await file.appendFile(encodeRequests(round.add(run)));
      limitGarbage();
    }
    await file.appendFile(encodeRequests(round.addStop()));
    return round;
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

/** Returns how many revisions or entries are missing. Negative after the target. */
function distanceTo(target: ReplayTarget, { index, revision }: Replayed): number {
  if (target === 'end') return Infinity;
  return 'index' in target ? target.index - index : target.revision - revision;
}

/** Returns the stop that etcd reached, with the last checkpoint that it met. */
function requireEqual(
  stops: readonly Stop[],
  driven: Driven,
  before: CountedCheckpoint,
): Stop & Pick<Replayed, 'checked'> {
  const stop = stops[driven.stop];
  if (stop === undefined) throw new Error('a round has no stop');
  const equal = stops.slice(0, driven.stop).findLast(({ checkpoint }) => checkpoint)?.checkpoint ?? before;
  const { index, checkpoint, revisionAtMost = Infinity } = stop;
  const tooHigh = `the replay is at revision ${driven.revision}, but the cluster was at ${revisionAtMost} or below`;
  const found =
    differenceFrom(checkpoint, driven) ?? (driven.revision > revisionAtMost ? tooHigh : undefined);
  if (found !== undefined) throw replayDiffers(index, found, equal);
  return { ...stop, checked: checkpoint ?? equal };
}

function requireKnownRequests({ entries, note }: ReplayRun, version: string): void {
  const logged = note?.etcdVersion ?? version;
  const [replaying, member] = [version, logged].map(parseRelease);
  if (replaying === undefined || member === undefined) return;
  const unknown = entries.find(
    ({ request }) => request !== undefined && !isKnownTo(request, replaying, member),
  );
  if (unknown === undefined) return;
  throw needsNewerEtcd(
    `etcd ${logged} logged entry ${unknown.index}, and etcd ${version} on this host can ignore parts of it`,
  );
}

function requireKnownStorage({ storageVersion }: Base, version: string): void {
  if (
    storageVersion === undefined ||
    parseRelease(version) === undefined ||
    newerVersion(version, storageVersion) === version
  )
    return;
  throw needsNewerEtcd(
    `the snapshot has the format of etcd ${storageVersion}, and this host has etcd ${version}`,
  );
}

function needsNewerEtcd(found: string): AgentError {
  return new AgentError('POINT_UNAVAILABLE', `${found}. Use a host with the newer etcd`, {
    details: { needsNewerEtcd: true },
  });
}

function requireTarget(target: ReplayTarget, state: Replayed, { failure }: RunReader): void {
  const distance = distanceTo(target, state);
  if (distance > 0 && failure !== undefined) throw failure.error;
  if (distance === 0 || target === 'end') return;
  const wanted = 'index' in target ? `entry ${target.index}` : `revision ${target.revision}`;
  const found = distance > 0 ? 'the log ends' : 'the snapshot is already';
  throw new AgentError(
    'POINT_UNAVAILABLE',
    `cannot reach ${wanted}: ${found} at entry ${state.index}, revision ${state.revision}`,
  );
}

/** Reads the state of a member's database, as a replay reads that of its own. */
export async function readCheckpoint(
  program: ThreadProgram,
  dataDir: string,
  signal: AbortSignal,
): Promise<Checkpoint> {
  const job = { job: 'read-checkpoint', params: { path: databaseOf(dataDir) }, isUrgent: true };
  return (await runInThread(program, job, { signal })) as Checkpoint;
}
