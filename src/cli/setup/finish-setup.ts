import { fetchCommand } from '../../backup/offsite/stored-copies/choose-copy.ts';
import { pathExists } from '../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { commandText, type NextCommand } from '../../formats/status/next-command.ts';
import { fetchPointCommand } from '../../health/advice/commands/commands.ts';
import { readBucketCa } from '../../host/identity/bucket-ca.ts';
import { formatAgents, FORMER_VERSION } from '../../host/identity/known-agents.ts';
import { readIdentity } from '../../host/identity/own-identity.ts';
import { isRecoveryFile, recoveryPathOf, recoveryText } from '../../host/identity/recovery-file.ts';
import { readSigners } from '../../host/identity/signers-file.ts';
import type { SetupOutcome } from '../../host/install/carry-out-setup.ts';
import { compareFile } from '../../host/install/compare-file.ts';
import { HEARTBEAT_TIMER_LINK, type InstallFile } from '../../host/install/install-layout.ts';
import { writeInstallFile } from '../../host/install/write-install-file.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import type { Session } from '../session.ts';
import type { ChosenConfig } from './choose-config.ts';
import { takeFirstSnapshot, type FirstSnapshot } from './first-snapshot.ts';
import { inviteAll } from './invite.ts';
import { nextAfterJoin } from './next-command.ts';
import { askOtherHosts } from './other-hosts.ts';
import type { SetupResult } from './setup-text.ts';

interface Prepared {
  readonly chosen: ChosenConfig;
  readonly agent: SetupOutcome;
  /** The other hosts join through this one. */
  readonly isFirst: boolean;
  /** The operator gave `--offsite`, which sets up only this host. */
  readonly namesStore: boolean;
}

const UNKNOWN_NODES =
  'etcd has no list of its members here. For each further control plane node without an agent, print a line to join.';

/** Does what needs the running agent, and finds the next command. */
export async function finishSetup(
  session: Session,
  prepared: Prepared,
  signal: AbortSignal,
): Promise<Omit<SetupResult, 'offsite'>> {
  const { chosen, agent, isFirst } = prepared;
  const silentPeers = await waitForPeers(session, signal);
  const repair = isFirst ? undefined : await nextAfterJoin(session, signal);
  const snapshot = await takeFirstSnapshot(session, { needsData: repair !== undefined }, signal);
  const recoveryFile = await writeRecoveryFile(chosen, signal);
  const check = (await needsCopy(chosen, snapshot))
    ? commandText(fetchNewestCommand(chosen), session.commandPrefix)
    : `${session.commandPrefix} ${snapshot.state === 'etcd-stopped' ? 'status' : 'doctor'} --all`;
  const done = {
    agent,
    snapshot,
    recoveryFile,
    whyNoRestore: await findObstacle(chosen, signal),
    missingSecrets: chosen.missingSecrets,
    silentPeers,
    otherAgents: [],
    joins: [],
    offsiteNeededOn: await peersForOffsite(session, prepared),
    lacksHeartbeat: await lacksHeartbeat(prepared),
    next: [check],
  };
  if (repair !== undefined) return { ...done, reason: repair.reason, next: [repair.command] };
  if (!isFirst) return done;
  const { withAgent, withoutAgent, mayLackMembers } = await askOtherHosts(await session.readConfig(), signal);
  if (withAgent.length > 0) return { ...done, otherAgents: withAgent };
  const invite = `${session.commandPrefix} invite`;
  const found = mayLackMembers ? { ...done, reason: UNKNOWN_NODES, next: [invite, check] } : done;
  if (withoutAgent.length === 0) return found;
  // Another run issues no new tokens.
  if (agent === 'kept') return { ...found, next: [invite, check] };
  return { ...found, joins: await inviteAll(session, withoutAgent, signal) };
}

/** `chosen.config` has no peers that joined with a token. */
async function peersForOffsite(session: Session, { namesStore }: Prepared): Promise<string[]> {
  return namesStore ? (await session.readConfig()).mesh.peers.map(({ name }) => name) : [];
}

