import { formatList } from '../../base/text/units.ts';
import type { ClusterStatus, HostSummary } from '../../formats/status/cluster-status.ts';
import { isStoreUpdating } from '../assessment/protection/store-update.ts';
import { proofText } from './problems/proof-problems.ts';

// Work in progress is no alarm: it is named, it orders nothing, and it is not green. Pure.

/** How long a member or an agent may take for a restart before the status advises a repair. */
export const RESTART_MS = 15_000;

/** No host knows yet what the store has. The age of an earlier copy would overstate the loss. */
export const NOT_STORED_YET = 'If all disks failed now, the newest writes could be lost.';

const STORE_UPDATE = 'The agents are updating the off-site store. You need to do nothing.';

/**
 * Adds what the agents and the members are doing by themselves.
 *
 * @param silentMs - For how long the last of the silent hosts has been silent.
 */
export function withWork(
  status: ClusterStatus,
  summaries: readonly HostSummary[],
  silentMs: number,
): ClusterStatus {
  const isUpdating = isStoreUpdating(summaries.flatMap(({ vitals }) => vitals ?? []));
  const { awaited, texts } = findAwaited(status, silentMs);
  const ofProofs = summaries.flatMap(({ agent, proof }) =>
    proof?.outcome === 'running' ? (proofText(agent, proof) ?? []) : [],
  );
  const inProgress = [...(isUpdating ? [STORE_UPDATE] : []), ...ofProofs, ...texts];
  return {
    ...status,
    ...(isUpdating && { offsite: NOT_STORED_YET }),
    ...(inProgress.length > 0 && { inProgress }),
    ...(awaited.length > 0 && { awaited }),
  };
}

/** Without quorum, no advice may wait. */
function findAwaited(
  { quorum, hosts, silent }: ClusterStatus,
  silentMs: number,
): { readonly awaited: string[]; readonly texts: string[] } {
  if (quorum !== 'yes') return { awaited: [], texts: [] };
  const joining = hosts.filter(({ underWay }) => underWay === 'joining').map(({ agent }) => agent);
  const absent = silent.filter(({ reinstalled }) => reinstalled === undefined).map(({ agent }) => agent);
  // The new member can be the replacement of a silent host.
  if (joining.length > 0)
    return { awaited: [...joining, ...absent], texts: [`${formatList(joining)} is joining the cluster.`] };
  const starting = hosts.filter(({ underWay, isWiped }) => underWay === 'starting' && isWiped !== true);
  const awaited = [...starting.map(({ agent }) => agent), ...(silentMs < RESTART_MS ? absent : [])];
  const text = `${formatList(awaited)} may be restarting. Advice follows if that takes over ${RESTART_MS / 1000} s.`;
  return { awaited, texts: awaited.length === 0 ? [] : [text] };
}
