import type { Command } from 'commander';
import { FUTURE_DATES_HINT, futureDatesText } from '../../backup/catalog/ranking/dates.ts';
import { unusableSnapshotsText } from '../../backup/catalog/storage/unusable-snapshots.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { formatAge } from '../../base/text/age.ts';
import { formatTime } from '../../base/text/moment-text.ts';
import { formatBytes, formatCount, formatDuration } from '../../base/text/units.ts';
import { noAnswerText } from '../../base/time/within-time.ts';
import { memberDirOf } from '../../etcd/data-directory/paths.ts';
import type { RecoveryVerdict } from '../../formats/log/log-status.ts';
import type { AgentStatus } from '../../formats/methods/control.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import { snapshotAheadText, type SnapshotAhead } from '../../health/advice/actions/find-snapshot-ahead.ts';
import { BY_HAND_TEXT, STATUS_COMMAND } from '../../health/advice/commands/commands.ts';
import { isAboutLostData } from '../../health/advice/stopped-etcd/describe-fence.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import {
  coveredText,
  rangeText,
  timeGapsOf,
  timeRangesOf,
} from '../../health/assessment/protection/covered-text.ts';
import { riskText } from '../../health/assessment/protection/writes-at-risk.ts';
import { shortIdOf } from '../ids/match-id.ts';
import { operationBlock } from '../restore/operation-block.ts';
import type { RunInSession, Session } from '../session.ts';
import { interruptedBy } from '../stop-signals.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { LiveBlock } from '../terminal/live-block.ts';
import { progressLine } from '../terminal/progress-line.ts';
import { formatFields, formatTable, indent, type Field } from '../terminal/table.ts';
import { formatSnapshotAge } from '../terminal/times.ts';
import { adviceText, clusterStatusText, workLines } from './cluster-status.ts';
import { problemLines, problemTitle } from './problem-text.ts';

const CLUSTER_TIMEOUT_MS = 5000;
/** Each update costs every host about 100 ms of CPU time. */
const WATCH_INTERVAL_MS = 5000;

/** `lifeboat status` */
export function addStatusCommand(program: Command, run: RunInSession): void {
  program
    .command('status')
    .description('Show the status of etcd, snapshots, peers and restores')
    .option('--all', 'show the cluster: each host in one line, and what to do next')
    .option('--watch', 'like --all, and update the output until you press Ctrl-C')
    .action((options: { readonly all?: true; readonly watch?: true }, command: Command) =>
      run(command, async (session) => {
        if (options.watch === true) await watchCluster(session);
        else await (options.all === true ? showCluster(session) : showHost(session));
        return 0;
      }),
    );
}

async function showCluster(session: Session): Promise<void> {
  const status = await session.call('cluster.status', {});
  session.print(status, (_, paint) => clusterStatusText(status, paint, session.isVerbose));
}

/** On a terminal, redraws the output in place. The last output stays. */
async function watchCluster(session: Session): Promise<void> {
  const { clock, signals, stdoutGone, terminal } = session.surroundings;
  using interruption = interruptedBy(['SIGINT', 'SIGTERM', 'SIGHUP'], signals);
  const signal = AbortSignal.any([interruption.signal, stdoutGone]);
  const isEnded = (): boolean => signal.aborted;
  const isRedrawn = terminal.stdout.isTTY === true && !session.isJson;
  const block = isRedrawn ? new LiveBlock(terminal.stdout) : undefined;
  while (!isEnded()) {
    try {
      const status = await session.call('cluster.status', {}, { signal });
      const lines = clusterStatusText(status, session.paint, session.isVerbose);
      if (block === undefined) session.print(status, () => [...lines, '']);
      else block.show(session.shown(lines));
      await clock.sleep(WATCH_INTERVAL_MS, signal);
    } catch (error) {
      if (!isEnded()) throw error;
    }
  }
}

