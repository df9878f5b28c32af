import type { Command } from 'commander';
import { NO_LOG } from '../../base/log/log.ts';
import type { AgentStatus, ControlResult, JoinResult } from '../../formats/methods/control.ts';
import type { JoinDecision, JoinPlan } from '../../formats/recovery/membership.ts';
import { NEW_CLUSTER_COMMAND, STATUS_COMMAND } from '../../health/advice/commands/commands.ts';
import { wholeId } from '../ids/whole-id.ts';
import type { RunInSession, Session } from '../session.ts';
import type { Paint } from '../terminal/colour.ts';
import { confirmChange, requirePrompt, type Consequences } from '../terminal/confirm.ts';
import { formatFields, indent } from '../terminal/table.ts';
import { forgetAgent, type ForgetOptions } from './forget.ts';

interface StartOptions {
  readonly newCluster?: boolean;
  readonly yes?: boolean;
}

interface JoinOptions {
  readonly stopEtcd?: boolean;
  readonly enlarge?: boolean;
  readonly yes?: boolean;
}

const STOP_ETCD = 'stop etcd if it runs on this host but does not respond, or serves an empty cluster';

/** `lifeboat member …` */
export function addMemberCommands(program: Command, run: RunInSession): void {
  const member = program.command('member').description('Make this host a member of its cluster again');
  member
    .command('start')
    .description('Start etcd on this host')
    .option('--new-cluster', 'start without data: only for a new cluster, never after a loss of data')
    .option('--yes', 'do not prompt')
    .action((options: StartOptions, command: Command) =>
      run(command, (session) => startMember(session, options)),
    );
  member
    .command('unfence')
    .description('Lift the fence of a restore that never took place, and ignore reports about it')
    .argument('<operation>', 'ID of the restore, as in `lifeboat status`')
    .option('--yes', 'do not prompt')
    .action((operation: string, options: Pick<StartOptions, 'yes'>, command: Command) =>
      run(command, (session) => unfenceMember(session, operation, options)),
    );
  member
    .command('rejoin')
    .description(
      'Rejoin the cluster when a restore superseded this member, its data is lost, or etcd fails on it',
    )
    .option('--stop-etcd', STOP_ETCD)
    .option('--enlarge', 'add this new host as one more member, although another member is down')
    .option('--yes', 'do not prompt')
    .action((options: JoinOptions, command: Command) =>
      run(command, (session) =>
        joinCluster(session, options.enlarge === true ? { enlarge: true } : {}, options),
      ),
    );
  member
    .command('replace')
    .description('Replace a lost member with this host while the cluster has quorum')
    .argument('<name>', 'name of the lost host: that of its etcd member or of its agent')
    .option('--stop-etcd', STOP_ETCD)
    .option('--yes', 'do not prompt')
    .action((replace: string, options: JoinOptions, command: Command) =>
      run(command, (session) => joinCluster(session, { replace }, options)),
    );
  member
    .command('forget')
    .description('Remove the agent of a host that left the cluster from the peers of all agents')
    .argument('<name>', 'name of the agent, as in `lifeboat status`')
    .option(
      '--distrust [time]',
      'distrust the off-site copies that it stored after this time: 2026-11-23T15:00Z, 3d, now; never to undo',
    )
    .option('--former-keys', 'with --distrust: only the keys that it had before; the agent stays a peer')
    .option('--yes', 'do not prompt')
    .action((name: string, options: ForgetOptions, command: Command) =>
      run(command, (session) => forgetAgent(session, name, options)),
    );
  member
    .command('check-data')
    .description("Fence this node if it has lost the data of etcd; the kubelet's unit runs this")
    .action((_options: unknown, command: Command) => run(command, checkData));
}

async function checkData(session: Session): Promise<number> {
  const { checkBeforeKubelet } = await import('../../recovery/start-guard/check-before-kubelet.ts');
  const { clock } = session.surroundings;
  const fenced = await checkBeforeKubelet(
    await session.readConfig(),
    { clock, log: NO_LOG },
    new AbortController().signal,
  );
  session.print({ fenced }, () =>
    fenced
      ? [
          'This node has lost the data of etcd, so etcd and the control plane stay stopped.',
          `Next: \`${STATUS_COMMAND}\` (for a new cluster: \`${NEW_CLUSTER_COMMAND}\`)`,
        ]
      : ['This node needs no fence against lost data.'],
  );
  return fenced ? 1 : 0;
}

