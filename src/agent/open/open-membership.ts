import { AgentError } from '../../base/agent-error.ts';
import type { EtcdMember } from '../../etcd/client/cluster.ts';
import { readConnectedIds } from '../../etcd/client/peer-links.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { directoriesOf, memberPathsOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import type { KnownMember } from '../../formats/generation.ts';
import type { MemberFacts } from '../../formats/membership.ts';
import type { PeerHandlers } from '../../formats/peer-methods.ts';
import { HistoryExchange } from '../../health/history/exchange.ts';
import { collectFacts } from '../../health/survey/collect-facts.ts';
import { checksReconfiguration } from '../../host/discovery/etcd-settings.ts';
import { findRunningEtcd } from '../../host/discovery/next-settings.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { backupsOnly } from '../../host/supervisor/backups-only.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import { FenceController } from '../../recovery/fence/fence-controller.ts';
import { quorumOfRunningEtcd } from '../../recovery/fence/running-quorum.ts';
import { JoinRunner } from '../../recovery/rejoin/join-runner.ts';
import { planJoin } from '../../recovery/rejoin/plan-join.ts';
import { factsOfMember, memberMethods } from '../../recovery/rejoin/serve-members.ts';
import type { Operations } from '../../recovery/restore/operations.ts';
import { answerKnownMember } from '../../recovery/start-guard/known-member.ts';
import { LostDataFence } from '../../recovery/start-guard/lost-data-fence.ts';
import { ReturnedData } from '../../recovery/start-guard/returned-data.ts';
import { settleStart } from '../../recovery/start-guard/settle-start.ts';
import { markChanged } from '../../recovery/start-guard/start-guard.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import { planner } from '../parts/planner.ts';
import { etcdOptions, settingsCheck } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { formerAgents } from './forget-replaced.ts';
import { membersOfPeers, readJoinFacts } from './join-facts.ts';
import { openAgentExchange } from './open-agent-list.ts';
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
