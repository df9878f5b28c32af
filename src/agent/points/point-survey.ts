import { findNewestOfAll } from '../../backup/offsite/choose-copy.ts';
import { fetchCopy } from '../../backup/offsite/fetch-copy.ts';
import { isUsable, listLiveCopies } from '../../backup/offsite/list-copies.ts';
import { openStoredLog } from '../../backup/offsite/log/stored-log.ts';
import { fetchFromHolders } from '../../backup/peers/fetch-copies.ts';
import { fetchIncludedFiles } from '../../backup/peers/included-transfer.ts';
import type { LogSource, Piece } from '../../backup/pieces/log-source.ts';
import type { PointSources } from '../../backup/points/choose-point.ts';
import type { OnPointProgress, PointContext } from '../../backup/points/point-context.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { orTimeout } from '../../base/time-limit.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { snapshotRelation } from '../../health/history/ancestry.ts';
import type { HostsBeforePlan } from '../../recovery/restore/plan-operation.ts';
import type { AgentParts } from '../agent-parts.ts';
import { gatherLog, type SilentSource } from '../gather-log.ts';

/** A store that does not respond must not hold up a restore. */
const STORE_TIMEOUT_MS = 10_000;
const LOOK_TIMEOUT_MS = 5000;

/** One request for a point in time. */
export interface PointTask {
  readonly parts: AgentParts;
  readonly points: PointContext;
  /** Secret keys for the store. */
  readonly identities: readonly string[];
  readonly without: readonly string[];
  readonly onProgress: OnPointProgress;
  readonly signal: AbortSignal;
}

/** The snapshots and pieces from which a point can be made. */
export interface PointSurvey extends PointSources<Piece> {
  readonly hosts: HostsBeforePlan;
  /** The copy with the newest data, if the store was asked. */
  readonly newestCopy: SnapshotManifest | undefined;
  readonly silent: readonly SilentSource[];
  /** Why the store gave no piece, if no other piece can help. */
  readonly refusals: readonly AgentError[];
}

export function lacksKey({ parts: { offsite }, identities }: PointTask): boolean {
  return offsite !== undefined && offsite.context.recipients.length > 0 && identities.length === 0;
}

export async function surveyPoints(
  task: PointTask,
  hosts: HostsBeforePlan,
  { withStore }: { readonly withStore: boolean },
): Promise<PointSurvey> {
  const { parts, without, signal } = task;
  task.onProgress({ phase: 'listing the log' });
  await parts.archive?.lookNow(orTimeout(signal, LOOK_TIMEOUT_MS)).catch(() => undefined);
  const refusals: AgentError[] = [];
  const store = withStore ? storeOf(task, refusals) : undefined;
  const [log, stored] = await Promise.all([
    gatherLog(parts, { store, without }, signal),
    withStore ? listStored(task) : undefined,
  ]);
  const { clusterId, generations } = hosts.assessment;
  const onHosts = hosts.sound.map(({ manifest }) => manifest);
  const copies = (stored?.copies ?? []).filter(({ id }) => !hosts.knownIds.has(id));
  return {
    ...{ hosts, generations, refusals, chains: log.chains, newestCopy: stored?.newest },
    snapshots: [...onHosts, ...copies],
    lineage: (position) => snapshotRelation(position, clusterId, generations),
    silent: [...log.silent, ...(stored?.silent ?? [])].filter(
      ({ name }, at, all) => all.findIndex((other) => other.name === name) === at,
    ),
  };
}

/** Returns the hosts that have a snapshot. None if only the store has it. */
export function holdersOf({ hosts }: PointSurvey, { id }: SnapshotManifest): readonly string[] {
  return hosts.sound.find(({ manifest }) => manifest.id === id)?.holders ?? [];
}

/** Returns the snapshot in the catalog of this host. Without holders, it comes from the store. */
export async function bringHere(
  { parts, identities, onProgress, signal }: Omit<PointTask, 'points' | 'without'>,
  manifest: SnapshotManifest,
  holders: readonly string[],
): Promise<SnapshotManifest> {
  const { catalog, offsite, config } = parts;
  const { id, sha256, sizeBytes } = manifest;
  const here = (await catalog.list()).find((each) => each.id === id && each.sha256 === sha256);
  if (here !== undefined && here.grade !== 'failed') return here;
  const peers = holders.filter((holder) => holder !== config.agent.name);
  if (peers.length === 0 && offsite !== undefined)
    return (await fetchCopy(offsite.context, { which: id, identities }, { signal, onProgress })).manifest;
  onProgress({ phase: `copying ${id} from ${peers.join(' or ')}` });
  await catalog.requireSpace(sizeBytes);
  const peer = await fetchFromHolders(parts, { manifest, holders: peers }, signal);
  // The data is of use without them.
  await fetchIncludedFiles(parts, { id, peer }, signal).catch(() => false);
  return await catalog.get(id);
}

/** An operator who brings a key asks for the store, and waits for it. */
function limited({ identities, signal }: PointTask): AbortSignal {
  return identities.length > 0 ? signal : orTimeout(signal, STORE_TIMEOUT_MS);
}

/** `readChain` reports every piece that it cannot read as a gap. A wrong key is none. */
function storeOf(task: PointTask, refusals: AgentError[]): LogSource | undefined {
  const { offsite } = task.parts;
  if (offsite === undefined) return undefined;
  const store = openStoredLog({ context: offsite.context, identities: task.identities });
  return {
    name: store.name,
    list: (options) => store.list(options, limited(task)),
    readAhead: (pieces, signal) => store.readAhead?.(pieces, signal),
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
  readonly newest?: SnapshotManifest | undefined;
  readonly silent?: readonly SilentSource[];
}

async function listStored(task: PointTask): Promise<Stored | undefined> {
  const context = task.parts.offsite?.context;
  if (context === undefined) return undefined;
  try {
    const listed = await listLiveCopies(context, limited(task));
    const copies = listed.copies.filter(isUsable).map(({ manifest }) => manifest);
    return { copies, newest: findNewestOfAll(listed, context).copy?.manifest };
  } catch (error) {
    task.signal.throwIfAborted();
    return { copies: [], silent: [{ name: context.location, problem: asAgentError(error).message }] };
  }
}
