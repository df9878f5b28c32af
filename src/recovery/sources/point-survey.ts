import { snapshotRelation } from '../../backup/histories/ancestry.ts';
import { mapHistories, type HistoryMap } from '../../backup/histories/map-histories.ts';
import { fetchCopy } from '../../backup/offsite/stored-copies/fetch-copy.ts';
import { fetchFromHolders } from '../../backup/peers/fetch-copies.ts';
import { fetchIncludedFiles } from '../../backup/peers/included-transfer.ts';
import type { LogSource, Piece } from '../../backup/pieces/log-source.ts';
import {
  chooseNewest,
  chooseRevision,
  chooseTime,
  type PointSources,
} from '../../backup/points/choose-point.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import { originOf } from '../../formats/cluster/history.ts';
import type { WantedPoint } from '../../formats/log/point.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { recordsOfHosts } from '../../health/assessment/members/displaced-histories.ts';
import type { HostsBeforePlan } from '../restore/planner/plan-operation.ts';
import { gatherLog, type SilentSource } from './gather-log.ts';
import type { SourceTask } from './source-task.ts';
import { NO_STORE, type StoreView } from './view-store.ts';
const LOOK_TIMEOUT_MS = 5000;

/** The snapshots and pieces from which a point can be made. */
export interface PointSurvey extends Omit<PointSources<Piece>, 'chains'> {
  readonly pieces: readonly Piece[];
  /** The agent that was asked. */
  readonly self?: string;
  readonly hosts: HostsBeforePlan;
  readonly store: StoreView;
  readonly silent: readonly SilentSource[];
  /** Why listed files could not be read. Each attempt to make the point adds to it. */
  readonly failedReads: string[];
}

/** Lists the pieces of all hosts, and joins them with their snapshots and with the store. */
export async function surveyPoints(
  task: SourceTask,
  { hosts, wanted }: { readonly hosts: HostsBeforePlan; readonly wanted: WantedPoint },
  viewing: Promise<StoreView> | StoreView,
): Promise<PointSurvey> {
  const { without, signal } = task;
  task.onProgress({ phase: 'listing the log' });
  const store = await viewing;
  await task.archive?.lookNow(orTimeout(signal, LOOK_TIMEOUT_MS)).catch(() => undefined);
  const { clusterId, generations } = hosts.assessment;
  // The hosts know more about a snapshot that they have, unless a fork has given it another history there.
  const isRenamed = (copy: SnapshotManifest): boolean =>
    hosts.sound.some(({ manifest }) => manifest.id === copy.id && originOf(manifest) !== originOf(copy));
  const copies = store.copies.filter(
    (copy) => (!hosts.knownIds.has(copy.id) || isRenamed(copy)) && hosts.doubtOf(copy) === undefined,
  );
  const surveyWith = async (part: 'near' | 'all'): Promise<PointSurvey> => ({
    ...(await gatherLog(
      task,
      { store: storedPart(store, part), without, hosts: hosts.assessment.hosts },
      signal,
    )),
    failedReads: [],
    self: task.planner.coordinator,
    hosts,
    store,
    generations,
    snapshots: [...hosts.sound.map(({ manifest }) => manifest), ...copies],
    lineage: (position) => snapshotRelation(position, clusterId, generations),
  });
  const survey = await surveyWith('near');
  const isSilent = survey.silent.some(({ name }) => name === store.log?.reader.name);
  return store.copies.length === 0 || isSilent || leadsTo(survey, wanted) ? survey : await surveyWith('all');
}

export function storedPart({ log }: StoreView, part: 'near' | 'all'): LogSource | undefined {
  if (log === undefined) return undefined;
  const { reader } = log;
  const [read, readAhead] = [reader.read.bind(reader), reader.readAhead.bind(reader)];
  return { name: reader.name, list: () => log.list(part), read, readAhead };
}

/**
 * Whether the listed pieces reach the point. If not, the whole log is needed: the index in a
 * snapshot of etcd 3.4 can be that of a much earlier write, and a refusal names the ends of the log.
 */
function leadsTo(survey: PointSurvey, wanted: WantedPoint): boolean {
  const { hasChoice = false, newest } = survey.store;
  // The part of the log near the newest copies can lack the end of another history.
  if (wanted.by !== 'time' && (hasChoice || wanted.history !== undefined)) return false;
  const sources = { ...survey, chains: mapOfSurvey(survey).histories };
  if (wanted.by === 'now') return chooseNewest(sources, newest?.clusterId)?.route !== undefined;
  try {
    return wanted.by === 'time'
      ? !('refusal' in chooseTime(sources, wanted.atMs))
      : 'route' in chooseRevision(sources, wanted.revision);
  } catch {
    return false;
  }
}

export function mapOfSurvey(survey: PointSurvey): HistoryMap<Piece> {
  const { hosts, store, snapshots } = survey;
  const [onHosts, ids] = [
    new Set(hosts.sound.map(({ manifest }) => manifest)),
    new Set(snapshots.map(({ id }) => id)),
  ];
  const copies = store.facts?.copies.filter(({ manifest }) => ids.has(manifest.id)) ?? [];
  return mapHistories({
    ...survey,
    snapshots: snapshots.filter((manifest) => onHosts.has(manifest)),
    records: recordsOfHosts(hosts.assessment),
    store: { ...store.facts, copies },
  });
}

/** Returns the hosts that have a snapshot. None if only the store has it. */
export function holdersOf({ hosts }: PointSurvey, { id }: SnapshotManifest): readonly string[] {
  return hosts.sound.find(({ manifest }) => manifest.id === id)?.holders ?? [];
}

/** Returns the survey without the pieces and copies of the store. */
export function withoutStore(survey: PointSurvey): PointSurvey {
  const agents = survey.hosts.assessment.hosts.map(({ agent }) => agent);
  return {
    ...survey,
    pieces: survey.pieces.filter(({ source }) => agents.includes(source.name)),
    snapshots: survey.snapshots.filter((manifest) => holdersOf(survey, manifest).length > 0),
    store: NO_STORE,
  };
}

/** Returns a snapshot of this host. Fetches a missing one from a holder, or from the store. */
export async function bringHere(
  { planner, catalog, mesh, store, identities, onProgress, signal }: SourceTask,
  manifest: SnapshotManifest,
  holders: readonly string[],
): Promise<SnapshotManifest> {
  const { id, sha256, sizeBytes } = manifest;
  const here = (await catalog.list()).find((each) => each.id === id && each.sha256 === sha256);
  if (here !== undefined && here.grade !== 'failed') return withHistoryOf(manifest, here);
  const peers = holders.filter((holder) => holder !== planner.coordinator);
  if (peers.length === 0 && store !== undefined)
    return (await fetchCopy(store, { which: id, identities }, { signal, onProgress })).manifest;
  onProgress({ phase: `copying ${id} from ${peers.join(' or ')}` });
  await catalog.requireSpace(sizeBytes);
  const peer = await fetchFromHolders({ catalog, mesh }, { manifest, holders: peers }, signal);
  // A failed fetch of the included files is ignored, because the data is of use without them.
  await fetchIncludedFiles({ catalog, call: planner.call }, { id, peer }, signal).catch(() => false);
  return withHistoryOf(manifest, await catalog.get(id));
}

/** The replay must begin where the choice did. An older agent can have dropped the fields here. */
function withHistoryOf(
  { history }: SnapshotManifest,
  { history: _, ...here }: SnapshotManifest,
): SnapshotManifest {
  return history === undefined ? here : { ...here, history };
}
