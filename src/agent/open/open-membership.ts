import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { EtcdMember } from '../../etcd/client/grpc-calls/cluster.ts';
import { readConnectedIds } from '../../etcd/client/http-pages/peer-links.ts';
import { hasEtcdData, localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { directoriesOf, memberPathsOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import type { KnownMember } from '../../formats/cluster/generation.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import type { HostFacts } from '../../formats/recovery/host-facts.ts';
import type { MemberFacts } from '../../formats/recovery/membership.ts';
import { hasWrites, isBlank } from '../../health/assessment/members/member-logs.ts';
import { HistoryExchange } from '../../health/history/exchange.ts';
import { historyStatus } from '../../health/history/history-status.ts';
import { membersOfAgents, type MemberOfAgent } from '../../health/history/members-of-agents.ts';
import { readMemberData } from '../../health/member-data/read-member-data.ts';
import { collectFacts } from '../../health/survey/collect-facts.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { checksReconfiguration } from '../../host/discovery/launch/etcd-settings.ts';
import { findRunningEtcd } from '../../host/discovery/mismatches/next-settings.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { backupsOnly } from '../../host/supervisor/backups-only.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import { FenceController } from '../../recovery/fence/fence-controller.ts';
import { quorumOfRunningEtcd } from '../../recovery/fence/running-quorum.ts';
import type { JoinCircumstances } from '../../recovery/rejoin/decide-join.ts';
import { JoinRunner } from '../../recovery/rejoin/join-runner.ts';
import type { FormerAgents } from '../../recovery/rejoin/join-steps.ts';
import { observeEtcd } from '../../recovery/rejoin/observe-etcd.ts';
import { planJoin } from '../../recovery/rejoin/plan-join.ts';
import { factsOfMember, memberMethods } from '../../recovery/rejoin/serve-members.ts';
import type { Operations } from '../../recovery/restore/runner/operations.ts';
import { answerKnownMember } from '../../recovery/start-guard/known-member.ts';
import { LostDataFence } from '../../recovery/start-guard/lost-data-fence.ts';
import { ReturnedData } from '../../recovery/start-guard/returned-data.ts';
import { settleStart } from '../../recovery/start-guard/settle-start.ts';
import { markChanged } from '../../recovery/start-guard/start-guard.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import { planner } from '../parts/planner.ts';
import { requireConfiguredEtcd, requireCredentials } from '../parts/require-configured-etcd.ts';
import { etcdOptions, settingsCheck } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { exchangeAgents, openAgentExchange } from './open-agent-list.ts';
import type { LocalParts } from './open-local-parts.ts';
import { openSignerExchange } from './open-signers.ts';

const CHECK_INTERVAL_MS = 15_000;
/** Used while etcd waits for answers from other agents. */
const WAITING_INTERVAL_MS = 2000;

interface Running {
  readonly operations: Operations;
  readonly methods: PeerMethods;
  readonly mesh: Mesh;
}

export interface MembershipParts {
  readonly fence: Pick<FenceController, 'view'>;
  readonly joins: JoinRunner;
}

/**
 * Exchanges the restore history with the peers and keeps a superseded member stopped. Rejoins the cluster on request of
 * the operator.
 */
export function openMembership(
  options: AgentOptions,
  base: LocalParts & Pick<AgentParts, 'agentList' | 'signerList'>,
  running: Running,
  opened: ShutdownStack,
): MembershipParts {
  const { config, log } = options;
  const { history, supervisor, etcd } = base;
  const { operations, methods } = running;
  const identity = (signal: AbortSignal) => localIdentity(config.etcd, signal);
  const gossip = new HistoryExchange({ history, identity, call: methods.call, log });
  const agents = openAgentExchange(base.agentList, methods, log);
  const signers = openSignerExchange({ ...base, config, log }, methods);
  const joins = openJoins(options, base, running);
  const isBound = (): boolean => operations.boundBy !== undefined || joins.unfinished !== undefined;
  const fence = new FenceController({
    ...base,
    identity,
    quorum: (signal) =>
      quorumOfRunningEtcd({ etcd, planner: planner({ ...base, config, call: methods.call }) }, signal),
    generations: () => history.record.generations,
    peerIdentities: () => gossip.peerIdentities,
    peerCount: config.mesh.peers.length,
    isBound,
    log,
  });
  const member = { agent: config.agent.name, etcd, identity, stray: base.stray };
  methods.serve({
    ...memberMethods(member, () => membersOfPeers(config, history)),
    ...joinMethods(joins, config, supervisor),
    ...knownMemberMethod(config.etcd, history, (signal) => factsOfMember(member, signal)),
    'generation.exchange': async (peer, params, signal) => {
      const answer = await gossip.serve(peer, params, signal);
      wake();
      return answer;
    },
  });
  const { controlsEtcd } = configuredKind(config);
  operations.guards.add(refuseOperations.bind(undefined, config, joins));
  opened.onClose('joins', () => joins.close());
  const settle = (signal: AbortSignal) =>
    settleStart({ ...settledParts(options, base), identity, call: methods.call }, signal);
  const check = async (signal: AbortSignal): Promise<number> => {
    if (operations.boundBy !== undefined) await joins.abandon();
    if (operations.views().length > 0 || joins.wasBegun) await markChanged(config.agent.stateDir);
    const isWaiting = controlsEtcd && !isBound() && (await settle(signal));
    const links = running.mesh.links().filter(({ state }) => state === 'connected');
    await gossip.exchange(links, signal);
    await signers.exchange(links, signal);
    await agents?.exchange(links, signal);
    if (controlsEtcd) await fence.reconcile(signal);
    return isWaiting ? WAITING_INTERVAL_MS : CHECK_INTERVAL_MS;
  };
  const wake = opened.repeat({ what: 'check the membership', everyMs: CHECK_INTERVAL_MS, step: check });
  wakeOnChanges(wake, { ...running, joins, history }, opened);
  const view = watchLostData(options, base, { ...running, joins, isBound, fence, wake }, opened);
  joins.resume();
  return { fence: view, joins };
}

function refuseOperations(config: AgentOptions['config'], joins: JoinRunner): void {
  const agent = config.agent.name;
  if (!configuredKind(config).controlsEtcd) throw backupsOnly(agent);
  if (!joins.isRunning) return;
  const message = `${agent} is rejoining its cluster (${joins.unfinished?.plan.id ?? ''})`;
  throw new AgentError('OPERATION_IN_PROGRESS', message);
}

interface Fencing extends Running {
  readonly joins: JoinRunner;
  readonly isBound: () => boolean;
  readonly fence: FenceController;
  readonly wake: () => void;
}

/** Has a loop of its own, because it must not wait for silent peers while a kubelet starts etcd. Returns both fences as one. */
function watchLostData(
  { config, log }: AgentOptions,
  base: LocalParts & Pick<AgentParts, 'agentList'>,
  fencing: Fencing,
  opened: ShutdownStack,
): MembershipParts['fence'] {
  const { supervisor, history } = base;
  const { kubelet, container, controlsEtcd } = configuredKind(config);
  const lost = new LostDataFence({
    ...base,
    agent: config.agent.name,
    hostCount: config.mesh.peers.length + 1,
    directories: directoriesOf(config.etcd),
    isBound: fencing.isBound,
    log,
    survey: async (signal) => {
      const asking = planner({ ...base, config, call: fencing.methods.call });
      return (await collectFacts(asking, asking.agents, signal)).facts;
    },
    kubelet,
    usesOtherData: kubelet === undefined ? container?.usesOtherData : () => kubelet.usesOtherData(),
    returned: new ReturnedData(memberPathsOf(config.etcd), base.clock),
    onlyWatches: !controlsEtcd,
  });
  const check = async (signal: AbortSignal): Promise<number> => {
    const waitMs = await lost.reconcile(signal);
    if ((await supervisor.fencedBy())?.by !== fencing.fence.view.fence?.by) fencing.wake();
    return waitMs;
  };
  const wake = opened.repeat({ what: 'check for lost data', everyMs: CHECK_INTERVAL_MS, step: check });
  wakeOnChanges(wake, { ...fencing, history }, opened);
  return {
    get view() {
      return { ...fencing.fence.view, isStray: lost.isStray };
    },
  };
}

function joinMethods(
  joins: JoinRunner,
  config: AgentOptions['config'],
  supervisor: LocalParts['supervisor'],
): Partial<PeerHandlers> {
  return {
    'member.links': async (_peer, _params, signal) => {
      const running = await findRunningEtcd(settingsCheck(config, supervisor), signal).catch(() => undefined);
      return {
        connectedIds: await readConnectedIds(etcdOptions(config), signal).catch(() => undefined),
        isStrict: running === undefined ? undefined : checksReconfiguration(running.launch),
      };
    },
    // A peer asks before it recommends a rejoin of this host.
    'member.check': async (_peer, _params, signal) => {
      await joins.check({ kind: 'rejoin' }, signal);
      return {};
    },
  };
}

function knownMemberMethod(
  directories: DataDirectories,
  history: LocalParts['history'],
  facts: (signal: AbortSignal) => Promise<MemberFacts>,
): Partial<PeerHandlers> {
  return {
    'member.known': async (peer, asked, signal) =>
      await answerKnownMember({ directories, history, facts }, { peer, asked }, signal),
  };
}

function settledParts(
  { config, log }: AgentOptions,
  { emptyStart: guard, startMarks: marks, supervisor }: LocalParts,
): Omit<Parameters<typeof settleStart>[0], 'identity' | 'call'> {
  const usesConfiguredData = (signal: AbortSignal) => configuredKind(config).usesConfiguredData(signal);
  return { guard, marks, supervisor, log, usesConfiguredData };
}

function openJoins(
  { config, log }: AgentOptions,
  base: LocalParts & Pick<AgentParts, 'agentList'>,
  { operations, methods }: Running,
): JoinRunner {
  const { clock, history, etcd, joinStore, agentList } = base;
  const own = (signal: AbortSignal) => readJoinFacts(config, base, signal);
  const kind = configuredKind(config);
  const peers = config.mesh.peers.map(({ name }) => name);
  return new JoinRunner({
    ...base,
    store: joinStore,
    directories: config.etcd,
    decide: (input, signal) =>
      planJoin({ self: config.agent.name, peers, own, call: methods.call, clock, log }, input, signal),
    insteadOfJoin: { stopped: kind.startCommand, failed: kind.logCommand },
    joinEtcd: async (signal) => ({
      ...(await kind.launchForJoin(signal)),
      stateDir: config.agent.stateDir,
      clock,
    }),
    boundBy: () => operations.boundBy,
    joined: async (clusterId) => {
      // The member has joined, also if etcd refuses the login of the agent. `watchCluster` reads the list later.
      const listed = await etcd.members(new AbortController().signal).catch(() => undefined);
      await history.recordCluster(clusterId, listed?.members.map(seenMember) ?? history.record.members ?? []);
    },
    formerAgents: formerAgents({ list: agentList, peers, call: methods.call, log }),
    call: methods.call,
    log,
  });
}

function seenMember({ id, name, peerUrls, clientUrls }: EtcdMember): KnownMember {
  return { id, name, peerUrls: [...peerUrls], clientUrls: [...clientUrls] };
}

function wakeOnChanges(
  wake: () => void,
  { joins, history, mesh, operations }: Running & Pick<AgentParts, 'joins' | 'history'>,
  opened: ShutdownStack,
): void {
  joins.onEnded(wake);
  const unbound = operations.onChange((operation) => {
    if (!operation.isActive) wake();
  });
  for (const stop of [mesh.onLinkChange(wake), history.onGenerationsChanged(wake), unbound])
    opened.onClose('listener', stop);
}

interface Forgetting {
  /** `undefined` if the configuration names the peers. Only the operator can remove one then. */
  readonly list: AgentList | undefined;
  readonly peers: readonly string[];
  readonly call: CallAgent;
  readonly log: Log;
}

/** Forgets the agents of replaced hosts like `lifeboat member forget`, and tells the peers at once. */
function formerAgents({ list, peers, call, log }: Forgetting): FormerAgents {
  const isPeer = (name: string): boolean => list?.find(name)?.url !== undefined;
  return {
    isPeer,
    forget: async (names, requestedBy, signal) => {
      if (list === undefined) return;
      for (const name of names.filter(isPeer)) await list.forget(name, requestedBy);
      const tell = async (peer: string): Promise<void> => {
        await exchangeAgents({ list, call }, peer, signal).catch((error: unknown) => {
          // The regular exchange repeats it.
          log.warn({ peer, error: messageOf(error) }, 'cannot tell a peer of a replaced agent; retrying');
        });
      };
      await Promise.all(peers.filter(isPeer).map(tell));
    },
  };
}

/** The limit of the message. */
const MOST_MEMBERS = 64;

/** Reads the facts about this host that decide how it joins. */
async function readJoinFacts(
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
function membersOfPeers({ mesh }: Config, { record }: LocalParts['history']): MemberOfAgent[] {
  const peerMembers = Object.entries(record.peers ?? {}).map(([agent, member]) => ({ agent, ...member }));
  return membersOfAgents({ peerMembers, generations: record.generations })
    .filter(({ clusterId }) => clusterId === record.clusterId)
    .filter(({ agent }) => mesh.peers.some(({ name }) => name === agent))
    .slice(0, MOST_MEMBERS);
}