async function showHost(session: Session): Promise<void> {
  if (session.isJson) {
    session.printJson(await session.call('status', {}));
    return;
  }
  const [status, cluster] = await Promise.all([session.call('status', {}), askCluster(session)]);
  const nowMs = session.surroundings.clock.now();
  session.print(status, (_, paint) =>
    'unknown' in cluster
      ? [
          ...statusText(status, nowMs, withoutGreen(paint)),
          ...workLines({ hosts: [status] }).flatMap((line) => ['', line]),
          ...problemLines(status.problems ?? [], paint),
          ...unknownAdviceText(cluster.unknown, paint),
        ]
      : [
          ...statusText(status, nowMs, isProvenWritable(status, cluster) ? paint : withoutGreen(paint)),
          ...(cluster.doubt === undefined ? [] : ['', cluster.headline, cluster.doubt]),
          ...workLines(cluster).flatMap((line) => ['', line]),
          ...adviceText(cluster, paint),
        ],
  );
}

/** A silent etcd delays the facts of the cluster, and just then the operator needs their advice. */
function unknownAdviceText(why: string, paint: Paint): string[] {
  return [
    '',
    paint('bold', 'next'),
    ...indent([
      `the advice for the cluster is unknown: ${why}`,
      ...commandLines([STATUS_COMMAND], paint, '  → '),
    ]),
  ];
}

function isProvenWritable({ etcd, problems = [] }: AgentStatus, cluster: ClusterStatus): boolean {
  const all = [...problems, ...(cluster.problems ?? [])];
  return (
    (etcd.isLearner === true ? cluster.quorum : quorumOfMember(etcd)) === 'yes' &&
    all.every(({ id, severity }) => severity !== 'critical' && id !== 'quota-unknown')
  );
}

/** At a glance, a few green words would say that all is well. */
function withoutGreen(paint: Paint): Paint {
  return (style, text) => (style === 'green' ? text : paint(style, text));
}

/** The status of this host must not wait for hosts that hang. */
async function askCluster(session: Session): Promise<ClusterStatus | { readonly unknown: string }> {
  const signal = AbortSignal.timeout(CLUSTER_TIMEOUT_MS);
  return await session.call('cluster.status', {}, { signal }).catch((error: unknown) => ({
    unknown: signal.aborted
      ? `${noAnswerText(CLUSTER_TIMEOUT_MS)}. The next command waits longer`
      : messageOf(error),
  }));
}

/** Formats the status of an agent, the most urgent sections first. */
export function statusText(status: AgentStatus, nowMs: number, paint: Paint): string[] {
  const sections = [
    { title: 'etcd', lines: formatFields(etcdFields(status.etcd, paint)) },
    { title: 'fence', lines: formatFields(fenceFields(status, nowMs, paint)) },
    { title: 'warnings', lines: warningLines(status.warnings ?? [], paint) },
    {
      title: 'snapshots',
      lines: formatFields([
        ...snapshotFields(status.snapshots, nowMs, paint),
        ...offsiteFields(status.offsite, nowMs, paint),
        ['at risk', status.atRisk && `${riskText(status.atRisk)}, if all disks failed now`],
        ['recovery', status.recovery && recoveryText(status.recovery, nowMs)],
      ]),
    },
    { title: 'log', lines: formatFields(logFields(status.log)) },
    { title: 'schedule', lines: formatFields(scheduleFields(status.schedule, nowMs)) },
    { title: 'test restores', lines: formatFields(testRestoreFields(status, nowMs)) },
    { title: 'peers', lines: peerLines(status.peers, nowMs, paint) },
    { title: 'readiness', lines: formatFields(readinessFields(status, paint)) },
    { title: 'audit log', lines: formatFields(auditFields(status.audit, paint)) },
    { title: 'restores', lines: status.operations.flatMap((view) => operationBlock(view, nowMs, paint)) },
  ];
  return [
    ...agentLines(status, nowMs, paint),
    ...(status.problems ?? []).map((problem) => problemTitle(problem, paint)),
    ...sections.flatMap(({ title, lines }) =>
      lines.length === 0 ? [] : ['', paint('bold', title), ...indent(lines)],
    ),
  ];
}

