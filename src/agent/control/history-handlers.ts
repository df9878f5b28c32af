import { readEnd } from '../../backup/archive/compare-end.ts';
import { chainsOf, highestRevisionOf } from '../../backup/histories/group-files.ts';
import { findHistory, recordsOfHost } from '../../backup/histories/map-histories.ts';
import { pushCopy } from '../../backup/offsite/copy-upload/push-copy.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import {
  historyIdOf,
  openHistories,
  withoutEnded,
  type EndedHistory,
  type KnownHistories,
} from '../../formats/cluster/history.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import { recordOfEnd } from '../../health/history/ended-histories.ts';
import { viewStore } from '../../recovery/sources/view-store.ts';
import { announceHistory } from '../background/watch-histories.ts';
import type { ControlHandlers, ControlContext } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** Handles `lifeboat history accept`. */
export function historyHandlers(parts: AgentParts): Pick<ControlHandlers, 'history.accept'> {
  return { 'history.accept': ({ requestedBy }, context) => acceptHistory(parts, requestedBy, context) };
}

export function historyMethods({
  histories,
  localLog,
}: AgentParts): Pick<PeerHandlers, 'history.announce' | 'history.compare' | 'history.end'> {
  return {
    'history.compare': async (_peer, end, signal) => ({ found: await histories.compare(end, signal) }),
    'history.end': async (_peer, _params, signal) => ({ end: await readEnd(localLog, signal) }),
    'history.announce': async (_peer, message, signal) => {
      await histories.learn(message, signal);
      return {};
    },
  };
}

async function acceptHistory(
  parts: AgentParts,
  requestedBy: string,
  context: ControlContext,
): Promise<ControlResult<'history.accept'>> {
  const { histories, audit } = parts;
  const { signal } = context;
  const known = await requireQuorum(parts, signal);
  const others = await findUnrecorded(parts, known, signal);
  const history = historyIdOf(known.present);
  const replaced = [...openHistories(known), ...others].map(historyIdOf);
  if (replaced.length === 0) return { history, replaced, warnings: [] };
  await audit.append({ event: 'history-accepted', history, replaced, requestedBy });
  await histories.accept(others);
  await announceHistory(parts, signal);
  return { history, replaced, warnings: await storeChoice(parts, context) };
}

/** A look can fail once, for example right after an election. */
const LOOK_WAITS_MS = [0, 500, 1500];

async function requireQuorum({ histories, clock }: AgentParts, signal: AbortSignal): Promise<KnownHistories> {
  for (const waitMs of LOOK_WAITS_MS) {
    await clock.sleep(waitMs, signal);
    if ((await histories.observe(signal)) && histories.known !== undefined) return histories.known;
  }
  throw new AgentError(
    'ETCD_UNREACHABLE',
    'the member of this host is not known to have quorum, so its history cannot be accepted',
  );
}

/** Returns the other histories of the cluster ID that new hosts know only from snapshots. */
async function findUnrecorded(
  { offsite, catalog, clock, history }: AgentParts,
  { present, ended }: KnownHistories,
  signal: AbortSignal,
): Promise<EndedHistory[]> {
  const { copies } = await viewStore({ store: offsite?.context, identities: [], signal }, { by: 'now' });
  const at = new Date(clock.now()).toISOString();
  const snapshots = withoutEnded([...(await catalog.list()), ...copies], ended);
  const chains = chainsOf({ snapshots, pieces: [] }, recordsOfHost(history.record));
  const own = findHistory(chains, historyIdOf(present));
  return chains
    .filter((each) => each.clusterId === present.clusterId && own !== each)
    .filter(({ origin }) => (origin === undefined ? own !== undefined : present.origin !== undefined))
    .map((each) => ({
      ...recordOfEnd({ ...present, origin: each.origin, revision: highestRevisionOf(each) }, present, at),
      // Only a history without an origin needs its times to find its files.
      ...(each.origin !== undefined && { sinceAt: at }),
    }));
}

/** Stores a snapshot that names the choice, because new hosts have only the store to tell. */
async function storeChoice(parts: AgentParts, { signal, onProgress }: ControlContext): Promise<string[]> {
  const { offsite, backup } = parts;
  if (offsite === undefined) return [];
  try {
    // With this trigger, retention does not run: the command deletes nothing.
    const taken = await backup.save({ trigger: 'restore' }, signal, onProgress);
    if ('manifest' in taken) await pushCopy(offsite.context, taken.manifest.id, { signal, onProgress });
    offsite.lookNow();
    return [];
  } catch (error) {
    signal.throwIfAborted();
    return [`The off-site store learns of this choice only with the next copy: ${messageOf(error)}.`];
  }
}
