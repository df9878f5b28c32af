import { findNewestOfAll } from '../../backup/offsite/choose-copy.ts';
import { fetchCopy } from '../../backup/offsite/fetch-copy.ts';
import { isUsable, listCopies, listLiveCopies } from '../../backup/offsite/list-copies.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import { openStoredLog, type StoredLog } from '../../backup/offsite/stored-log.ts';
import { fetchFromHolders } from '../../backup/peers/fetch-copies.ts';
import { fetchIncludedFiles } from '../../backup/peers/included-transfer.ts';
import type { LogSource, Piece } from '../../backup/pieces/log-source.ts';
import {
  chooseNewest,
  chooseRevision,
  chooseTime,
  type PointSources,
} from '../../backup/points/choose-point.ts';
import { windowFor, type StoredWindow } from '../../backup/offsite/stored-window.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { orTimeout } from '../../base/time-limit.ts';
import type { WantedPoint } from '../../formats/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { snapshotRelation } from '../../health/history/ancestry.ts';
import type { HostsBeforePlan } from '../restore/plan-operation.ts';
import { gatherLog, type SilentSource } from './gather-log.ts';
import type { SourceTask } from './source-task.ts';

/** A store that does not respond must not hold up a restore. */
const STORE_TIMEOUT_MS = { now: 10_000, time: 30_000, revision: 30_000 };
const LOOK_TIMEOUT_MS = 5000;

/** The snapshots and pieces from which a point can be made. */
export interface PointSurvey extends PointSources<Piece>, AsyncDisposable {
  readonly hosts: HostsBeforePlan;
  /** The copy with the newest data, if the store was asked. */
  readonly newestCopy: SnapshotManifest | undefined;
  readonly silent: readonly SilentSource[];
  /** Returns the objects in the store that were refused so far. */
  readonly storeProblems: () => readonly string[];
  /** The errors of a wrong key. */
  readonly refusals: readonly AgentError[];
}

export async function surveyPoints(
  task: SourceTask,
  hosts: HostsBeforePlan,
  { withStore, wanted }: { readonly withStore: boolean; readonly wanted: WantedPoint },
): Promise<PointSurvey> {
  const { identities, without, signal } = task;
  task.onProgress({ phase: 'listing the log' });
  await task.archive?.lookNow(orTimeout(signal, LOOK_TIMEOUT_MS)).catch(() => undefined);
  const refusals: AgentError[] = [];
  const context = withStore ? task.store : undefined;
  // An operator who brings a key asks for the store, and waits for it.
  const limited = (): AbortSignal =>
    identities.length > 0 ? signal : orTimeout(signal, STORE_TIMEOUT_MS[wanted.by]);
  const stored: Stored =
    context === undefined ? { copies: [] } : await listStored(context, wanted, limited());
  signal.throwIfAborted();
  const storedLog =
    stored.silent === undefined ? context && openStoredLog({ context, identities }) : undefined;
  const { clusterId, generations } = hosts.assessment;
  const copies = stored.copies.filter(({ id }) => !hosts.knownIds.has(id));
  const surveyIn = async (window: StoredWindow): Promise<PointSurvey> => {
    const store = storedLog && sourceOf(storedLog, refusals, () => storedLog.list(window, limited()));
    const { chains, silent } = await gatherLog(task, { store, without }, signal);
    const inStore = chains.flatMap(({ pieces }) => pieces).filter(({ source }) => source === store);
    return {
      ...{ hosts, generations, refusals, chains, newestCopy: stored.newest?.(inStore) },
      snapshots: [...hosts.sound.map(({ manifest }) => manifest), ...copies],
      lineage: (position) => snapshotRelation(position, clusterId, generations),
      silent: [...silent, ...(stored.silent ?? [])],
      storeProblems: () => storedLog?.problems ?? [],
      [Symbol.asyncDispose]: async () => await storedLog?.close(),
    };
  };
  const window = windowFor(wanted, stored.copies);
  const survey = await surveyIn(window);
  const isSilent = survey.silent.some(({ name }) => name === storedLog?.name);
  return window.sinceMs === undefined || isSilent || leadsTo(survey, wanted) ? survey : await surveyIn({});
}