function agentLines(status: AgentStatus, nowMs: number, paint: Paint): string[] {
  const up = formatDuration(Math.max(0, nowMs - Date.parse(status.startedAt)));
  return [
    `${paint('bold', status.agent)}  release ${status.release}, process ${status.pid}, up ${up}, ${status.configFile}`,
  ];
}

function etcdFields(etcd: AgentStatus['etcd'], paint: Paint): (readonly [string, string | undefined])[] {
  const pid = etcd.pid === undefined ? '' : `, process ${etcd.pid}`;
  const version = etcd.version === undefined ? '' : `etcd ${etcd.version} at `;
  return [
    [
      'process',
      `${paint(etcd.process === 'running' ? 'green' : 'red', etcd.process)} (${etcd.supervisor}${pid})`,
    ],
    ['quorum', quorumOf(etcd, paint)],
    ['problem', etcd.problem],
    ['DATA LOST', etcd.snapshotAhead && paint('red', dataLostText(etcd.snapshotAhead, etcd.revision))],
    ['restore', etcd.restoresByHand === true ? BY_HAND_TEXT : undefined],
    ['held by', etcd.heldBy],
    ['endpoint', `${version}${etcd.endpoint}`],
    ['member', memberOf(etcd)],
    ['revision', etcd.revision === undefined ? undefined : formatCount(etcd.revision)],
    ['database', etcd.dbSizeBytes === undefined ? undefined : formatBytes(etcd.dbSizeBytes)],
    ['data dir', etcd.dataDir],
  ];
}

function dataLostText(ahead: SnapshotAhead, memberRevision = 0): string {
  return `${snapshotAheadText(ahead, memberRevision)}. Next: ${STATUS_COMMAND}`;
}

function quorumOf(etcd: AgentStatus['etcd'], paint: Paint): string {
  if (etcd.isLearner === true) return 'unknown: this member is a learner';
  return QUORUM_TEXTS[quorumOfMember(etcd)](paint);
}

const QUORUM_TEXTS = {
  yes: (paint: Paint) => paint('green', 'yes'),
  no: (paint: Paint) => paint('red', 'NO'),
  unknown: (paint: Paint) => paint('yellow', 'unknown'),
} as const;

function memberOf({ memberId, clusterId, leaderId, isLearner }: AgentStatus['etcd']): string | undefined {
  if (memberId === undefined) return undefined;
  const leader = isLearner === true ? ', a learner' : leaderId === memberId ? ', the leader' : '';
  return `${memberId} of cluster ${clusterId ?? 'unknown'}${leader}`;
}

/** Explains why the agent keeps etcd stopped on this host. */
function fenceFields({ fence, etcd }: AgentStatus, nowMs: number, paint: Paint): Field[] {
  if (fence === undefined) return [];
  const { state, operations, since, clusterId, memberId, newClusterId, problem, whyNotHeld, next } = fence;
  const member =
    memberId === undefined ? undefined : `member ${memberId} of cluster ${clusterId ?? 'unknown'}`;
  const which = operations.join(' and ');
  const states = {
    superseded: `FENCED: etcd stays stopped because restore ${which} superseded this member`,
    rejoining: `REJOINING: etcd stays stopped until this host has rejoined the cluster (${which})`,
    fork: `FORK: restores ${which} started from the same cluster, and no member is fenced`,
    rival: `TWO CLUSTERS: restore ${which} replaced the cluster of this member, but etcd still serves it`,
    reported: `REPORTED: restore ${which} superseded this member, but no majority of the hosts confirms it`,
  };
  const isLost = isAboutLostData(fence);
  const held = isLost ? lostDataState(state, etcd) : states[state];
  const notHeld = whyNotHeld && `NOT HELD: etcd can start, and the agent then stops it (${whyNotHeld})`;
  const byHand = `put your own copy in place of ${memberDirOf(etcd.dataDir)}, or change etcd.dataDir and restart the agent. When the data is complete, run \`lifeboat member start\``;
  return [
    ['state', paint('red', notHeld ?? held)],
    ['since', since === undefined ? undefined : formatAge(since, nowMs)],
    ['data', member],
    ['new cluster', newClusterId],
    ['problem', problem],
    ['next', commandLines(next, paint)],
    ['by hand', isLost && since !== undefined ? byHand : undefined],
  ];
}

