import { canBeLatest } from '../../backup/catalog/grade.ts';
import { isTrusted, listCopies } from '../../backup/offsite/list-copies.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import type { RestorePlan } from '../../formats/restore-plan.ts';
import { fetchProposal, recommendCopy, type NewestCopy } from '../../health/assessment/recommend-copy.ts';
import { proposalText } from '../../recovery/restore/plan-operation.ts';
import type { Offsite } from '../agent-parts.ts';

/** A store that does not respond must not hold up a restore. */
const LOOK_TIMEOUT_MS = 10_000;

/**
 * Makes a restore plan, and looks for newer off-site data meanwhile. Adds the command that fetches it to
 * the plan, or to the error if no host has a snapshot.
 *
 * @throws {AgentError} The error of `makePlan`.
 */
export async function withNewerCopy(
  { offsite }: { readonly offsite: Pick<Offsite, 'context'> | undefined },
  makePlan: () => Promise<RestorePlan>,
  signal: AbortSignal,
): Promise<RestorePlan> {
  if (offsite === undefined) return await makePlan();
  const looking = findNewest(offsite.context, signal);
  try {
    return recommendCopy(await makePlan(), await looking);
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    if (code !== 'NO_SNAPSHOT') throw cause;
    const found = await looking;
    if ('problem' in found || found.newest === undefined) throw cause;
    const others = Array.isArray(details['proposals']) ? (details['proposals'] as readonly string[]) : [];
    const proposals = [...others, proposalText(fetchProposal(found.newest))];
    throw new AgentError(code, message, { cause, details: { ...details, proposals } });
  }
}

/** Returns the trusted copy with the highest revision. After the loss of all hosts, its cluster is not the present one. */
async function findNewest(context: OffsiteContext, signal: AbortSignal): Promise<NewestCopy> {
  try {
    const limited = AbortSignal.any([signal, AbortSignal.timeout(LOOK_TIMEOUT_MS)]);
    const usable = (await listCopies(context, limited)).copies.filter(
      (copy) =>
        isTrusted(copy) && canBeLatest(copy.manifest) && context.lineage(copy.manifest) !== 'discarded',
    );
    return { newest: usable.toSorted((a, b) => b.manifest.revision - a.manifest.revision)[0]?.manifest };
  } catch (error) {
    const { code, message } = asAgentError(error);
    return { problem: `${code}: ${message}` };
  }
}
