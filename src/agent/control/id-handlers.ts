import { listCopyIds } from '../../backup/offsite/stored-copies/list-copies.ts';
import { askForSnapshots } from '../../backup/peers/fetch-copies.ts';
import { directoriesOf } from '../../etcd/data-directory/paths.ts';
import type { IdKind } from '../../formats/methods/control.ts';
import { fenceStatusOf } from '../../health/advice/stopped-etcd/describe-fence.ts';
import { findSetAside } from '../../recovery/restore/old-data/set-aside.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** Handles `ids.list`, so that operators can shorten IDs and shells can complete them. */
export function idHandlers(parts: AgentParts): Pick<ControlHandlers, 'ids.list'> {
  return {
    'ids.list': async ({ of }, { signal }) => ({ ids: [...new Set(await LISTS[of](parts, signal))] }),
  };
}

type ListIds = (parts: AgentParts, signal: AbortSignal) => Promise<string[]>;

const LISTS: Readonly<Record<IdKind, ListIds>> = {
  snapshots: snapshotIds,
  'snapshots-anywhere': async (parts, signal) => {
    const peers = parts.config.mesh.peers.map(({ name }) => name);
    const [own, others] = await Promise.all([
      snapshotIds(parts),
      askForSnapshots({ peers, call: parts.call }, signal),
    ]);
    return [...own, ...others.flatMap(({ snapshots }) => snapshots.map(({ id }) => id))];
  },
  copies: async ({ offsite }, signal) =>
    offsite === undefined ? [] : await listCopyIds(offsite.context, signal),
  operations: operationIds,
};

async function snapshotIds({ catalog }: Pick<AgentParts, 'catalog'>): Promise<string[]> {
  return [...(await catalog.list()), ...(await catalog.unusable())].map(({ id }) => id);
}

/** Restores, rejoins, and the owners of a hold, of a fence and of old data. */
async function operationIds(parts: AgentParts, signal: AbortSignal): Promise<string[]> {
  const { config, fence, joins, operations, supervisor } = parts;
  const directories = directoriesOf(config.etcd);
  const heldBy = await supervisor.heldBy();
  const setAside = await findSetAside(directories, signal, operations.known.releasedIds);
  return [
    ...operations.views().map(({ operation }) => operation),
    ...(joins.unfinished === undefined ? [] : [joins.unfinished.plan.id]),
    ...(heldBy === undefined ? [] : [heldBy]),
    ...(fenceStatusOf(fence.view, joins.unfinished)?.operations ?? []),
    ...setAside.map(({ operation }) => operation),
  ];
}
