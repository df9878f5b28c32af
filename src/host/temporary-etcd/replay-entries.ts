import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError, withFileSystemCode } from '../../base/errors/agent-error.ts';
import { limitGarbage } from '../../base/tasks/limit-garbage.ts';
import { runInThread, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import { membershipKeeper } from '../../etcd/data-directory/member-builder.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import { RequestWriter, type Requests } from '../../etcd/wal/read/request-file.ts';
import { WAL_BYTES } from '../../etcd/wal/records/segments.ts';
import { compactionRequest } from '../../etcd/wal/requests/encode-request.ts';
import { isKnownTo } from '../../etcd/wal/requests/replay-risks.ts';
import type { Checkpoint } from '../../formats/log/log-piece.ts';
import { newerVersion, parseRelease } from '../discovery/programs/etcd-release.ts';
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
import { ReplayingEtcd } from './replaying-etcd.ts';
import { RunReader } from './run-reader.ts';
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

/** etcd has a round in its memory until it has applied it, and needs several times its size. */
const ROUND_BYTES = 16 << 20;
/** With `onRound`, each round starts etcd. That takes longer for a large database. */
const STARTED_ROUND_BYTES = { min: 32 << 20, max: 128 << 20, shareOfDatabase: 1 / 8 } as const;
/** The disk space for each byte of a round: for the new log, and for half-full database pages. */
const SPACE_PER_BYTE = 3;

/**
 * Returns the free space for a replay and for the restore after it. Each has two copies of the
 * database, and a new log.
 */
export function recoveryBytesOf(databaseBytes: number): number {
  return Math.ceil(2 * databaseBytes + WAL_BYTES + SPACE_PER_BYTE * startedRoundBytesOf(databaseBytes));
}

function startedRoundBytesOf(databaseBytes: number): number {
  const { min, max, shareOfDatabase } = STARTED_ROUND_BYTES;
  return Math.min(max, Math.max(min, databaseBytes * shareOfDatabase));
}

/**
 * Applies entries to a database in a temporary etcd, because only etcd knows the effect of each request.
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
  let next = await nextRun(runs, target, state);
  for (; next !== undefined && isSkipped(replay, next); next = await nextRun(runs, target, state)) {
    state = afterEmptyRun(state, next);
    runs.take();
  }
  if (next !== undefined) {
    await using scratch = await openScratch(replay.scratchRoot, WAL_BYTES);
    const programs = await findPrograms(context.launch, replay.etcdVersion, signal);
    requireKnownStorage(base, programs.etcd.version);
    const maxBytes = replay.onRound === undefined ? ROUND_BYTES : startedRoundBytesOf(base.sizeBytes);
    const replaying = {
      replay,
      programs,
      runs,
      maxBytes: replay.roundBytes ?? maxBytes,
      scratch: scratch.path,
    };
    state = await applyRounds(context, replaying, state, signal);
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

async function nextRun(
  runs: RunReader,
  target: ReplayTarget,
  state: Replayed,
): Promise<ReplayRun | undefined> {
  return distanceTo(target, state) > 0 ? await runs.peek() : undefined;
}

/**
 * Whether the entries are from the end of a member's log and have no request, as after an election.
 * etcd would load the whole database for nothing.
 */
function isSkipped({ onRound }: Replay, { mayBeUncommitted, entries }: ReplayRun): boolean {
  return (
    onRound === undefined &&
    mayBeUncommitted === true &&
    entries.every(({ request }) => request === undefined)
  );
}

function afterEmptyRun(before: Replayed, { entries, atMs = before.atMs }: ReplayRun): Replayed {
  const { index, term } = entries.at(-1) ?? before;
  return { ...before, index, term, atMs, committedRevision: before.committedRevision ?? before.revision };
}

interface Replaying {
  readonly replay: Replay;
  readonly programs: EtcdPrograms;
  readonly runs: RunReader;
  readonly maxBytes: number;
  readonly scratch: string;
}

/** Collects the next round while etcd applies the present one. */
async function applyRounds(
  context: ReplayContext,
  replaying: Replaying,
  first: Replayed,
  signal: AbortSignal,
): Promise<Replayed> {
  const { database, target, onRound, onState } = replaying.replay;
  await using etcd = new ReplayingEtcd(context, { ...replaying, database });
  const ended = new AbortController();
  const collecting = AbortSignal.any([signal, ended.signal]);
  let [state, ahead]: [Replayed, Promise<Collected | undefined> | undefined] = [first, undefined];
  try {
    while (distanceTo(target, state) > 0) {
      const afterRevision = state.revision;
      const collected: Collected | undefined = await (ahead ?? collect(replaying, afterRevision, collecting));
      if (collected === undefined) break;
      const goesOn: boolean = onRound === undefined && !collected.round.mayReachTarget;
      ahead = goesOn ? collect(replaying, afterRevision, collecting) : undefined;
      // Its failure counts only if its round is needed.
      ahead?.catch(() => undefined);
      state = await applyRound({ ...replaying, etcd }, collected, state, signal);
      onState?.(state);
      if (onRound === undefined) continue;
      await etcd.stop({ finishesCompaction: true }, signal);
      await onRound({ database, afterRevision, revision: state.revision, index: state.index });
    }
  } finally {
    ended.abort();
    await ahead?.catch(() => undefined);
  }
  // A cluster waits for the end of the log, and its members can finish the compaction.
  await etcd.stop({ finishesCompaction: target !== 'end' }, signal);
  return state;
}

async function applyRound(
  { replay: { target, requireSpace }, programs, etcd }: Replaying & { readonly etcd: ReplayingEtcd },
  { round, requestFile, mayBeUncommitted }: Collected,
  before: Replayed,
  signal: AbortSignal,
): Promise<Replayed> {
  await requireSpace?.(WAL_BYTES + SPACE_PER_BYTE * round.sizeBytes);
  const { stops, jumps } = round;
  const course = { jumps, checkpoints: stops.map(({ checkpoint }) => checkpoint) };
  const driven = await etcd.apply(
    {
      ...course,
      requestFile,
      revision: targetRevision(target),
      positions: stops.map(({ position }) => position),
      firstStop: nextStop(course, -1, distanceTo(target, before)),
    },
    signal,
  );
  await rm(requestFile);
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

interface Collected {
  readonly round: Round;
  readonly requestFile: string;
  /** A round never mixes both kinds of entries, so that the last committed revision is known. */
  readonly mayBeUncommitted: boolean;
}

/**
 * Writes the requests of the next round to a file. Returns `undefined` after the last entry.
 *
 * @param revision - The revision of the database. With `onRound`, the round compacts it.
 */
async function collect(
  replaying: Replaying,
  revision: number,
  signal: AbortSignal,
): Promise<Collected | undefined> {
  const { replay, runs, maxBytes, scratch } = replaying;
  const { target, onRound } = replay;
  const first = await runs.peek();
  if (first === undefined) return undefined;
  const collected = {
    round: new Round({ target, maxBytes, skipsCompactions: onRound !== undefined }),
    requestFile: join(scratch, `requests-${first.entries[0]?.index ?? 0}`),
    mayBeUncommitted: first.mayBeUncommitted === true,
  };
  try {
    await using file = await open(collected.requestFile, 'ax', 0o600);
    const writer = new RequestWriter(file);
    if (onRound !== undefined) await writer.append(collected.round.addOwn(compactionRequest(revision)));
    for await (const requests of fillRound(replaying, collected, signal)) await writer.append(requests);
  } catch (error) {
    throw withFileSystemCode(error);
  }
  if (runs.failure !== undefined && targetRevision(target) === undefined) throw runs.failure.error;
  return collected;
}

async function* fillRound(
  { runs, programs }: Replaying,
  { round, mayBeUncommitted }: Collected,
  signal: AbortSignal,
): AsyncGenerator<Requests> {
  while (!round.isFull) {
    signal.throwIfAborted();
    const run = await runs.peek();
    if (run === undefined || (run.mayBeUncommitted === true) !== mayBeUncommitted) break;
    runs.take();
    requireKnownRequests(run, programs.etcd.version);
    yield round.add(run);
    limitGarbage();
  }
  yield round.addStop();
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
