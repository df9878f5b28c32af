import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { isReceived, type Lineage } from '../catalog/ranking/ranking.ts';
import { chooseMissingCopy, isWorthCopying, type HostSnapshots, type MissingCopy } from './choose-copy.ts';
import { fetchIncludedFiles } from './included-transfer.ts';

export interface PeerCopyOptions {
  readonly self: string;
  readonly peers: readonly string[];
  /** Number of other hosts that get a copy of the newest snapshot. 0: none. */
  readonly copies: number;
  readonly catalog: Catalog;
  readonly lineage: (manifest: SnapshotManifest) => Lineage;
  readonly call: CallAgent;
  readonly mesh: Pick<Mesh, 'download'>;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Runs a transfer, whose signal aborts when a restore begins. Does not run it while one is running,
   * because the restore needs the disk and the network.
   */
  readonly unlessRestoring: <T>(
    transfer: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ) => Promise<T | undefined>;
}

const INTERVAL_MS = 30 * 60_000;
/** Snapshots are often taken at the full and the half hour. They are then complete. */
const OFFSET_MS = 5 * 60_000;
/** Pauses before the first looks after the start, because peers can start later. */
const FIRST_PAUSES_MS = [10_000, 50_000, 240_000] as const;
const ASK_TIMEOUT_MS = 5000;
const MAX_SNAPSHOTS = 8;

/** Returns the newest verified snapshots of this host, for its peers. */
export async function newestSnapshots({
  catalog,
  lineage,
}: Pick<PeerCopyOptions, 'catalog' | 'lineage'>): Promise<SnapshotManifest[]> {
  const stored = await catalog.heldBack.without(() => catalog.list());
  return stored.filter((manifest) => isWorthCopying(manifest, lineage)).slice(0, MAX_SNAPSHOTS);
}

/** Asks all peers for their newest snapshots. Leaves out the peers that do not respond. */
export async function askForSnapshots(
  { peers, call }: Pick<PeerCopyOptions, 'peers' | 'call'>,
  signal: AbortSignal,
): Promise<HostSnapshots[]> {
  const answers = await Promise.all(
    peers.map(async (agent) => {
      const options = { timeoutMs: ASK_TIMEOUT_MS, signal };
      const answer = await call(agent, 'snapshot.newest', {}, options).catch(() => undefined);
      return answer === undefined ? [] : [{ agent, snapshots: answer.snapshots }];
    }),
  );
  return answers.flat();
}

/**
 * Fetches copies of the newest snapshot of the cluster for this host. All
 * hosts look at the same times, so that they choose the same snapshot.
 */
export function keepFetchingCopies(options: PeerCopyOptions): RepeatedJob {
  let looks = 0;
  return {
    what: 'copy a snapshot to this host',
    givesWay: true,
    firstWaitMs: FIRST_PAUSES_MS[0],
    get everyMs() {
      return FIRST_PAUSES_MS[looks] ?? INTERVAL_MS - ((options.clock.now() - OFFSET_MS) % INTERVAL_MS);
    },
    step: async (signal) => {
      looks += 1;
      await options.unlessRestoring((allowed) => look(options, allowed), signal);
    },
  };
}

async function look(options: PeerCopyOptions, signal: AbortSignal): Promise<void> {
  const others = await askForSnapshots(options, signal);
  try {
    await fetchMissingCopy(options, others, signal);
  } finally {
    if (!signal.aborted) await completeCopies(options, others, signal);
  }
}

/**
 * Fetches the included files that copies on this host lack: those of a new copy, and those that an earlier
 * look or an earlier release did not get. A copy is of use without them, so a failure only goes to the log.
 */
async function completeCopies(
  options: PeerCopyOptions,
  others: readonly HostSnapshots[],
  signal: AbortSignal,
): Promise<void> {
  const { catalog, log } = options;
  for (const { id } of (await catalog.list()).filter(isReceived)) {
    if ((await catalog.includedFiles(id).catch(() => undefined)) !== undefined) continue;
    for (const { agent: peer } of others.filter(({ snapshots }) =>
      snapshots.some((each) => each.id === id),
    )) {
      try {
        if (await fetchIncludedFiles(options, { id, peer }, signal)) break;
      } catch (error) {
        signal.throwIfAborted();
        const { code, message } = asAgentError(error);
        log.warn({ id, peer, code, problem: message }, 'cannot copy the included files of a snapshot');
      }
    }
  }
}

/**
 * Fetches the newest verified snapshot of the cluster, if it is the turn of this host, and verifies
 * it. Then removes older copies.
 *
 * @returns The ID of the new copy.
 * @throws {AgentError} `NO_SPACE`, `CANCELLED`, and the errors of the download and of
 *   `Catalog.adoptFile`. The next call continues an interrupted download.
 */
async function fetchMissingCopy(
  options: PeerCopyOptions,
  others: readonly HostSnapshots[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const { catalog, self, log } = options;
  const hosts = [{ agent: self, snapshots: await newestSnapshots(options) }, ...others];
  const missing = chooseMissingCopy(hosts, self, options);
  if (missing === undefined) return undefined;
  const { id, revision, sizeBytes } = missing.manifest;
  // The next snapshot of this host also needs space, and is worth more.
  await catalog.requireSpace(2 * sizeBytes);
  const from = await fetchFromHolders(options, missing, signal);
  const removed = await catalog.removeExpired();
  log.info({ id, revision, sizeBytes, from, removed }, 'stored a copy of the newest snapshot of the cluster');
  return id;
}

/** The running fetches, by the path of their partial file. */
const fetches = new Map<string, Promise<string>>();

/**
 * A plan can need a snapshot that the agent is just copying. It then takes the result of that fetch,
 * because both would write to one file. If that fetch fails, it tries its own.
 *
 * @returns The host that sent the file.
 */
export async function fetchFromHolders(
  options: Pick<PeerCopyOptions, 'catalog' | 'mesh'>,
  missing: MissingCopy,
  signal: AbortSignal,
): Promise<string> {
  const path = options.catalog.incomingPath(missing.manifest.id);
  while (fetches.has(path)) {
    const peer = await fetches.get(path)?.catch(() => undefined);
    signal.throwIfAborted();
    if (peer !== undefined) return peer;
  }
  const fetching = tryEachHolder(options, missing, signal).finally(() => {
    fetches.delete(path);
  });
  fetches.set(path, fetching);
  return await fetching;
}

async function tryEachHolder(
  { catalog, mesh }: Pick<PeerCopyOptions, 'catalog' | 'mesh'>,
  { manifest, holders }: MissingCopy,
  signal: AbortSignal,
): Promise<string> {
  const { id, sha256, sizeBytes } = manifest;
  const toPath = catalog.incomingPath(id);
  let last = new AgentError('SNAPSHOT_UNKNOWN', `no host has ${id} any more`);
  for (const peer of holders) {
    try {
      await mesh.download({ peer, fileId: id, toPath, expected: { sizeBytes, sha256 }, signal });
      await catalog.adoptFile({ manifest, from: peer }, toPath, signal);
      return peer;
    } catch (error) {
      last = asAgentError(error, 'TRANSFER_FAILED');
      if (signal.aborted || last.code === 'NO_SPACE') throw last;
    }
  }
  throw last;
}