async function startMember(session: Session, { newCluster = false, yes }: StartOptions): Promise<number> {
  const { requestedBy } = session.surroundings;
  if (newCluster && yes !== true) {
    requirePrompt(session, yes);
    const { etcd } = await session.call('status', {});
    if (etcd.problem !== undefined) session.print(etcd.problem, (problem) => [problem]);
    const consequences = {
      action: 'Start etcd without data, or keep the new cluster that it has founded',
      hosts: await session.thisHost(),
      lost: 'if this host had data: all data, when an empty cluster replaces it',
    };
    await confirmChange(session, { consequences, question: 'Start a new cluster?', yes });
  }
  const result = await session.call('member.start', { newCluster, requestedBy });
  session.print(result, ({ pid }) => [`etcd was started${pid === undefined ? '' : `, process ${pid}`}`]);
  return 0;
}

async function unfenceMember(
  session: Session,
  typed: string,
  { yes }: Pick<StartOptions, 'yes'>,
): Promise<number> {
  const { requestedBy } = session.surroundings;
  requirePrompt(session, yes);
  const operation = await wholeId(session, 'operations', typed);
  const consequences = {
    action: `Ignore restore ${operation}, and start etcd`,
    hosts: await session.thisHost(),
    lost: 'nothing. If the restore did take place, clients get outdated data',
  };
  await confirmChange(session, { consequences, question: 'Ignore this restore?', yes });
  const result = await session.call('member.unfence', { operation, requestedBy });
  session.print(result, ({ etcdRuns }) => [
    `this host ignores restore ${operation}`,
    etcdRuns ? 'etcd is running' : 'etcd is not running. Next: lifeboat member start',
  ]);
  return 0;
}

/** Shows the steps, asks for confirmation, and follows them to their end. */
async function joinCluster(
  session: Session,
  input: { readonly replace?: string; readonly enlarge?: boolean },
  { stopEtcd = false, yes }: JoinOptions,
): Promise<number> {
  const { requestedBy } = session.surroundings;
  const planned = await session.call('member.plan', { ...input, stopEtcd });
  // With `-o json`, the only document is the result.
  if (!session.isJson) session.print(planned, joinPlanText);
  const consequences = joinConsequences(planned.plan, await session.thisHost());
  await confirmChange(session, { consequences, question: 'Continue?', yes });
  const result = await session.call('member.join', { planHash: planned.plan.hash, requestedBy });
  if (result.forgotten !== undefined)
    await untilReconnected(session, result.forgotten, planned.plan.decided.through);
  session.print(result, joinResultText);
  return 0;
}

const RECONNECT_MS = 15_000;
/** Between two requests, the agent has the time to apply its new list of peers. */
const POLL_MS = 700;

/** Waits until the agent runs without the forgotten peers, so that the next command finds it. Gives up silently. */
async function untilReconnected(
  session: Session,
  forgotten: readonly string[],
  others: readonly string[],
): Promise<void> {
  const { clock, stdoutGone } = session.surroundings;
  const endMs = clock.now() + RECONNECT_MS;
  const isSettled = ({ name, state }: AgentStatus['peers'][number]): boolean =>
    !forgotten.includes(name) && (state === 'connected' || !others.includes(name));
  while (clock.now() < endMs) {
    await clock.sleep(POLL_MS, stdoutGone);
    const status = await session.call('status', {}).catch(() => undefined);
    if (status?.peers.every(isSettled) === true) return;
  }
}

function joinConsequences({ decided, setAside }: JoinPlan, hosts: string): Consequences {
  const { kind, clusterId, memberName } = decided;
  return {
    action:
      kind === 'replace'
        ? `Replace a lost member of cluster ${clusterId} with this host`
        : `Add member ${memberName} to cluster ${clusterId} again, without data`,
    hosts,
    lost: setAside.length === 0 ? 'nothing: this host has no data' : 'nothing: its data is set aside',
  };
}

