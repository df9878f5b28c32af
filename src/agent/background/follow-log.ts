import type { Archive } from '../../backup/archive/archive.ts';
import { chainName } from '../../backup/archive/piece-names.ts';
import { isBaseFrom } from '../../backup/catalog/ranking/base-index.ts';
import type { PointContext } from '../../backup/points/point-context.ts';
import { storeRestoredBase } from '../../backup/points/restored-base.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import { withoutEnded } from '../../formats/cluster/history.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { forkFinder } from '../../health/forks/find-forks.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { isLearnerWithoutSnapshots, voterOf, type LearnerParts } from '../parts/learner.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { saveBase } from '../parts/track-snapshot.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<
  AgentParts,
  'backup' | 'operations' | 'joins' | 'underWay' | 'activity' | 'tally' | 'etcd' | 'log'
> &
  LearnerParts &
  Omit<Parameters<typeof forkFinder>[0], 'archive'> & {
    readonly archive: Archive | undefined;
    readonly points: PointContext;
  };

/** How often to check for a base. A random delay is added, so hosts do not all save at once. */
const CHECK_EVERY_MS = 2000;
const FIRST_RETRY_MS = 15_000;
const MAX_RETRY_MS = 30 * 60_000;

/** Starts to follow the log, and takes a snapshot whenever its pieces need a base. */
export function followLog(parts: Parts, opened: ShutdownStack): Pick<AgentParts, 'settleLog'> {
  const { archive, operations, joins } = parts;
  if (archive === undefined) return { settleLog: () => Promise.resolve() };
  const whyPaused = (): string | undefined => {
    if (operations.active !== undefined) return 'a restore is running';
    return joins.isRunning ? 'a rejoin is running' : undefined;
  };
  archive.start(whyPaused, async (signal) => (await voterOf(parts, signal))?.position);
  opened.onClose('log archive', () => archive.close());
  const [attempts, attempt] = [new OneAtATime(), firstBaseKeeper(parts, archive)];
  const storeFirstBase = (signal: AbortSignal): Promise<void> => attempts.run(() => attempt(signal));
  opened.repeat(keepLocalBase(parts, archive, storeFirstBase));
  opened.repeat(renewDoubtedBase(parts, archive));
  const findForks = forkFinder(parts);
  opened.repeat({ what: 'compare the log with the peers', everyMs: CHECK_EVERY_MS / 2, step: findForks });
  return { settleLog: (signal) => findForks(signal).then(() => storeFirstBase(signal)) };
}

function keepLocalBase(
  parts: Parts,
  archive: Archive,
  storeFirstBase: (signal: AbortSignal) => Promise<void>,
): RepeatedJob {
  const { backup, clock } = parts;
  const { keeper } = archive;
  let retry = { chain: archive.state.chain?.clusterId, afterMs: 0, waitMs: FIRST_RETRY_MS };
  // Each attempt doubles the wait, even a good one: a disputed snapshot, for example, is no base.
  const countAttempt = (): void => {
    keeper.makeDue();
    retry = {
      ...retry,
      afterMs: clock.now() + retry.waitMs,
      waitMs: Math.min(MAX_RETRY_MS, 2 * retry.waitMs),
    };
  };
  const everyMs = CHECK_EVERY_MS * (1 + Math.random());
  const step = async (signal: AbortSignal): Promise<number | 'skipped'> => {
    await storeFirstBase(signal);
    const chain = archive.state.chain && chainName(archive.state.chain);
    if (!keeper.needsBase || chain !== retry.chain) retry = { chain, afterMs: 0, waitMs: FIRST_RETRY_MS };
    if (!keeper.needsBase) return everyMs;
    if (archive.state.problem !== undefined || backup.isRunning || clock.now() < retry.afterMs)
      return 'skipped';
    if (await isLearnerWithoutSnapshots(parts, signal)) return 'skipped';
    // A retry skips an unchanged revision, because a second snapshot of it would be no base either.
    await takeBase(parts, archive, retry.afterMs > 0, signal);
    countAttempt();
    return everyMs;
  };
  const what = 'take a snapshot as the base of the log';
  return { what, firstWaitMs: everyMs, everyMs, givesWay: true, step, onFailure: countAttempt };
}

