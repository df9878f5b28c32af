import { askForSnapshots } from '../../backup/peers/fetch-copies.ts';
import { messageOf } from '../../base/agent-error.ts';
import { isUnanswered, unlessLate } from '../../base/within-time.ts';
import { reportOf, type HostReport } from '../../formats/doctor-report.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import type { DoctorContext } from '../../health/doctor/context.ts';
import { checkOfSilentAgent, examineHost } from '../../health/doctor/examine-host.ts';
import type { Environment } from '../../host/config/environment.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { configReaders } from '../parts/config-readers.ts';
import { requireConfiguredEtcd } from '../parts/require-configured-etcd.ts';
import { staleAfterSeconds } from '../parts/stale-snapshot.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';
import { readOwnVitals } from '../status/vitals.ts';
import { examineSettings } from './examine-settings.ts';
import { examineStore } from './examine-store.ts';

type PeerMethod = (peer: string, params: unknown, signal: AbortSignal) => Promise<unknown>;

/** Longer than the time limit of the checks on the peer. */
const PEER_CHECK_TIMEOUT_MS = 90_000;
/** After this time, the check shows the result of the previous comparison. */
const COMPARISON_WAIT_MS = 3000;
const CLOCK_TIMEOUT_MS = 5000;

/** Handles `lifeboat doctor`. */
export function doctorHandlers(parts: AgentParts, environment: Environment): Pick<ControlHandlers, 'doctor'> {
  return {
    doctor: async ({ all }, { signal, onProgress }) => {
      onProgress({ phase: all ? 'checking all hosts' : 'checking this host' });
      const peers = all ? parts.config.mesh.peers.map(({ name }) => name) : [];
      const hosts = await Promise.all([
        examineHost(contextOf(parts, environment), signal),
        ...peers.map((peer) => reportOfPeer(parts, peer, signal)),
      ]);
      return reportOf(hosts);
    },
  };
}

/** The methods for peers: the time of this host, and its checks. */
export function doctorMethods(
  parts: AgentParts,
  environment: Environment,
): Readonly<Record<string, PeerMethod>> {
  return {
    'host.clock': () => Promise.resolve({ nowMs: parts.clock.now() }),
    'host.doctor': async (_peer, _params, signal) => await examineHost(contextOf(parts, environment), signal),
  };
}

function contextOf(parts: AgentParts, environment: Environment): DoctorContext {
  const { config, configFile, release, clock, etcd, supervisor, catalog, schedule, operations, offsite } =
    parts;
  const stale = staleAfterSeconds(config, schedule);
  return {
    config,
    configFile,
    ...configReaders(configFile),
    release,
    searchPath: environment.path,
    clock,
    etcd,
    supervisor,
    snapshots: () => catalog.list(),
    unusableSnapshots: () => catalog.unusable(),
    staleAfterMs: stale === undefined ? undefined : stale * 1000,
    agent: {
      configReadAtMs: parts.configInForce.readAtMs,
      wantedSnapshots: () => parts.histories.wantedSnapshots(),
      links: () => parts.mesh.links(),
      peerMembers: parts.history.record.peers ?? {},
      knownMembers: parts.history.record.members,
      clockOf: async (peer, signal) => {
        const { nowMs } = await parts.call(peer, 'host.clock', {}, { timeoutMs: CLOCK_TIMEOUT_MS, signal });
        return nowMs;
      },
      snapshotsUntilFirstRun: (signal) => snapshotsUntilFirstRun(parts, signal),
      activeOperation: operations.boundBy,
      operationError: operations.known.unreadable(operations.boundBy ?? '')?.error,
      otherSnapshotUsers: () => catalog.otherUsers(),
      examineOffsiteSettings: (signal) => examineSettings(parts, signal),
      examineStore: offsite && ((signal) => examineStore(offsite, signal)),
      settingsProblem: (signal) => settingsProblem(parts, signal),
      emptyStart: () => parts.emptyStart.assess(),
      audit: () => parts.audit.state,
      vitals: async (own, signal) => {
        // `readOwnVitals` waits only a moment for this, and then takes the last known state.
        await parts.audit.refresh().catch(() => undefined);
        const comparing = unlessRestoring(
          operations,
          (allowed) => parts.revisions.compare(allowed),
          signal,
        ).catch(() => undefined);
        await Promise.all([
          parts.backupCheck.lookNow(signal),
          unlessLate(comparing, clock, COMPARISON_WAIT_MS),
        ]);
        return await readOwnVitals(parts, own, signal);
      },
      listenerProblem: parts.listener?.problem,
    },
  };
}

async function snapshotsUntilFirstRun(
  { config, schedule, catalog, call }: AgentParts,
  signal: AbortSignal,
): Promise<SnapshotManifest[]> {
  if (schedule === undefined || schedule.status().last !== undefined || (await catalog.list()).length > 0)
    return [];
  const hosts = await askForSnapshots({ peers: config.mesh.peers.map(({ name }) => name), call }, signal);
  return hosts.flatMap(({ snapshots }) => snapshots).sort((a, b) => b.takenAt.localeCompare(a.takenAt));
}

async function settingsProblem(parts: AgentParts, signal: AbortSignal): Promise<string | undefined> {
  try {
    await requireConfiguredEtcd(parts.config, parts, signal);
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    if (isUnanswered(error)) throw error;
    return messageOf(error);
  }
}

/** Returns the report of a peer. A peer that does not answer gets a report with one check. */
async function reportOfPeer(
  { call, clock }: AgentParts,
  peer: string,
  signal: AbortSignal,
): Promise<HostReport> {
  try {
    const report = await call(peer, 'host.doctor', {}, { timeoutMs: PEER_CHECK_TIMEOUT_MS, signal });
    return { ...report, agent: peer };
  } catch (error) {
    signal.throwIfAborted();
    return {
      agent: peer,
      by: 'nobody',
      user: '',
      checkedAt: new Date(clock.now()).toISOString(),
      checks: [checkOfSilentAgent(error)],
    };
  }
}
