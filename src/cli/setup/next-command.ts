import type { ClusterStatus } from '../../formats/cluster-status.ts';
import type { Proposal } from '../../formats/restore-plan.ts';
import { SAVE_COMMAND, START_COMMAND } from '../../health/advice/commands.ts';
import type { Session } from '../session.ts';

/** The one command that a new or wiped host needs next. */
export interface NextRepair {
  /** Whole sentences. */
  readonly reason: string;
  readonly command: string;
}

/**
 * Asks all agents what this host needs. Returns `undefined` if it needs no repair.
 *
 * @throws {AgentError} `AGENT_UNREACHABLE`
 */
export async function nextAfterJoin(session: Session, signal: AbortSignal): Promise<NextRepair | undefined> {
  const status = await session.call('cluster.status', {}, { signal });
  const { agent } = await session.call('agent.name', {}, { signal });
  const repair = chooseRepair(status, agent);
  if (repair === undefined) return undefined;
  return { ...repair, command: session.withPrefix(repair.command) };
}

type Findings = Pick<ClusterStatus, 'headline' | 'hosts' | 'proposals' | 'quorum' | 'silent'>;

/** Picks one of the proposals of `lifeboat status --all`: the repair of this host, or else that of the whole cluster. */
export function chooseRepair(status: Findings, self: string): NextRepair | undefined {
  const { headline, proposals, quorum } = status;
  const own = proposals.find(
    ({ action, hosts }) => ['rejoin', 'decide'].includes(action) && hosts.includes(self),
  );
  if (own !== undefined) return repairOf(headline, own);
  const withCommand = (start: string): Proposal | undefined =>
    proposals.find(({ command }) => command?.startsWith(start));
  const fetch = withCommand('lifeboat snapshot fetch');
  // A cluster with quorum can be an empty one that new hosts have founded.
  if (quorum === 'yes')
    return repairOf(headline, fetch ?? proposals.find(({ action }) => action === 'restore'));
  // A stopped member cannot stream a snapshot. Only a copy of its data has its last writes.
  const copy =
    status.silent.length === 0
      ? proposals.find(({ command }) => command?.includes('--from-member'))
      : undefined;
  return repairOf(headline, withCommand(START_COMMAND) ?? fetch ?? copy) ?? restoreOf(status);
}

function repairOf(headline: string, proposal: Proposal | undefined): NextRepair | undefined {
  if (proposal?.command === undefined) return undefined;
  const { what, command } = proposal;
  return { reason: `${headline} Advice: ${what}.`, command };
}

/** The command shows its plan and asks, so the operator still learns how to lose less. */
function restoreOf({ headline, hosts, proposals, quorum, silent }: Findings): NextRepair | undefined {
  const hasData = hosts.some(
    ({ revision = 0, newestVerifiedAt }) => revision > 1 || newestVerifiedAt !== undefined,
  );
  const isProposed = proposals.some(({ action }) => action === 'restore');
  if (!hasData || (!isProposed && quorum !== 'no')) return undefined;
  const servesEmpty = hosts.some(
    ({ member, revision }) => ['leader', 'follower'].includes(member) && revision === 1,
  );
  const missing = silent.map(({ agent }) => agent).join(' and ');
  const ahead = proposals.find(({ command }) => command === SAVE_COMMAND)?.hosts.join(' and ');
  const before = [
    ...(missing === '' ? [] : [`${missing} has joined or runs its agent again`]),
    ...(ahead === undefined ? [] : [`\`${SAVE_COMMAND}\` on ${ahead} has saved the newest data`]),
  ];
  const note = before.length === 0 ? '' : `  # after ${before.join(', and ')}`;
  // With `--discard-current`, the log is not the default.
  const discard = proposals.some(({ command }) => command?.includes(' --at now'))
    ? ' --at now --discard-current'
    : ' --discard-current';
  return {
    reason: `${headline} Restore the cluster from any host. The command shows what is lost, and asks.`,
    command: `lifeboat restore run${servesEmpty ? discard : ''}${note}`,
  };
}
