import { endorseAgents } from '../../backup/offsite/endorse-agents.ts';
import { knowsRightToWrite, lookAtStore } from '../../backup/offsite/look-at-store.ts';
import { asAgentError } from '../../base/agent-error.ts';
import type { StoreFacts } from '../../health/doctor/context.ts';
import type { Offsite } from '../parts/agent-parts.ts';

/** The first list of a large store takes longer than a check may. */
const LOOK_TIMEOUT_MS = 8000;

/**
 * Collects what `lifeboat doctor` says about the off-site store. Writes to it only if this host may.
 *
 * @throws {AgentError} The errors of `lookAtStore` and `RemoteCalls.checkAccess`.
 */
export async function examineStore({ context, state }: Offsite, signal: AbortSignal): Promise<StoreFacts> {
  const { findings, claim, store } = context;
  const timeout = AbortSignal.timeout(LOOK_TIMEOUT_MS);
  try {
    await lookAtStore(context, AbortSignal.any([signal, timeout]));
  } catch (error) {
    if (!timeout.aborted) throw error;
  }
  const look = findings.current;
  const mayWrite = knowsRightToWrite(context);
  // Without it, the recovery file of this host would not lead to the hosts that joined later.
  // A silent store would use up the time of the check here, so the agent's own loop does it then.
  if (mayWrite && !timeout.aborted) await endorseAgents(context, signal);
  const known = { mayWrite, look, waiting: state.waiting };
  try {
    return { ...(await store.checkAccess(signal, { mayWrite })), ...known };
  } catch (error) {
    // A link can be too slow for the time limit of a check, and fast enough for the uploads.
    const { details, message } = asAgentError(error);
    if (details['isSendingPart'] !== true || claim.file.uploadedAt === undefined) throw error;
    return { ...(await store.checkAccess(signal, { mayWrite: false })), ...known, slowLink: message };
  }
}
