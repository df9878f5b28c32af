import { formatDuration } from '../../../base/text/units.ts';
import type { RecoveryVerdict } from '../../../formats/log/log-status.ts';
import type { ClusterStatus } from '../../../formats/status/cluster-status.ts';

/** Three times the longest interval between two checks. */
export const MAX_CHECK_AGE_MS = 15 * 60_000;

/**
 * Returns no reason only if a recent recovery check has passed on all hosts. Pure.
 *
 * @param configured - All agents. The status leaves out one whose summary fails.
 */
export function whyNoHeartbeat(
  { at, hosts, silent, doubt }: ClusterStatus,
  configured: readonly string[],
): string[] {
  const agents = new Set([...configured, ...[...hosts, ...silent].map(({ agent }) => agent)]);
  const reasons = [...agents].toSorted().flatMap((name) => {
    const host = hosts.find(({ agent }) => agent === name);
    const isSilent = host === undefined || silent.some(({ agent }) => agent === name);
    const why = isSilent ? 'The agent does not answer' : whyNotPassed(host.recovery, Date.parse(at));
    return why === undefined ? [] : [`${name}: ${why}`];
  });
  return doubt === undefined ? reasons : [...reasons, doubt];
}

function whyNotPassed(verdict: RecoveryVerdict | undefined, nowMs: number): string | undefined {
  if (verdict === undefined) return 'The release of the agent has no recovery check. Upgrade it';
  const { passed, why = 'The recovery check has not passed', checkedAt } = verdict;
  if (!passed || checkedAt === undefined) return why;
  const ageMs = nowMs - Date.parse(checkedAt);
  if (ageMs < -MAX_CHECK_AGE_MS) return 'The last recovery check is in the future. Correct the clocks';
  return ageMs > MAX_CHECK_AGE_MS ? `The last recovery check was ${formatDuration(ageMs)} ago` : undefined;
}
