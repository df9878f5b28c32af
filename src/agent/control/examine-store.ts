import { lookAtStore } from '../../backup/offsite/look-at-store.ts';
import type { StoreFacts } from '../../health/doctor/context.ts';
import type { Offsite } from '../agent-parts.ts';

/** The first list of a large store takes longer than a check may. */
const LOOK_TIMEOUT_MS = 8000;

/**
 * Collects what `lifeboat doctor` says about the off-site store. Writes to it only if this host may.
 *
 * @throws {AgentError} The errors of `lookAtStore` and `RemoteCalls.checkAccess`.
 */
export async function examineStore({ context, state }: Offsite, signal: AbortSignal): Promise<StoreFacts> {
  const { findings, claim, location, store } = context;
  const timeout = AbortSignal.timeout(LOOK_TIMEOUT_MS);
  try {
    await lookAtStore(context, AbortSignal.any([signal, timeout]));
  } catch (error) {
    if (!timeout.aborted) throw error;
  }
  const look = findings.current;
  const mayWrite = look === undefined ? claim.file.location === location : look.isReadOnly !== true;
  return { ...(await store.checkAccess(signal, { mayWrite })), mayWrite, look, waiting: state.waiting };
}
