import { fetchCommand } from '../../../backup/offsite/stored-copies/choose-copy.ts';
import { momentText } from '../../../base/text/moment-text.ts';
import type { Generation } from '../../../formats/cluster/generation.ts';
import type { Proposal, RestorePlan } from '../../../formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { NextCommand } from '../../../formats/status/next-command.ts';
import { hasNothing, servingHosts, type ClusterEvidence } from '../../assessment/members/evidence.ts';
import { revisionsRaisedSince } from '../../history/raised-revisions.ts';
import { proposalOf, runsPlan, type Advice } from '../commands/advice.ts';
import { fetchPointCommand, planWith } from '../commands/commands.ts';
import { addMissingAgents } from './missing-agents.ts';

export interface LogAfterCopy {
  readonly revisionAtMost: number;
  /** The time of its end, in milliseconds since 1970. */
  readonly untilMs: number;
}

/** The off-site copy with the newest data, or why the copies could not be listed. */
export type NewestCopy =
  | {
      readonly newest: SnapshotManifest | undefined;
      /** The command that plans its restore, if this host has fetched it. */
      readonly planCommand?: NextCommand | undefined;
      /** Present if the log in the store continues that copy with more writes. */
      readonly log?: LogAfterCopy | undefined;
      /** Another cluster that stored copies at the same time. */
      readonly otherClusterId?: string | undefined;
    }
  | { readonly problem: string };

/** Adds the advice to fetch an off-site copy, if it has newer data than the snapshot of the plan. */
export function recommendCopy(
  plan: RestorePlan,
  found: NewestCopy,
  generations: readonly Generation[],
): RestorePlan {
  if ('problem' in found) {
    const warning = `The off-site copies could not be listed. One of them can be newer than this snapshot. ${found.problem}`;
    return withWarning(plan, warning);
  }
  const { newest, otherClusterId } = found;
  const warned = otherClusterId === undefined ? plan : withWarning(plan, otherClusterText(otherClusterId));
  return newest === undefined ? warned : withFetch(warned, { ...found, newest }, generations);
}

export function otherClusterText(clusterId: string): string {
  return `A second cluster (${clusterId}) also stored off-site copies, as after a practice restore or a restore that was undone. They were passed over. \`lifeboat snapshot list --offsite\` shows them.`;
}

function withWarning(plan: RestorePlan, warning: string): RestorePlan {
  return { ...plan, measured: { ...plan.measured, warnings: [...plan.measured.warnings, warning] } };
}

function withFetch(plan: RestorePlan, found: CopyToFetch, generations: readonly Generation[]): RestorePlan {
  const { decided, measured } = plan;
  const { newest, log } = found;
  const raised = revisionsRaisedSince(decided.snapshot, newest.clusterId, generations);
  if (newest.revision - raised <= decided.snapshot.revision && !isLogNewer(plan, log, raised)) return plan;
  const { proposals = [] } = measured;
  const gentler = proposals.filter((proposal) => !runsPlan(proposal));
  const ordered = [...gentler, proposalOf(fetchProposal(found)), ...proposals.filter(runsPlan)];
  return { ...plan, measured: { ...measured, proposals: ordered } };
}

/** The log has only an upper bound of its revision, so a point from its end can have a lower one. */
function isLogNewer(
  { decided, measured }: RestorePlan,
  log: LogAfterCopy | undefined,
  raised: number,
): boolean {
  if (log === undefined || measured.lostAtMost === 0) return false;
  const { revision, takenAt, kind } = decided.snapshot;
  const isLater = kind !== undefined || log.untilMs > Date.parse(takenAt);
  // What a member still has needs no fetch.
  const isOnHosts = (measured.newest?.revision ?? 0) >= log.revisionAtMost;
  return isLater && !isOnHosts && log.revisionAtMost - raised > revision;
}

/** See `NewestCopy`. */
interface CopyToFetch {
  readonly newest: SnapshotManifest;
  readonly planCommand?: NextCommand | undefined;
  readonly log?: LogAfterCopy | undefined;
}

export function fetchProposal({ newest: { id, revision, takenAt }, planCommand, log }: CopyToFetch): Advice {
  if (log !== undefined) {
    const until = momentText(log.untilMs);
    return {
      action: 'restore',
      command: fetchPointCommand({ by: 'now' }),
      what: `fetch the newest point of the off-site log (${until}), and restore it`,
      loss: `the writes after ${until}`,
    };
  }
  const copy = `the off-site copy ${id} (revision ${revision}, taken at ${takenAt})`;
  return {
    action: 'restore',
    what:
      planCommand === undefined ? `fetch ${copy}, and restore it` : `restore ${copy}, which this host has`,
    loss: `the writes after revision ${revision}`,
    command: planCommand ?? fetchCommand(id),
  };
}

/** Whether all hosts are there, and no member has any data. */
export function needsOffsiteCopy({ hosts, silent }: ClusterEvidence): boolean {
  return silent.length === 0 && hosts.every(hasNothing);
}

/** Returns the command that plans the restore of a fetched copy on hosts without data. */
export function planCommandForCopy({ hosts }: ClusterEvidence, id: string, isForeign: boolean): NextCommand {
  const isServing = servingHosts(hosts).length > 0;
  return planWith({ '--snapshot': id, '--discard-current': isServing, '--allow-foreign': isForeign });
}

/** Puts the way to an off-site copy in the place of advice that needs data on the hosts. */
export function withCopyFirst(
  evidence: ClusterEvidence,
  proposals: readonly Proposal[],
  copy: Advice,
): Proposal[] {
  const checks = proposals.filter(({ hosts }) =>
    evidence.hosts.some(
      ({ agent, problems }) => problems.length > 0 && hosts.length === 1 && hosts[0] === agent,
    ),
  );
  return [...addMissingAgents(evidence).map(proposalOf), ...checks, proposalOf(copy)];
}
