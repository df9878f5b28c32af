import type { PointContext } from '../../backup/points/point-context.ts';
import { AgentError } from '../../base/agent-error.ts';
import type { PeerHandlers } from '../../formats/peer-methods.ts';
import { fetchPointCommand } from '../../health/advice/commands.ts';
import { surveyHosts } from '../../recovery/restore/plan-operation.ts';
import { replayOwnLog } from '../../recovery/sources/member-end.ts';
import { bringHere } from '../../recovery/sources/point-survey.ts';
import { adviceForStore, reachPoint } from '../../recovery/sources/reach-point.ts';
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

/** The method for a peer that needs the end of this member's log. */
export function pointMethods(parts: AgentParts, points: PointContext): Pick<PeerHandlers, 'log.replay'> {
  return {
    'log.replay': async (_peer, request, signal) => {
      refuseDuringRestore(parts);
      const task = {
        ...sourcesOf(parts),
        points,
        identities: [],
        without: [],
        onProgress: () => undefined,
        signal,
      };
      return await replayOwnLog(task, request);
    },
  };
}

/** A restore needs the disk, and replaces the files of the member. */
function refuseDuringRestore({ operations: { active } }: AgentParts): void {
  if (active !== undefined)
    throw new AgentError('OPERATION_IN_PROGRESS', `restore ${active.id} is running on this host`);
}
