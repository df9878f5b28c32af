import type { Catalog } from '../../backup/catalog/catalog.ts';
import { splitUnusable } from '../../backup/catalog/storage/unusable-snapshots.ts';
import type { CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import type { Schedule } from '../../backup/schedule/start-schedule.ts';
import { freeSpaceBytes } from '../../base/disks/free-space.ts';
import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { isUnanswered } from '../../base/time/within-time.ts';
import type { AgentStatus } from '../../formats/methods/control.ts';
import type { DoctorCheck } from '../../formats/status/doctor-report.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import { judgeRecovery } from '../../health/advice/problems/backup-problems.ts';
import { findOwnProblems } from '../../health/advice/problems/find-problems.ts';
import type { KnownProblem } from '../../health/advice/problems/problem-facts.ts';
import { fenceStatusOf } from '../../health/advice/stopped-etcd/describe-fence.ts';
import { stopCauseText } from '../../health/doctor/find-stop-cause.ts';
import { quotaWarnings } from '../../health/doctor/problem-checks.ts';
import { readSnapshotAhead } from '../../health/doctor/read-snapshot-ahead.ts';
import { findOwnMember, type OwnMember } from '../../health/survey/read-member.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { EtcdState } from '../../host/supervisor/supervisor.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { readOwnVitals } from './vitals.ts';

/** Collects the output of `lifeboat status`. A part that cannot be read is reported as a problem. */
export async function agentStatus(parts: AgentParts, signal: AbortSignal): Promise<AgentStatus> {
  return (await readHost(parts, signal)).status;
}

/** Returns the status, and the facts behind its problems. */
export async function readHost(
  parts: AgentParts,
  signal: AbortSignal,
): Promise<{ readonly status: AgentStatus; readonly vitals: HostVitals }> {
  const { config, release, startedAt, configFile, catalog, listener, operations } = parts;
  const [stored, { etcd, vitals, state }, snapshotAhead, early] = await Promise.all([
    snapshotsStatus(catalog),
    etcdStatus(parts, signal),
    readSnapshotAhead(parts.etcd, () => parts.histories.wantedSnapshots(), signal),
    parts.monitor.earlyProblems(),
  ]);
  const fence = fenceStatusOf(parts.fence.view, parts.joins.unfinished);
  const problems = findOwnProblems(config, vitals);
  const status = {
    agent: config.agent.name,
    release,
    pid: process.pid,
    startedAt,
    configFile,
    etcd: { ...etcd, ...(snapshotAhead === undefined ? {} : { snapshotAhead }) },
    ...(fence === undefined ? {} : { fence: { ...fence, whyNotHeld: state.whyNotHeld } }),
    snapshots: {
      ...stored,
      ...(parts.underWay.snapshot === undefined ? {} : { running: parts.underWay.snapshot }),
    },
    ...(parts.offsite === undefined
      ? {}
      : {
          offsite: {
            ...withoutManifest(parts.offsite.state),
            ...vitals.offsite,
            staleAfterSeconds: parts.offsite.staleAfterSeconds,
          },
        }),
    atRisk: vitals.atRisk,
    recovery: judgeRecovery(vitals, problems, parts.offsite?.state.waiting?.problem),
    log: vitals.log,
    proof: vitals.proof,
    ...schedulesStatus(parts),
    peers: peersStatus(parts),
    operations: operations.views().slice(0, 3),
    audit: parts.audit.state,
    ...findingsOf(problems, early),
    ...(listener === undefined ? {} : { monitoring: listener }),
  };
  return { status: { ...status, checks: await parts.monitor.checks(status) }, vitals };
}

function withoutManifest({ newest: _, ...state }: CopyState): CopyState {
  return state;
}

function findingsOf(
  problems: KnownProblem[],
  early: readonly DoctorCheck[],
): Pick<AgentStatus, 'problems' | 'warnings'> {
  const warnings = [...quotaWarnings(problems), ...early];
  return { ...(problems.length === 0 ? {} : { problems }), ...(warnings.length === 0 ? {} : { warnings }) };
}

function schedulesStatus(parts: AgentParts): Pick<AgentStatus, 'schedule' | 'testRestores'> {
  const { config } = parts;
  const schedule = scheduleState(parts.schedule, config.snapshots.schedule);
  const testRestoreSchedule = scheduleState(parts.testRestoreSchedule, config.testRestore.schedule);
  return {
    ...(schedule === undefined ? {} : { schedule }),
    testRestores: {
      running: parts.testRestores.isRunning,
      ...(testRestoreSchedule === undefined ? {} : { schedule: testRestoreSchedule }),
    },
  };
}

function peersStatus({ mesh }: AgentParts): AgentStatus['peers'] {
  return mesh.links().map(({ peer, state, since, release, lastError }) => ({
    name: peer,
    state,
    since: new Date(since).toISOString(),
    ...(release === undefined ? {} : { release }),
    ...(lastError === undefined ? {} : { lastError }),
  }));
}

/** A directory that cannot be read, or that hangs, does not delay the rest of the status. */
async function snapshotsStatus(catalog: Catalog): Promise<AgentStatus['snapshots']> {
  const { directory } = catalog;
  try {
    return { directory, freeBytes: await freeSpaceBytes(directory), ...(await storedStatus(catalog)) };
  } catch (error) {
    return { directory, problem: asAgentError(error).message };
  }
}

async function storedStatus(catalog: Catalog): Promise<Omit<AgentStatus['snapshots'], 'directory'>> {
  const { futureDated, unusable, newestVerified, newestBooted, newestVerifiedAt, newestBootedAt, ...totals } =
    await catalog.summary();
  const [example] = futureDated;
  const { damaged, needUpgrade } = splitUnusable(unusable);
  return {
    ...totals,
    ...(newestVerified === undefined ? {} : { newestVerified }),
    ...(newestBooted === undefined ? {} : { newestBooted }),
    ...(newestVerifiedAt === undefined ? {} : { newestVerifiedAt }),
    ...(newestBootedAt === undefined ? {} : { newestBootedAt }),
    ...(example === undefined ? {} : { futureDated: { count: futureDated.length, example: example.id } }),
    ...(damaged.length === 0 ? {} : { damaged: withExample(damaged) }),
    ...(needUpgrade.length === 0 ? {} : { needUpgrade: withExample(needUpgrade) }),
  };
}

function withExample(listed: readonly { id: string; message: string }[]): { count: number; example: string } {
  const [example = ''] = listed.map(({ id, message }) => `${id}: ${message}`);
  return { count: listed.length, example };
}

async function etcdStatus(
  parts: AgentParts,
  signal: AbortSignal,
): Promise<{ readonly etcd: AgentStatus['etcd']; readonly vitals: HostVitals; readonly state: EtcdState }> {
  const { supervisor, config } = parts;
  const heldBy = await supervisor.heldBy();
  // At the same time, so that a slow supervisor does not use up the time limit for etcd.
  const asking = findOwnMember(parts.etcd, signal);
  const [state, reason] = await processState(parts, asking, signal);
  const common = {
    process: state.state,
    ...(state.pid === undefined ? {} : { pid: state.pid }),
    supervisor: supervisor.kind,
    ...(configuredKind(config).controlsEtcd ? {} : { restoresByHand: true }),
    endpoint: config.etcd.endpoint,
    dataDir: config.etcd.dataDir,
    ...(heldBy === undefined ? {} : { heldBy }),
  };
  const own = await asking;
  // The reason why etcd is stopped is more useful than the failed status request.
  const etcd = { ...common, ...memberStatus(own), ...(reason === undefined ? {} : { problem: reason }) };
  return { etcd, state, vitals: await readOwnVitals(parts, own, signal) };
}

/** Returns the state of the process and, if it is not running, the reason. */
async function processState(
  { supervisor, config, emptyStart }: AgentParts,
  asking: Promise<OwnMember>,
  signal: AbortSignal,
): Promise<readonly [EtcdState, string?]> {
  try {
    const state = await supervisor.state(signal);
    if (state.state === 'running') return [state];
    return [state, await stopCauseText(config, supervisor, state, await emptyStart.assess())];
  } catch (error) {
    // If the supervisor is only slow, an answer of the member shows that it runs.
    const runs = (signal.aborted || isUnanswered(error)) && (await asking).reading !== undefined;
    return [{ state: runs ? 'running' : 'failed' }, messageOf(error)];
  }
}

function memberStatus({ reading, isLearner, problem }: OwnMember): Partial<AgentStatus['etcd']> {
  if (reading === undefined) return isLearner ? { isLearner } : { problem };
  const { leaderId, dbSizeBytes } = reading.status;
  return {
    ...reading.member,
    ...(leaderId === undefined ? {} : { leaderId }),
    dbSizeBytes,
    ...(reading.problem === undefined ? {} : { problem: reading.problem }),
  };
}

function scheduleState(
  schedule: Schedule | undefined,
  settings: { readonly cron: string; readonly timeZone: string } | undefined,
): AgentStatus['schedule'] {
  if (schedule === undefined || settings === undefined) return undefined;
  const { next, running, dropped, missed, counts, lastEnded: last } = schedule.status();
  return {
    cron: settings.cron,
    timeZone: settings.timeZone,
    next,
    running,
    dropped,
    missed,
    counts,
    ...(last?.endedAt === undefined
      ? {}
      : {
          last: {
            startedAt: last.startedAt,
            endedAt: last.endedAt,
            outcome: last.outcome ?? 'interrupted',
            ...(last.error === undefined ? {} : { detail: `${last.error.code}: ${last.error.message}` }),
          },
        }),
  };
}
