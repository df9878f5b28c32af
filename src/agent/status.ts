import type { Catalog } from '../backup/catalog/catalog.ts';
import { splitUnusable } from '../backup/catalog/unusable-snapshots.ts';
import type { Schedule } from '../backup/schedule/start-schedule.ts';
import { asAgentError, messageOf } from '../base/agent-error.ts';
import { freeSpaceBytes } from '../base/free-space.ts';
import type { AgentStatus } from '../formats/control.ts';
import { fenceStatusOf } from '../health/assessment/describe-fence.ts';
import { stopCauseText } from '../health/doctor/find-stop-cause.ts';
import { readSnapshotAhead } from '../health/doctor/read-snapshot-ahead.ts';
import { readMember } from '../health/survey/read-member.ts';
import type { EtcdState } from '../host/supervisor/supervisor.ts';
import type { AgentParts } from './agent-parts.ts';

/** Collects the output of `lifeboat status`. A part that cannot be read is reported as a problem. */
export async function agentStatus(parts: AgentParts, signal: AbortSignal): Promise<AgentStatus> {
  const { config, release, startedAt, configFile, catalog, listener, operations } = parts;
  const [stored, etcd, snapshotAhead, warnings] = await Promise.all([
    snapshotsStatus(catalog),
    etcdStatus(parts, signal),
    readSnapshotAhead(parts.etcd, () => catalog.list(), signal),
    parts.monitor.earlyProblems(),
  ]);
  const schedule = scheduleState(parts.schedule, config.snapshots.schedule);
  const testRestoreSchedule = scheduleState(parts.testRestoreSchedule, config.testRestore.schedule);
  const fence = fenceStatusOf(parts.fence.view, parts.joins.unfinished);
  const status = {
    agent: config.agent.name,
    release,
    pid: process.pid,
    startedAt,
    configFile,
    etcd: { ...etcd, ...(snapshotAhead === undefined ? {} : { snapshotAhead }) },
    ...(fence === undefined ? {} : { fence }),
    snapshots: {
      ...stored,
      ...(parts.underWay.snapshot === undefined ? {} : { running: parts.underWay.snapshot }),
    },
    ...(parts.offsite === undefined
      ? {}
      : { offsite: { ...parts.offsite.state, staleAfterSeconds: parts.offsite.staleAfterSeconds } }),
    ...(schedule === undefined ? {} : { schedule }),
    testRestores: {
      running: parts.testRestores.isRunning,
      ...(testRestoreSchedule === undefined ? {} : { schedule: testRestoreSchedule }),
    },
    peers: parts.mesh.links().map(({ peer, state, since, release: theirs, lastError }) => ({
      name: peer,
      state,
      since: new Date(since).toISOString(),
      ...(theirs === undefined ? {} : { release: theirs }),
      ...(lastError === undefined ? {} : { lastError }),
    })),
    operations: operations.views().slice(0, 3),
    audit: parts.audit.state,
    ...(warnings.length === 0 ? {} : { warnings: [...warnings] }),
    ...(listener === undefined ? {} : { monitoring: listener }),
  };
  return { ...status, checks: await parts.monitor.checks(status) };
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

async function etcdStatus(parts: AgentParts, signal: AbortSignal): Promise<AgentStatus['etcd']> {
  const { supervisor, config } = parts;
  const heldBy = await supervisor.heldBy();
  const [state, reason] = await processState(parts, signal);
  const common = {
    process: state.state,
    ...(state.pid === undefined ? {} : { pid: state.pid }),
    supervisor: supervisor.kind,
    endpoint: config.etcd.endpoint,
    dataDir: config.etcd.dataDir,
    ...(heldBy === undefined ? {} : { heldBy }),
  };
  const member = await memberStatus(parts, signal);
  // The reason why etcd is stopped is more useful than the failed status request.
  return { ...common, ...member, ...(reason === undefined ? {} : { problem: reason }) };
}

/** Returns the state of the process and, if it is not running, the reason. */
async function processState(
  { supervisor, config, emptyStart }: AgentParts,
  signal: AbortSignal,
): Promise<readonly [EtcdState, string?]> {
  try {
    const state = await supervisor.state(signal);
    if (state.state === 'running') return [state];
    return [state, await stopCauseText(config, supervisor, state, await emptyStart.assess())];
  } catch (error) {
    return [{ state: 'failed' }, messageOf(error)];
  }
}

async function memberStatus(
  { etcd }: AgentParts,
  signal: AbortSignal,
): Promise<Partial<AgentStatus['etcd']>> {
  try {
    const { status, member, problem } = await readMember(etcd, signal);
    const { leaderId, dbSizeBytes } = status;
    return {
      ...member,
      ...(leaderId === undefined ? {} : { leaderId }),
      dbSizeBytes,
      ...(problem === undefined ? {} : { problem }),
    };
  } catch (error) {
    return { problem: asAgentError(error).message };
  }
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
