import type { Proposal } from '../../formats/recovery/plan.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import {
  commandText,
  parseCommand,
  type CommandName,
  type NextOptions,
} from '../../formats/status/next-command.ts';
import { SAVE_COMMAND } from '../../health/advice/commands/commands.ts';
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
  return { ...repair, command: session.paint('command', repair.command) };
}

type Findings = Pick<ClusterStatus, 'headline' | 'hosts' | 'proposals' | 'quorum' | 'silent'>;

/** Picks one of the proposals of `lifeboat status --all`: the repair of this host, or else that of the whole cluster. */
export function chooseRepair(status: Findings, self: string): NextRepair | undefined {
  const { headline, proposals, quorum } = status;
  const own = proposals.find(
    ({ action, hosts }) => ['rejoin', 'decide'].includes(action) && hosts.includes(self),
  );
  if (own !== undefined) return repairOf(headline, own);
  const fetch = withCommand(proposals, 'snapshot fetch');
  // A cluster with quorum can be an empty one that new hosts have founded.
  if (quorum === 'yes')
    return repairOf(headline, fetch ?? proposals.find(({ action }) => action === 'restore'));
  // A stopped member cannot stream a snapshot. Only a copy of its data has its last writes.
  const copy = status.silent.length === 0 ? withOption(proposals, '--from-member') : undefined;
  return repairOf(headline, withCommand(proposals, 'member start') ?? fetch ?? copy) ?? restoreOf(status);
}

function withCommand(proposals: readonly Proposal[], name: CommandName): Proposal | undefined {
  return proposals.find(({ command }) => parseCommand(command)?.name === name);
}

function withOption(proposals: readonly Proposal[], option: keyof NextOptions): Proposal | undefined {
  return proposals.find(({ command }) => parseCommand(command)?.options?.[option] !== undefined);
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
  const ahead = withCommand(proposals, 'snapshot save')?.hosts.join(' and ');
  const before = [
    ...(missing === '' ? [] : [`${missing} has joined or runs its agent again`]),
    ...(ahead === undefined ? [] : [`\`${SAVE_COMMAND}\` on ${ahead} has saved the newest data`]),
  ];
  const note = before.length === 0 ? undefined : `after ${before.join(', and ')}`;
  // With `--discard-current`, the log is not the default.
  const discard = { '--at': withOption(proposals, '--at') && 'now', '--discard-current': true };
  return {
    reason: `${headline} Restore the cluster from any host. The command shows what is lost, and asks.`,
    command: commandText({ name: 'restore run', options: servesEmpty ? discard : {}, note }),
  };
}
