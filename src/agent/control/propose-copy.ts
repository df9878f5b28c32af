import { isVerified } from '../../backup/catalog/grade.ts';
import { findNewestOfAll } from '../../backup/offsite/choose-copy.ts';
import { isTrusted, listLiveCopies } from '../../backup/offsite/list-copies.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { orTimeout } from '../../base/time-limit.ts';
import type { LineageRecord } from '../../formats/generation.ts';
import type { Proposal, RestorePlan } from '../../formats/restore-plan.ts';
import type { ClusterEvidence } from '../../health/assessment/evidence.ts';
import {
  fetchProposal,
  needsOffsiteCopy,
  planCommandForCopy,
  recommendCopy,
  type NewestCopy,
} from '../../health/assessment/recommend-copy.ts';
import { proposalText } from '../../recovery/restore/plan-operation.ts';
import type { Offsite } from '../agent-parts.ts';

/** A store that does not respond must not hold up a restore. */
const LOOK_TIMEOUT_MS = 10_000;

interface Sources {
  readonly offsite: Pick<Offsite, 'context'> | undefined;
  readonly history: { readonly record: Pick<LineageRecord, 'generations'> };
}

interface Planning {
  readonly makePlan: (offsiteRevision?: number) => Promise<RestorePlan>;
  /** Returns the command for the same plan with this snapshot. */
  readonly planCommand: (id: string, isForeign: boolean) => string;
}

/**
 * Makes a restore plan, and looks for newer off-site data meanwhile. Adds the command that fetches it to
 * the plan, or to the error if no host has a snapshot.
 *
 * @throws {AgentError} The error of `makePlan`.
 */
export async function withNewerCopy(
  { offsite, history }: Sources,
  { makePlan, planCommand }: Planning,
  signal: AbortSignal,
): Promise<RestorePlan> {
  if (offsite === undefined) return await makePlan();
  const looking = findNewest(offsite.context, planCommand, signal);
  try {
    const first = await makePlan();
    const found = await looking;
    const { revisions } = first.decided;
    // Only the store knows of a restore whose hosts are all gone.
    const isPassed = revisions?.action !== 'bump' || revisions.to > found.highestRevision;
    const plan = isPassed ? first : await makePlan(found.highestRevision);
    return recommendCopy(plan, found, history.record.generations);
  } catch (cause) {
    const error = asAgentError(cause);
    if (error.code !== 'NO_SNAPSHOT' && !isAboutEmptyCluster(error)) throw cause;
    throw withFetchAdvice(error, await looking);
  }
}

/** New hosts found an empty cluster by themselves. */
function isAboutEmptyCluster({ code, details }: AgentError): boolean {
  return code === 'GUARD_QUORUM_ALIVE' && details['isEmpty'] === true;
}

function withFetchAdvice(cause: AgentError, found: NewestCopy): AgentError {
  const { code, message, details } = cause;
  const isEmpty = isAboutEmptyCluster(cause);
  if ('problem' in found || found.newest === undefined) return cause;
  if (isEmpty && found.newest.revision <= 1) return cause;
  const others = Array.isArray(details['proposals']) ? (details['proposals'] as readonly string[]) : [];
  const planAgain = found.planCommand && `${found.planCommand}${isEmpty ? ' --discard-current' : ''}`;
  const proposals = [...others, proposalText(fetchProposal(found.newest, planAgain))];
  return new AgentError(code, message, { cause, details: { ...details, proposals } });
}

/**
 * Returns the way to an off-site copy if no host has data: all are new, and at most serve an empty cluster. Returns
 * nothing if the store has no data either, or cannot be read.
 */
export async function proposeCopyForEmptyHosts(
  { offsite }: Pick<Sources, 'offsite'>,
  evidence: ClusterEvidence,
  signal: AbortSignal,
): Promise<Proposal | undefined> {
  if (offsite === undefined || !needsOffsiteCopy(evidence)) return undefined;
  const commandFor = (id: string, isForeign: boolean): string => planCommandForCopy(evidence, id, isForeign);
  const found = await findNewest(offsite.context, commandFor, signal);
  if ('problem' in found || found.newest === undefined || found.newest.revision <= 1) return undefined;
  const { id, revision } = found.newest;
  const stored = evidence.hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter((one) => one.id !== id && isVerified(one));
  // The usual advice covers the snapshots on the hosts.
  if (stored.some((one) => one.revision >= revision)) return undefined;
  const { what, ...proposal } = fetchProposal(found.newest, found.planCommand);
  return { ...proposal, what: `no member has data: ${what}` };
}

/** Returns the copy with the newest data. After the loss of all hosts, its cluster is not the present one. */
async function findNewest(
  context: OffsiteContext,
  commandFor: Planning['planCommand'],
  signal: AbortSignal,
): Promise<NewestCopy & { readonly highestRevision: number }> {
  try {
    const limited = orTimeout(signal, LOOK_TIMEOUT_MS);
    const listed = await listLiveCopies(context, limited);
    const highestRevision = listed.copies
      .filter((copy) => isTrusted(copy) && copy.isFutureDated !== true)
      .reduce((highest, { manifest }) => Math.max(highest, manifest.revision), 0);
    const { copy, rival } = findNewestOfAll(listed, context);
    const here = (await context.catalog.list()).find(
      ({ id, grade }) => id === copy?.manifest.id && grade !== 'failed',
    );
    const planCommand = here && commandFor(here.id, context.lineage(here) === 'foreign');
    return {
      newest: copy?.manifest,
      planCommand,
      otherClusterId: rival?.manifest.clusterId,
      highestRevision,
    };
  } catch (error) {
    const { code, message } = asAgentError(error);
    return { problem: `${code}: ${message}`, highestRevision: 0 };
  }
}