function lostDataState(state: string, { process }: AgentStatus['etcd']): string {
  if (state !== 'rival') return 'FENCED: etcd stays stopped because this host has lost its data';
  return `DATA LOST: etcd on this host ${process === 'running' ? 'serves' : 'has the files of'} a cluster without your data`;
}

function warningLines(warnings: NonNullable<AgentStatus['warnings']>, paint: Paint): string[] {
  // Those with steps are among the problems.
  return warnings
    .filter(({ steps }) => steps === undefined)
    .flatMap(({ status, found, hint }) => [
      `${paint(status === 'fail' ? 'red' : 'yellow', '!')} ${found}`,
      ...(hint === undefined ? [] : [`  → ${hint}`]),
    ]);
}

function snapshotFields(
  snapshots: AgentStatus['snapshots'],
  nowMs: number,
  paint: Paint,
): (readonly [string, string | undefined])[] {
  const { directory, problem, count, freeBytes, newestVerified, futureDated, running } = snapshots;
  const unusableText = (found: typeof snapshots.damaged): string | undefined =>
    found && paint('red', unusableSnapshotsText(found.count, found.example));
  if (problem !== undefined) {
    return [
      ['stored', `unknown, in ${directory}`],
      ['PROBLEM', paint('red', problem)],
      ['running', running === undefined ? undefined : progressLine(running)],
    ];
  }
  return [
    ['stored', `${count ?? 0} in ${directory}, ${formatBytes(snapshots.totalBytes ?? 0)}`],
    ['free', freeBytes === undefined ? undefined : formatBytes(freeBytes)],
    [
      'newest verified',
      newestVerified === undefined
        ? 'none'
        : `${shortIdOf(newestVerified.id)}, ${formatSnapshotAge(newestVerified, nowMs)}, revision ${formatCount(newestVerified.revision)}`,
    ],
    [
      'WRONG DATE',
      futureDated &&
        paint('red', `${futureDatesText(futureDated.count, futureDated.example)}. ${FUTURE_DATES_HINT}`),
    ],
    ['DAMAGED', unusableText(snapshots.damaged)],
    ['TOO NEW', unusableText(snapshots.needUpgrade)],
    ['running', running === undefined ? undefined : progressLine(running)],
  ];
}

function offsiteFields(
  offsite: AgentStatus['offsite'],
  nowMs: number,
  paint: Paint,
): (readonly [string, string | undefined])[] {
  if (offsite === undefined) return [];
  const { newestAt, running, waiting, isReadOnly = false } = offsite;
  const none = isReadOnly ? 'no new ones: this host only reads the store' : 'none known';
  return [
    ['off-site copy', newestAt === undefined ? none : formatAge(newestAt, nowMs)],
    ['off-site now', running && `${progressLine(running)}, last progress ${formatAge(running.at, nowMs)}`],
    ['WAITS', waiting && paint('red', waiting.problem)],
    ['waits since', waiting && `${formatAge(waiting.since, nowMs)}, ${nextAttempt(waiting, nowMs)}`],
  ];
}

function recoveryText({ why, checkedAt }: RecoveryVerdict, nowMs: number): string {
  if (why !== undefined) return `not ensured. ${why}`;
  return checkedAt === undefined ? 'would work' : `would work, checked ${formatAge(checkedAt, nowMs)}`;
}

function logFields(log: AgentStatus['log']): Field[] {
  if (log === undefined) return [];
  const { covered, sizeBytes, uploader } = log;
  const lastGap = timeGapsOf(timeRangesOf(covered ?? [])).at(-1);
  return [
    ['goes back', covered === undefined ? 'unknown' : coveredText(covered)],
    ['last gap', lastGap && rangeText(lastGap)],
    ['size', sizeBytes === undefined ? undefined : formatBytes(sizeBytes)],
    ['uploaded by', uploader],
  ];
}

