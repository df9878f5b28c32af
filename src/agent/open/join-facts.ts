import { hasEtcdData, localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { directoriesOf, memberPathsOf } from '../../etcd/data-directory/paths.ts';
import type { HostFacts } from '../../formats/host-facts.ts';
import { hasWrites, isBlank } from '../../health/assessment/member-logs.ts';
import { historyStatus } from '../../health/history/history-status.ts';
import { membersOfAgents, type MemberOfAgent } from '../../health/history/members-of-agents.ts';
import { readMemberData } from '../../health/member-data/read-member-data.ts';
import type { Config } from '../../host/config/config-schema.ts';
import type { JoinCircumstances } from '../../recovery/rejoin/decide-join.ts';
import { observeEtcd } from '../../recovery/rejoin/observe-etcd.ts';
import { requireConfiguredEtcd, requireCredentials } from '../parts/require-configured-etcd.ts';
import type { LocalParts } from './open-local-parts.ts';

/** The limit of the message. */
const MOST_MEMBERS = 64;

/** Reads the facts about this host that decide how it joins. */
export async function readJoinFacts(
  config: Config,
  { supervisor, etcd, history, clock, verifier, stray, ownLog }: LocalParts,
  signal: AbortSignal,
): Promise<Omit<JoinCircumstances, 'peers'>> {
  await requireConfiguredEtcd(config, { supervisor, etcd, history }, signal);
  await requireCredentials(config, { supervisor, clock }, signal);
  const source = { files: memberPathsOf(config.etcd), own: config.etcd, verifier };
  const watched = { supervisor, etcd, directories: directoriesOf(config.etcd), clock };
  const wasBlank = unusedOf((await readMemberData(source, signal)).data) === 'blank';
  const isStray = await stray.isStray(signal);
  const localEtcd = await observeEtcd({ ...watched, isBlank: wasBlank || isStray }, signal);
  // etcd can have written while it was watched.
  const { data, isWiped } = await readMemberData(source, signal);
  const identity = await localIdentity(config.etcd, signal);
  const { generations } = history.record;
  return {
    memberName: config.etcd.memberName,
    peerUrls: config.etcd.peerUrls,
    identity,
    localEtcd,
    formerMembers: membersOfAgents({ generations }).filter(({ agent }) => agent === config.agent.name),
    hasData: isWiped !== true && (await hasEtcdData(config.etcd)),
    committedRevision: localEtcd.runs === 'yes' ? undefined : data?.committedRevision,
    status: identity === undefined ? undefined : historyStatus(identity, generations),
    // Like a blank log, a refilled one is no reason to start the member again.
    unused: (await ownLog?.isRefilled(signal)) === true ? 'blank' : unusedOf(data),
    isFoundedAlone: data?.isFoundedAlone === true,
    isStray,
  };
}

function unusedOf(data: HostFacts['data']): JoinCircumstances['unused'] {
  if (data === undefined || hasWrites(data)) return undefined;
  return isBlank(data) ? 'blank' : 'empty';
}

/** Returns the last known members on the hosts of the present peers. */
export function membersOfPeers({ mesh }: Config, { record }: LocalParts['history']): MemberOfAgent[] {
  const peerMembers = Object.entries(record.peers ?? {}).map(([agent, member]) => ({ agent, ...member }));
  return membersOfAgents({ peerMembers, generations: record.generations })
    .filter(({ clusterId }) => clusterId === record.clusterId)
    .filter(({ agent }) => mesh.peers.some(({ name }) => name === agent))
    .slice(0, MOST_MEMBERS);
}
