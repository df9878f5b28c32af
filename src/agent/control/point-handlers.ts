import type { PointContext } from '../../backup/points/point-context.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import { fetchPointCommand } from '../../health/advice/commands/commands.ts';
import { surveyHosts } from '../../recovery/restore/planner/plan-operation.ts';
import { replayOwnLog } from '../../recovery/sources/member-end.ts';
import { bringHere } from '../../recovery/sources/point-survey.ts';
import { adviceForStore, reachPoint } from '../../recovery/sources/reach-point.ts';
import type { SourceTask } from '../../recovery/sources/source-task.ts';
import { storeOwnDatabase } from '../../recovery/sources/survivor-point.ts';
import { viewStore, type StoreView } from '../../recovery/sources/view-store.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { sourcesOf } from '../parts/planner.ts';

/** Handles `--at` and `--revision` of `lifeboat snapshot fetch` and `restore-keys`. */
export function pointHandlers(
  parts: AgentParts,
  points: PointContext,
): Pick<ControlHandlers, 'snapshot.point'> {
  return {
    'snapshot.point': async ({ point: wanted, identities, keysOnly }, { signal, onProgress }) => {
      refuseDuringRestore(parts);
      onProgress({ phase: 'collecting facts from all hosts' });
      const task = { ...sourcesOf(parts), points, identities, without: [], onProgress, signal };
      await task.catchUp(signal);
      const hosts = await surveyHosts(task.planner, [], signal);
      // The later users and leases of a cut do no harm to a caller that reads only keys.
      const mayCut = keysOnly === true || parts.archive === undefined;
      const view = (): Promise<StoreView> => viewStore(task, wanted);
      const wish = { wanted, hosts, view, mayCut, mayBeForeign: true, commandFor: fetchPointCommand };
      const { point, ...reached } = await reachPoint(task, wish);
      const manifest = await bringHere(task, reached.manifest, reached.holders);
      const advice = wanted.by === 'now' ? await adviceForStore(task, wish, manifest.revision) : [];
      return {
        manifest,
        path: parts.catalog.pathOf(manifest.id),
        ...(parts.history.relationOf(manifest) === 'foreign' ? { isForeign: true as const } : {}),
        point: { ...point, warnings: [...point.warnings, ...advice] },
      };
    },
  };
}

/** The methods for a peer that needs the data of this host's member. */
export function pointMethods(
  parts: AgentParts,
  points: PointContext,
): Pick<PeerHandlers, 'log.replay' | 'member.point'> {
  const taskWith = (signal: AbortSignal): SourceTask => {
    refuseDuringRestore(parts);
    return { ...sourcesOf(parts), points, identities: [], without: [], onProgress: () => undefined, signal };
  };
  return {
    'log.replay': async (_peer, request, signal) => await replayOwnLog(taskWith(signal), request),
    'member.point': async (_peer, request, signal) => await storeOwnDatabase(taskWith(signal), request),
  };
}

/** A restore needs the disk, and replaces the files of the member. */
function refuseDuringRestore({ operations: { active } }: AgentParts): void {
  if (active !== undefined)
    throw new AgentError('OPERATION_IN_PROGRESS', `restore ${active.id} is running on this host`);
}