/** Lists what joining will change on this host and in the cluster. */
function joinPlanText({ plan, done, failure }: ControlResult<'member.plan'>, paint: Paint): string[] {
  const { decided, id, setAside, etcd } = plan;
  const { clusterId, memberName, peerUrls, through } = decided;
  return [
    ...(done === undefined
      ? []
      : [paint('bold', `Continues ${id}. Finished steps: ${done.join(', ') || 'none'}`)]),
    ...formatFields([
      ['last error', failure === undefined ? undefined : `${failure.code}: ${failure.message}`],
      ['cluster', `${clusterId}, through ${through.join(', ')}`],
      ['member', `${memberName} at ${peerUrls.join(', ')}`],
      ['etcd', etcd?.evidence],
      ['current data', currentDataText(plan)],
    ]),
    '',
    paint('bold', 'Steps'),
    ...indent(stepsOf(plan).map((step, index) => `${index + 1}. ${step}`)),
    '',
    `The cluster will have ${decided.voters} voting members.`,
    ...(setAside.length === 0
      ? []
      : ['The old data stays on this host. Only `lifeboat restore clean` removes it.']),
    ...insteadText(plan, paint),
  ];
}

function currentDataText({ decided: { replaces, etcdIs }, setAside }: JoinPlan): string {
  if (replaces !== undefined) return `member ${replaces.memberId} of cluster ${replaces.clusterId}`;
  if (setAside.length === 0) return 'none';
  return etcdIs === undefined ? 'none: this host is wiped' : 'present, but its member ID cannot be read';
}

/** Names the alternative if the current data may be good. */
function insteadText({ decided: { etcdIs }, etcd }: JoinPlan, paint: Paint): string[] {
  if (etcd === undefined) return [];
  const note = paint('yellow', 'note');
  return etcdIs === 'stopped'
    ? [
        '',
        `${note}  etcd is only stopped, so its data may be good. To keep it, start etcd instead: ${etcd.instead}`,
      ]
    : [
        '',
        `${note}  The data may be good if etcd fails for another reason: a setting, a full disk, a port in use.`,
        `      Then fix the cause instead. See the log: ${etcd.instead}`,
      ];
}

function stepsOf({ decided, setAside }: ControlResult<'member.plan'>['plan']): string[] {
  return [
    'Stop etcd on this host, and prevent it from starting until the last step',
    ...setAside.map(({ from, to }) => `Move ${from} to ${to}`),
    ...decided.remove.map(
      ({ id, name, why }) => `Remove member ${name || id} (${id}) from the cluster: ${why}`,
    ),
    entryStep(decided),
    'Start etcd once to join the cluster, then start it with its supervisor',
    ...(decided.asLearner ? ['Promote the learner to a voting member when its data is up to date'] : []),
    ...(decided.forget ?? []).map((name) => `Forget the agent ${name}. Its off-site copies stay trusted`),
  ];
}

function entryStep({ reuse, asLearner }: JoinDecision): string {
  const as = asLearner ? 'a learner' : 'a voting member';
  return reuse === undefined
    ? `Add this host to the cluster as ${as}`
    : `Use the existing member entry ${reuse} (${as} that never started)`;
}

function joinResultText(result: JoinResult, paint: Paint): string[] {
  const { clusterId, memberId, setAside, forgotten = [], stillPeers = [] } = result;
  return [
    `${paint('green', 'joined')}  this host is voting member ${memberId ?? ''} of cluster ${clusterId}`,
    ...setAside.map(({ to }) => `old data: ${to} (remove it with \`lifeboat restore clean\`)`),
    ...forgotten.map((name) => `${name} is no longer a peer`),
    ...stillPeers.map(
      (name) =>
        `${paint('yellow', 'next')}  Remove ${name} from \`mesh.peers\` on all hosts, and run \`systemctl reload lifeboat.service\` there. Until then, a restore needs \`--without ${name}\``,
    ),
    `${paint('bold', 'next')}  \`lifeboat doctor --all\` checks the result, and whether etcd starts at the next boot`,
  ];
}
