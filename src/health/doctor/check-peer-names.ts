import { AgentError } from '../../base/agent-error.ts';
import { findUnresolved } from '../../host/discovery/find-unresolved.ts';
import { fail, ok, skipped, warn, type Check } from './checks/check.ts';
import type { EtcdFacts } from './collect-etcd-facts.ts';
import type { DoctorContext } from './context.ts';

const ID = 'etcd.names';
const HINT =
  'Correct DNS or /etc/hosts on this host. A restore does not help: the new members need the same names.';

/** Checks that this host resolves the names in the peer URLs of all members. */
export async function checkPeerNames(
  context: DoctorContext,
  { process: found, member }: EtcdFacts,
  signal: AbortSignal,
): Promise<Check> {
  const running = found instanceof AgentError ? undefined : found;
  const members = [context.config.etcd.peerUrls, ...(await urlsOfMembers(context, member, running, signal))];
  const unresolved = await findUnresolved([...new Set(members.flat())], signal);
  signal.throwIfAborted();
  if (unresolved.length === 0) return ok(ID, 'this host resolves the known peer URLs');
  const text = `this host cannot resolve the names in these peer URLs: ${unresolved.sort().join(', ')}`;
  if (running?.contained === true) {
    const doubt = `${text}. etcd runs in a container, which can have another resolver`;
    return member.quorum === 'yes' ? skipped(ID, doubt) : warn(ID, doubt, HINT);
  }
  const isCutOff = members.some((urls) => urls.every((url) => unresolved.includes(url)));
  return isCutOff ? fail(ID, text, HINT) : warn(ID, text, HINT);
}

/** `--initial-cluster` is the last choice, because it can name members that were removed. */
async function urlsOfMembers(
  { etcd, agent }: DoctorContext,
  { quorum }: EtcdFacts['member'],
  running: Exclude<EtcdFacts['process'], AgentError>,
  signal: AbortSignal,
): Promise<(readonly string[])[]> {
  const listed = quorum === 'yes' ? await etcd.members(signal).catch(() => undefined) : undefined;
  const members = listed?.members ?? agent?.knownMembers ?? [];
  if (members.length > 0) return members.map(({ peerUrls }) => peerUrls);
  return running?.settings.initialCluster.map(({ url }) => [url]) ?? [];
}