/** The index in a snapshot of etcd 3.4 can be that of a much earlier write, and a refusal names the ends of the whole log. */
function leadsTo(survey: PointSurvey, wanted: WantedPoint): boolean {
  if (wanted.by === 'now') return chooseNewest(survey, survey.newestCopy?.clusterId)?.route !== undefined;
  try {
    return (
      'route' in
      (wanted.by === 'time' ? chooseTime(survey, wanted.atMs) : chooseRevision(survey, wanted.revision))
    );
  } catch {
    return false;
  }
}

/** Returns the hosts that have a snapshot. None if only the store has it. */
export function holdersOf({ hosts }: PointSurvey, { id }: SnapshotManifest): readonly string[] {
  return hosts.sound.find(({ manifest }) => manifest.id === id)?.holders ?? [];
}

/** Returns what the hosts have by themselves. */
export function withoutStore(survey: PointSurvey): PointSurvey {
  const agents = survey.hosts.assessment.hosts.map(({ agent }) => agent);
  const chains = survey.chains.map((chain) => ({
    ...chain,
    pieces: chain.pieces.filter(({ source }) => agents.includes(source.name)),
  }));
  return {
    ...survey,
    chains,
    snapshots: survey.hosts.sound.map(({ manifest }) => manifest),
    newestCopy: undefined,
  };
}

/** Returns the snapshot in the catalog of this host. Without holders, it comes from the store. */
export async function bringHere(
  { planner, catalog, mesh, store, identities, onProgress, signal }: SourceTask,
  manifest: SnapshotManifest,
  holders: readonly string[],
): Promise<SnapshotManifest> {
  const { id, sha256, sizeBytes } = manifest;
  const here = (await catalog.list()).find((each) => each.id === id && each.sha256 === sha256);
  if (here !== undefined && here.grade !== 'failed') return here;
  const peers = holders.filter((holder) => holder !== planner.coordinator);
  if (peers.length === 0 && store !== undefined)
    return (await fetchCopy(store, { which: id, identities }, { signal, onProgress })).manifest;
  onProgress({ phase: `copying ${id} from ${peers.join(' or ')}` });
  await catalog.requireSpace(sizeBytes);
  const peer = await fetchFromHolders({ catalog, mesh }, { manifest, holders: peers }, signal);
  // The data is of use without them.
  await fetchIncludedFiles({ catalog, call: planner.call }, { id, peer }, signal).catch(() => false);
  return await catalog.get(id);
}

/** `readChain` reports every piece that it cannot read as a gap. A wrong key is none. */
function sourceOf(store: StoredLog, refusals: AgentError[], list: LogSource['list']): LogSource {
  return {
    name: store.name,
    list,
    readAhead: (pieces) => {
      store.readAhead(pieces);
    },
    async *read(piece, signal) {
      try {
        yield* store.read(piece, signal);
      } catch (error) {
        if (error instanceof AgentError && error.code === 'IDENTITY_REJECTED') refusals.push(error);
        throw error;
      }
    },
  };
}

interface Stored {
  readonly copies: readonly SnapshotManifest[];
  readonly newest?: (pieces: readonly Piece[]) => SnapshotManifest | undefined;
  readonly silent?: readonly SilentSource[];
}

/** The base of an old point can be a copy that is marked as expired. */
async function listStored(
  context: OffsiteContext,
  wanted: WantedPoint,
  signal: AbortSignal,
): Promise<Stored> {
  try {
    const listed = await (wanted.by === 'now' ? listLiveCopies : listCopies)(context, signal);
    const copies = listed.copies.filter(isUsable).map(({ manifest }) => manifest);
    return { copies, newest: (pieces) => findNewestOfAll(listed, context, pieces).copy?.manifest };
  } catch (error) {
    return { copies: [], silent: [{ name: context.location, problem: asAgentError(error).message }] };
  }
}
