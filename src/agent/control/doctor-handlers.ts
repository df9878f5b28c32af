import { dirname } from 'node:path';
import { endorseAgents } from '../../backup/offsite/copy-upload/endorse-agents.ts';
import { knowsRightToWrite, lookAtStore } from '../../backup/offsite/owner/look-at-store.ts';
import { askForSnapshots } from '../../backup/peers/fetch-copies.ts';
import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { isUnanswered, noAnswerText, unlessLate } from '../../base/time/within-time.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { reportOf, type HostReport } from '../../formats/status/doctor-report.ts';
import type { DoctorContext, SettingsFacts, StoreFacts } from '../../health/doctor/context.ts';
import { checkOfSilentAgent, examineHost } from '../../health/doctor/examine-host.ts';
import type { Environment } from '../../host/config/load/environment.ts';
import { offsiteHashes } from '../../host/config/offsite/compare-offsite.ts';
import { findKitGap } from '../../host/config/offsite/find-kit-gap.ts';
import { readBucketCa } from '../../host/identity/bucket-ca.ts';
import { recoveryPathOf } from '../../host/identity/recovery-file.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts, Offsite } from '../parts/agent-parts.ts';
import { configReaders } from '../parts/config-readers.ts';
import { requireConfiguredEtcd } from '../parts/require-configured-etcd.ts';
import { staleAfterSeconds } from '../parts/stale-snapshot.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';
import { readOwnVitals } from '../status/vitals.ts';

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

/** The first list of a large store takes longer than a check may. */
const LOOK_TIMEOUT_MS = 8000;

/**
 * Collects what `lifeboat doctor` says about the off-site store. Writes to it only if this host may.
 *
 * @throws {AgentError} The errors of `lookAtStore` and `RemoteCalls.checkAccess`.
 */
async function examineStore({ context, state }: Offsite, signal: AbortSignal): Promise<StoreFacts> {
  const { findings, claim, store } = context;
  const timeout = AbortSignal.timeout(LOOK_TIMEOUT_MS);
  try {
    await lookAtStore(context, AbortSignal.any([signal, timeout]));
  } catch (error) {
    if (!timeout.aborted) throw error;
  }
  const look = findings.current;
  const mayWrite = knowsRightToWrite(context);
  // Without it, the recovery file of this host would not lead to the hosts that joined later.
  // A silent store would use up the time of the check here, so the agent's own loop does it then.
  if (mayWrite && !timeout.aborted) await endorseAgents(context, signal);
  const known = { mayWrite, look, waiting: state.waiting };
  try {
    return { ...(await store.checkAccess(signal, { mayWrite })), ...known };
  } catch (error) {
    // A link can be too slow for the time limit of a check, and fast enough for the uploads.
    const { details, message } = asAgentError(error);
    if (details['isSendingPart'] !== true || claim.file.uploadedAt === undefined) throw error;
    return { ...(await store.checkAccess(signal, { mayWrite: false })), ...known, slowLink: message };
  }
}

/** The check of the store needs most of the time. */
const PEER_TIMEOUT_MS = 8000;

type Parts = Pick<AgentParts, 'config' | 'configFile' | 'signerList' | 'call'>;

/** Collects what `lifeboat doctor` says about the off-site settings. Needs no store. */
async function examineSettings(parts: Parts, signal: AbortSignal): Promise<SettingsFacts> {
  const { agent, mesh, snapshots } = parts.config;
  const { offsite } = snapshots;
  const peers = await Promise.all(mesh.peers.map(({ name }) => askPeer(parts, name, signal)));
  const missingFiles: SettingsFacts['missingFiles'][number][] = [];
  for (const key of ['caFile', 'credentialsFile'] as const) {
    const path = offsite?.s3?.[key];
    // The check of the store names any other problem of the file.
    if (path !== undefined && !(await pathExists(path).catch(() => true))) missingFiles.push({ key, path });
  }
  return {
    own: { agent: agent.name, hasStore: offsite !== undefined, hashes: offsite && offsiteHashes(offsite) },
    peers: peers.flatMap((peer) => peer.peers),
    timeouts: peers.flatMap(({ timeouts = [] }) => timeouts),
    canJoin: mesh.tls?.isPinned === true,
    missingFiles,
    recoveryFile: await examineRecoveryFile(parts),
  };
}

/** Leaves out a peer that does not say it. The check `mesh.peer` reports one that is down. */
async function askPeer(
  { call }: Parts,
  agent: string,
  signal: AbortSignal,
): Promise<Pick<SettingsFacts, 'peers' | 'timeouts'>> {
  try {
    const { vitals } = await call(agent, 'host.summary', {}, { timeoutMs: PEER_TIMEOUT_MS, signal });
    if (vitals === undefined) return { peers: [] };
    return { peers: [{ agent, hasStore: vitals.hasOffsiteStore, hashes: vitals.offsiteHashes }] };
  } catch (error) {
    const timeout = `${agent} gave ${noAnswerText(PEER_TIMEOUT_MS)} about its off-site settings`;
    return { peers: [], timeouts: isUnanswered(error) ? [timeout] : [] };
  }
}

/** Only hosts that were set up with `lifeboat init` or `join` have a recovery file. */
async function examineRecoveryFile({
  config,
  configFile,
  signerList,
}: Parts): Promise<SettingsFacts['recoveryFile']> {
  const { mesh, agent, snapshots } = config;
  const { offsite } = snapshots;
  const path = recoveryPathOf(agent.name);
  if (offsite === undefined || offsite.readOnly === true) return undefined;
  if (dirname(configFile) !== dirname(path) || !(await pathExists(path))) return undefined;
  const gap = findKitGap(await readInputText(path, MAX_SETTINGS_BYTES), {
    mesh,
    offsite,
    signers: signerList.signers,
    ca: await readBucketCa(offsite.s3?.caFile),
    certificate: mesh.tls?.isPinned === true ? await readTextIfPresent(mesh.tls.certFile) : undefined,
  });
  return gap === undefined ? undefined : { path, gap };
}
