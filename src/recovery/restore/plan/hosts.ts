import { AgentError } from '../../../base/errors/agent-error.ts';
import { majorityOf } from '../../../base/majority.ts';
import type { HostFacts, SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import type { UndoHost, PlanHost } from '../../../formats/recovery/plan.ts';

type SetAsideData = NonNullable<SetAsideFacts['data']>;

/**
 * Returns the most advanced set-aside database of a cluster. Everything in it was committed, and
 * the other members catch up with it.
 */
export function mostAdvanced(
  setAside: readonly SetAsideFacts[],
  clusterId: string,
): (SetAsideData & { readonly path: string }) | undefined {
  return setAside
    .flatMap(({ path, data }) => (data?.clusterId === clusterId ? [{ ...data, path }] : []))
    .sort((a, b) => b.revision - a.revision || (b.appliedIndex ?? 0) - (a.appliedIndex ?? 0))[0];
}

interface HostAsFound {
  readonly host: HostFacts;
  readonly setAside: SetAsideFacts | undefined;
}

/** Decides what an undo does on one host, with the reason if the host does not serve afterwards. */
export function undoHost(
  { host, setAside }: HostAsFound,
  old: Pick<SetAsideData, 'clusterId' | 'members'>,
): UndoHost {
  const named = planHost(host);
  // Prefer the present data: the set-aside data is older.
  if (host.clusterId === old.clusterId && host.memberId !== undefined) {
    return {
      ...named,
      action: 'keep',
      why: `its present data already belongs to member ${host.memberId} of that cluster`,
    };
  }
  const data = setAside?.data;
  if (data?.clusterId !== old.clusterId)
    return { ...named, action: 'vacate', why: describeSetAside(setAside) };
  const why = whyNotServing(data, old.members, host);
  const { memberId, revision } = data;
  return why === undefined
    ? { ...named, action: 'swap', memberId, revision }
    : { ...named, action: 'vacate', why };
}

function describeSetAside({ path, data, problem }: Partial<SetAsideFacts> = {}): string {
  if (data !== undefined) return `${path ?? 'the set-aside data'} belongs to cluster ${data.clusterId}`;
  return problem ?? 'its set-aside data is unknown';
}

function whyNotServing(
  { memberId, isAtOwnUrl }: SetAsideData,
  members: SetAsideData['members'],
  { peerUrls }: HostFacts,
): string | undefined {
  const member = members.find(({ id }) => id === memberId);
  if (member === undefined)
    return `its set-aside data belongs to member ${memberId}, which was removed from the cluster`;
  if (member.isLearner === true)
    return 'its set-aside member is a learner, and a learner cannot be checked after the start';
  if (isAtOwnUrl === true || member.peerUrls.some((url) => peerUrls.includes(url))) return undefined;
  return `its set-aside member has the peer URLs ${member.peerUrls.join(', ')}, but the host now has ${peerUrls.join(', ')}`;
}

/**
 * Returns how many members the old cluster may lose after the undo and still keep its quorum.
 *
 * @throws {AgentError} `UNDO_INCOMPLETE`, with the state of each host, if too few members can
 *   serve.
 */
export function toleranceOf(
  { clusterId, members }: Pick<SetAsideData, 'clusterId' | 'members'>,
  hosts: readonly UndoHost[],
): number {
  const voters = members.filter(({ isLearner }) => isLearner !== true).length;
  const needed = majorityOf(voters);
  const swapped = hosts.flatMap((host) => (host.action === 'swap' ? [host] : []));
  const distinct = new Set(swapped.map(({ memberId }) => memberId)).size;
  if (distinct === swapped.length && distinct >= needed) return distinct - needed;
  const found = hosts.map((host) =>
    host.action === 'swap'
      ? `${host.agent} has member ${host.memberId}`
      : `${host.agent} has no usable member: ${host.why}`,
  );
  throw new AgentError(
    'UNDO_INCOMPLETE',
    `cluster ${clusterId} had ${voters} voting members, and a quorum needs ${needed} of them: ${found.join('; ')}`,
    { details: { hosts: hosts.filter(({ action }) => action !== 'swap').map(({ agent }) => agent) } },
  );
}

/**
 * An etcd can run on deleted files. Then nothing can be set aside, and a rollback has nothing to
 * start.
 */
export function plannedState({ found, isWiped }: HostFacts): PlanHost['found'] {
  return found === 'running' && isWiped === true ? 'absent' : found;
}

/** Returns the fields of a host that every plan contains. */
export function planHost(host: HostFacts): PlanHost {
  const { agent, journalId, memberName, peerUrls, dataDir, walDir, etcdVersion } = host;
  const found = plannedState(host);
  return {
    agent,
    journalId,
    memberName,
    peerUrls,
    dataDir,
    found,
    ...(walDir === undefined ? {} : { walDir }),
    ...(etcdVersion === undefined ? {} : { etcdVersion }),
  };
}