function nextAttempt({ nextAttemptAt }: { readonly nextAttemptAt: string }, nowMs: number): string {
  const waitMs = Date.parse(nextAttemptAt) - nowMs;
  return waitMs > 0 ? `next attempt in ${formatDuration(waitMs)}` : 'tries again now';
}

function scheduleFields(
  schedule: AgentStatus['schedule'],
  nowMs: number,
): (readonly [string, string | undefined])[] {
  if (schedule === undefined) return [['when', 'no schedule is configured']];
  const { cron, timeZone, next, last, dropped, missed, running } = schedule;
  const detail = last?.detail === undefined ? '' : `: ${last.detail}`;
  return [
    ['when', `${cron} (${timeZone})${running ? ', running now' : ''}`],
    ['next', next === undefined ? undefined : formatTime(next)],
    [
      'last',
      last === undefined
        ? 'no scheduled run yet'
        : `${last.outcome} ${formatAge(last.endedAt, nowMs)}${detail}`,
    ],
    ['not run', dropped + missed === 0 ? undefined : `${dropped} dropped, ${missed} missed`],
  ];
}

function testRestoreFields(
  { testRestores, snapshots }: AgentStatus,
  nowMs: number,
): (readonly [string, string | undefined])[] {
  if (testRestores === undefined) return [];
  const { newestBooted } = snapshots;
  return [
    [
      'newest tested',
      newestBooted === undefined
        ? 'none'
        : `${shortIdOf(newestBooted.id)}, ${formatSnapshotAge(newestBooted, nowMs)}`,
    ],
    ...scheduleFields(testRestores.schedule, nowMs),
    ['running', testRestores.running ? 'yes' : undefined],
  ];
}

/** Problems only: without one, the section is empty. */
function auditFields(audit: AgentStatus['audit'], paint: Paint): (readonly [string, string | undefined])[] {
  return [
    ['NOT WRITTEN', audit?.problem === undefined ? undefined : paint('red', audit.problem)],
    ['DAMAGED', audit?.damage === undefined ? undefined : paint('red', audit.damage)],
  ];
}

/** Reports whether this host is ready for a restore, and where it serves metrics. */
function readinessFields(
  { checks, monitoring }: AgentStatus,
  paint: Paint,
): (readonly [string, string | undefined])[] {
  const failed = (checks ?? []).filter(({ passed }) => !passed);
  const isUnknown = failed.every((check) => check.isUnknown === true);
  const notReady = isUnknown ? paint('yellow', 'unknown') : paint('red', 'NOT READY');
  const restore = failed.length === 0 ? paint('green', 'ready') : notReady;
  return [
    ['restore', checks === undefined ? undefined : restore],
    ...failed.map(({ check, message }) => [check, message.split('\n')[0]] as const),
    ['monitoring', monitoring === undefined ? undefined : monitoringText(monitoring, paint)],
  ];
}

function monitoringText({ listen, problem }: NonNullable<AgentStatus['monitoring']>, paint: Paint): string {
  return problem === undefined ? `http://${listen}/metrics` : paint('red', `NOT SERVED: ${problem}`);
}

const PEER_COLUMNS = [
  { header: 'PEER' },
  { header: 'LINK' },
  { header: 'SINCE' },
  { header: 'RELEASE' },
] as const;

function peerLines(peers: AgentStatus['peers'], nowMs: number, paint: Paint): string[] {
  if (peers.length === 0) return ['none configured'];
  const rows = peers.map(({ name, state, since, release }) => [
    name,
    paint(state === 'connected' ? 'green' : 'red', state),
    formatAge(since, nowMs),
    release ?? '-',
  ]);
  const failures = peers.flatMap(({ name, lastError, state }) =>
    lastError === undefined || state === 'connected' ? [] : [`${name}: ${lastError}`],
  );
  return [...formatTable(PEER_COLUMNS, rows), ...failures];
}