async function takeBase(
  parts: Parts,
  archive: Archive,
  isRetry: boolean,
  signal: AbortSignal,
): Promise<void> {
  // A new snapshot counts as a base only when the pieces have reached its last entry.
  await archive.lookNow(signal);
  if (!(await archive.keeper.decide()).needsBase || parts.backup.isRunning) return;
  if ((await saveBase(parts, isRetry, signal)) !== undefined) await archive.lookNow(signal);
}

/** Returns a function that stores the restored snapshot as the first base, once for each restore. */
function firstBaseKeeper(
  { points, history, operations, clock, log }: Parts,
  archive: Archive,
): (signal: AbortSignal) => Promise<void> {
  let triedClusterId: string | undefined;
  let retryAtMs = Infinity;
  return async (closing) => {
    const { chain, isCurrent } = archive.state;
    if (isCurrent !== true || chain === undefined) return;
    const isRetry = chain.clusterId === triedClusterId;
    if (isRetry && clock.now() < retryAtMs) return;
    [triedClusterId, retryAtMs] = [chain.clusterId, Infinity];
    const restore = history.record.generations.find(({ clusterId }) => clusterId === chain.clusterId);
    if (restore === undefined) return;
    const pieces = await archive.source.list();
    await unlessRestoring(
      operations,
      (signal) => storeRestoredBase(points, { restore, chain, pieces }, signal),
      closing,
    ).catch((error: unknown) => {
      // An operator has cancelled the request that waited for it.
      if (closing.aborted) triedClusterId = undefined;
      retryAtMs = clock.now() + (isRetry ? MAX_RETRY_MS : FIRST_RETRY_MS);
      log.warn(
        { problem: messageOf(error) },
        'cannot store the restored snapshot as the first base of the log',
      );
    });
    archive.keeper.makeDue();
  };
}

async function canSave(parts: Parts, signal: AbortSignal): Promise<boolean> {
  return !(await isLearnerWithoutSnapshots(parts, signal)) && !parts.backup.isRunning;
}

const FIRST_DOUBT_WAIT_MS = 5000;

/**
 * Takes a snapshot after an entry at which a replay differs, or is likely to. The wait doubles
 * while such entries keep coming, so that a client cannot keep the agent taking snapshots.
 */
function renewDoubtedBase(parts: Parts, archive: Archive): RepeatedJob {
  const { clock, points } = parts;
  let last = { atMs: -Infinity, waitMs: 0 };
  const listPresent = async (): Promise<SnapshotManifest[]> =>
    withoutEnded(await points.catalog.list(), parts.histories.known?.ended ?? []);
  const step = async (signal: AbortSignal): Promise<void> => {
    const { chain, doubtedIndex: index = 0, renewedIndex = 0, isCurrent } = archive.state;
    if (isCurrent !== true || chain === undefined || index <= renewedIndex) return;
    if ((await listPresent()).some((each) => isBaseFrom(each, chain, index))) {
      archive.noteRenewed(chain, index);
      return;
    }
    const waitedMs = Math.abs(clock.now() - last.atMs);
    if (waitedMs < last.waitMs || !(await canSave(parts, signal))) return;
    const waitMs = waitedMs > 2 * last.waitMs ? FIRST_DOUBT_WAIT_MS : Math.min(MAX_RETRY_MS, 2 * last.waitMs);
    last = { atMs: clock.now(), waitMs };
    await saveBase(parts, false, signal);
  };
  return { what: 'take a new base of the log', everyMs: CHECK_EVERY_MS / 2, givesWay: true, step };
}
