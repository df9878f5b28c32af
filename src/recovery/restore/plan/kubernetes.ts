import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatCount } from '../../../base/text/units.ts';
import type { OperationDecision, PlanDecision } from '../../../formats/recovery/plan.ts';
import type { NextStarts } from './next-starts.ts';
import { highestRevision, type SeenRevisions } from './revisions.ts';

// What a plan says about the Kubernetes that uses this etcd. Pure.

const STALE_KUBELETS = 'the kubelets do not start new pods and do not stop lost ones';
const RESTART_KUBELETS = 'run `systemctl restart kubelet` on every node, workers too';

/**
 * Refuses a restore of static pods that uses revisions again. The kubelets would need a restart,
 * and no agent runs on the workers.
 *
 * @throws {AgentError} `GUARD_REVISION`
 */
export function refuseReusedRevisions(
  decided: PlanDecision,
  facts: readonly SeenRevisions[],
  starts: NextStarts,
): void {
  if (hostsWithControlPlane(starts).length === 0 || !reusesRevisions(decided, facts)) return;
  const option =
    decided.revisions?.action === 'bump'
      ? `--bump-revision ${decided.revisions.by} stays below revision ${formatCount(highestRevision(facts))}, which the cluster has reached`
      : '--no-bump-revision lets revisions go back';
  throw new AgentError('GUARD_REVISION', `${option}. Under Kubernetes, ${STALE_KUBELETS} then`);
}

/** Returns who stops the API servers in a restore, and what else Kubernetes needs. */
export function kubernetesWarnings(
  decided: PlanDecision,
  facts: readonly SeenRevisions[],
  starts: NextStarts,
): string[] {
  if (hostsWithControlPlane(starts).length > 0) return controlPlaneWarnings(decided, starts);
  const addresses = [...starts.values()].find((start) => start?.apiServers !== undefined)?.apiServers;
  if (addresses === undefined) return [];
  const where = addresses.length === 0 ? '' : ` (last seen at ${addresses.join(', ')})`;
  return [
    `The snapshot is from Kubernetes, and the agents do not control its API servers${where}. That is your task: stop them all before the restore, and start them after it. Then restart the controller managers and schedulers.`,
    ...(reusesRevisions(decided, facts)
      ? [`Revisions are used again, so ${STALE_KUBELETS}. After the restore, ${RESTART_KUBELETS}.`]
      : []),
  ];
}

/** An undo cannot raise the revision. */
export function kubernetesUndoWarnings(decided: OperationDecision, starts: NextStarts): string[] {
  if (hostsWithControlPlane(starts).length === 0) return [];
  return [
    ...controlPlaneWarnings(decided, starts),
    `After the undo, ${RESTART_KUBELETS}. Until then, ${STALE_KUBELETS}.`,
  ];
}

function controlPlaneWarnings({ without }: OperationDecision, starts: NextStarts): string[] {
  const hosts = hostsWithControlPlane(starts);
  const others = [...starts.keys()].filter((agent) => !hosts.includes(agent));
  const uncontrolled = [...others, ...without.map(({ agent }) => agent)];
  return [
    `The API servers, controller managers and schedulers on ${hosts.join(', ')} stop before etcd, and start again at the end. The agents stop no other pods.`,
    ...(uncontrolled.length === 0
      ? []
      : [`If an API server runs on ${uncontrolled.join(', ')}, you must stop it yourself.`]),
  ];
}

function reusesRevisions({ revisions }: PlanDecision, facts: readonly SeenRevisions[]): boolean {
  return revisions?.action !== 'bump' || revisions.to <= highestRevision(facts);
}

function hostsWithControlPlane(starts: NextStarts): string[] {
  return [...starts].flatMap(([agent, start]) => (start?.stopsControlPlane === true ? [agent] : []));
}