/** The URL of the heartbeat is a secret, so no recovery file has it. Staging needs no heartbeat. */
async function lacksHeartbeat({ chosen: { path, config, recovered }, agent }: Prepared): Promise<boolean> {
  const { offsite } = config.snapshots;
  if (offsite === undefined || offsite.readOnly === true) return false;
  const replacesLost =
    recovered !== undefined ||
    (agent === 'started' && isRecoveryFile(await readInputText(path, MAX_SETTINGS_BYTES)));
  return replacesLost && !(await pathExists(HEARTBEAT_TIMER_LINK));
}

/** Podman has a socket only since the start of the agent. `doctor` reports an engine that does not answer. */
async function findObstacle({ config }: ChosenConfig, signal: AbortSignal): Promise<string | undefined> {
  const { container, controlsEtcd } = configuredKind(config);
  return controlsEtcd ? await container?.findObstacle(signal).catch(() => undefined) : undefined;
}

function fetchNewestCommand({ config }: ChosenConfig): NextCommand {
  return config.snapshots.log === undefined ? fetchCommand('latest') : fetchPointCommand({ by: 'now' });
}

/** Whether this host takes the place of the hosts of a recovery file, and has no data yet. */
async function needsCopy({ config, recovered }: ChosenConfig, snapshot: FirstSnapshot): Promise<boolean> {
  const isEmpty = 'manifest' in snapshot ? snapshot.manifest.revision <= 1 : snapshot.state !== 'failed';
  if (config.snapshots.offsite === undefined) return false;
  // A new cluster of Kubernetes has hundreds of keys.
  if (!isEmpty) return recovered !== undefined && configuredKind(config).etcdTarget.manifest !== undefined;
  const agents = (await readIdentity(config.agent.stateDir))?.agents ?? [];
  return recovered !== undefined || agents.some(({ version }) => version === FORMER_VERSION);
}

const TIMEOUT_MS = 20_000;
/** Running peers connect within seconds. Waiting longer for lost peers would delay the restore. */
const AFTER_FIRST_PEER_MS = 10_000;
const PAUSE_MS = 250;

/**
 * Waits until the agent is connected to all peers, at most 20 s. A peer opens its listener again after it has learned of a new
 * host.
 *
 * @returns The peers that are not connected.
 */
async function waitForPeers(session: Session, signal: AbortSignal): Promise<string[]> {
  const { clock } = session.surroundings;
  let endMs = clock.now() + TIMEOUT_MS;
  for (;;) {
    const { peers } = await session.call('status', {}, { signal });
    const missing = peers.filter(({ state }) => state !== 'connected').map(({ name }) => name);
    if (missing.length < peers.length) endMs = Math.min(endMs, clock.now() + AFTER_FIRST_PEER_MS);
    if (missing.length === 0 || clock.now() > endMs) return missing;
    await clock.sleep(PAUSE_MS, signal);
  }
}

/**
 * Writes what a new host needs to take the place of this one: the configuration, and who signed the copies. It
 * contains no secrets.
 */
async function writeRecoveryFile(
  { path, config }: ChosenConfig,
  signal: AbortSignal,
): Promise<{ path: string; isNew: boolean }> {
  const { name, stateDir } = config.agent;
  const agents = formatAgents((await readIdentity(stateDir))?.agents ?? []);
  const text = await readInputText(path, MAX_SETTINGS_BYTES);
  const ca = await readBucketCa(config.snapshots.offsite?.s3?.caFile);
  const file: InstallFile = {
    path: recoveryPathOf(name),
    mode: 0o644,
    content: { text: recoveryText(name, text, agents, { signers: await readSigners(stateDir), ca }) },
  };
  const isNew = (await compareFile(file, signal)) !== 'same';
  if (isNew) await writeInstallFile(file, signal);
  return { path: file.path, isNew };
}
