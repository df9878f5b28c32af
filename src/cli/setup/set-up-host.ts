import { AgentError } from '../../base/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { formatAgents } from '../../host/identity/known-agents.ts';
import { readIdentity } from '../../host/identity/own-identity.ts';
import { recoveryPathOf, recoveryText } from '../../host/identity/recovery-file.ts';
import { readSigners } from '../../host/identity/signers-file.ts';
import { carryOutSetup, type SetupOutcome } from '../../host/install/carry-out-setup.ts';
import { compareFile } from '../../host/install/compare-file.ts';
import type { InstallFile } from '../../host/install/install-layout.ts';
import { checkInstall } from '../../host/install/install.ts';
import {
  planSetup,
  setupChangesAnything,
  setupInstalls,
  type SetupPlan,
} from '../../host/install/plan-setup.ts';
import { writeInstallFile } from '../../host/install/write-install-file.ts';
import { parseToken } from '../../mesh/invitation/token-text.ts';
import { parseAddress } from '../../mesh/invitation/unchecked-connection.ts';
import { activeRestore } from '../host/active-restore.ts';
import { Session } from '../session.ts';
import { confirmChange, requirePrompt, YES_OR_DRY_RUN } from '../terminal/confirm.ts';
import { chooseConfig, type ChosenConfig, type ConfigOptions } from './choose-config.ts';
import { takeFirstSnapshot } from './first-snapshot.ts';
import { inviteAll } from './invite.ts';
import { nextAfterJoin } from './next-command.ts';
import { askOtherHosts, joinAdvice } from './other-hosts.ts';
import { prepareIdentity, type JoinArguments } from './prepare-identity.ts';
import { otherUnitText, planText, resultText, type SetupResult } from './setup-text.ts';

export interface SetupOptions extends ConfigOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

/**
 * Shows what it will write, asks once, writes it, starts the agent, and takes the first snapshot. Another run changes only what
 * is missing.
 *
 * @param invitation - Joins the agents that sent it.
 * @returns The exit status: 1 if the agent runs and the snapshot failed.
 * @throws {AgentError} `SETUP_REFUSED`, `AGENTS_EXIST`, `USAGE`, as `chooseConfig`, `planSetup` and `checkInstall`: nothing was changed. As `carryOutSetup`
 *   and `prepareIdentity`: another run continues.
 */
export async function setUpHost(
  session: Session,
  { invitation, ...options }: SetupOptions & { readonly invitation?: JoinArguments },
  signal: AbortSignal,
): Promise<number> {
  requireRoot(session);
  const chosen = await chooseConfig(session, options, signal);
  if (invitation === undefined) await requireFirstHost(chosen, signal);
  else requireUsable(invitation, chosen);
  const plan = await makePlan(session, chosen, signal);
  if (options.dryRun === true) {
    session.print({ dryRun: true, ...summaryOf(plan, chosen) }, () => planText(plan, chosen));
    return 0;
  }
  const { userId, release } = session.surroundings;
  if (setupInstalls(plan)) await checkInstall({ userId, signal, activeRestore: () => activeRestore(signal) });
  if (setupChangesAnything(plan)) await showAndAsk(session, plan, chosen, options);
  const identity = { config: chosen.config, configFile: chosen.path, account: plan.account, invitation };
  const agent = await carryOutSetup(plan, release, () => prepareIdentity(identity, signal), signal);
  const isFirst = invitation === undefined;
  const result = await finish(sessionFor(session, chosen.path), { chosen, agent, isFirst }, signal);
  session.print({ dryRun: false, ...summaryOf(plan, chosen), ...result }, () => [
    ...(setupChangesAnything(plan) ? [] : otherUnitText(plan)),
    ...resultText(result, chosen.config),
  ]);
  if (result.snapshot.state !== 'failed') return 0;
  session.noteError(result.snapshot.error);
  return 1;
}

function requireRoot({ surroundings: { userId } }: Session): void {
  if (userId === 0) return;
  const message = `only root can set up the agent, and this command runs as user ${userId}`;
  throw new AgentError('SETUP_REFUSED', message);
}

/** A second group of agents would not know the snapshots of the first, and would advise its hosts to join. */
async function requireFirstHost({ config }: ChosenConfig, signal: AbortSignal): Promise<void> {
  if ((await readIdentity(config.agent.stateDir)) !== undefined) return;
  const { withAgent } = await askOtherHosts(config, signal);
  if (withAgent.length > 0) throw new AgentError('AGENTS_EXIST', joinAdvice(withAgent));
}

function requireUsable({ address, token }: JoinArguments, { path, config }: ChosenConfig): void {
  parseAddress(address);
  parseToken(token);
  if (config.mesh.tls?.isPinned === true) return;
  const message = `${path} names the peers and their certificates, so there is nothing to join. To use a token, remove \`tls\`, \`secretFile\` and \`peers\` from the section \`mesh\``;
  throw new AgentError('SETUP_REFUSED', message);
}

async function makePlan(
  { surroundings: { programFile } }: Session,
  { path, config, newText }: ChosenConfig,
  signal: AbortSignal,
): Promise<SetupPlan> {
  return await planSetup({ config, configFile: path, newText, programFile }, signal);
}

async function showAndAsk(
  session: Session,
  plan: SetupPlan,
  chosen: ChosenConfig,
  { yes }: SetupOptions,
): Promise<void> {
  requirePrompt(session, yes, YES_OR_DRY_RUN);
  if (!session.isJson) session.printText(planText(plan, chosen));
  await confirmChange(session, {
    consequences: {
      action: `Set up the agent with ${chosen.path}`,
      hosts: await session.thisHost(),
      lost: 'nothing',
    },
    question: 'Write this and start the agent?',
    yes,
  });
}

interface Prepared {
  readonly chosen: ChosenConfig;
  readonly agent: SetupOutcome;
  /** The other hosts join through this one. */
  readonly isFirst: boolean;
}

/** What needs the running agent. */
async function finish(
  session: Session,
  { chosen, agent, isFirst }: Prepared,
  signal: AbortSignal,
): Promise<SetupResult> {
  const silentPeers = await waitForPeers(session, signal);
  const repair = isFirst ? undefined : await nextAfterJoin(session, signal);
  const snapshot = await takeFirstSnapshot(session, { needsData: repair !== undefined }, signal);
  const recoveryFile = await writeRecoveryFile(chosen, signal);
  const check = `${session.commandPrefix} ${snapshot.state === 'etcd-stopped' ? 'status' : 'doctor'} --all`;
  const done = { agent, snapshot, recoveryFile, silentPeers, otherAgents: [], joins: [], next: [check] };
  if (repair !== undefined) return { ...done, reason: repair.reason, next: [repair.command] };
  if (!isFirst) return done;
  const { withAgent, withoutAgent } = await askOtherHosts(await session.readConfig(), signal);
  if (withAgent.length > 0) return { ...done, otherAgents: withAgent };
  if (withoutAgent.length === 0) return done;
  // Another run issues no new tokens.
  if (agent === 'kept') return { ...done, next: [`${session.commandPrefix} invite`, check] };
  return { ...done, joins: await inviteAll(session, withoutAgent, signal) };
}

/** The agent of an instance has its own socket, which its configuration names. */
function sessionFor(session: Session, config: string): Session {
  return config === session.configFile
    ? session
    : new Session({ config, output: session.isJson ? 'json' : 'text' }, session.surroundings);
}

function summaryOf(plan: SetupPlan, { path, remarks }: ChosenConfig) {
  return {
    configFile: path,
    unit: plan.agentUnit,
    user: plan.account.user,
    files: [...(plan.installation?.files ?? []), ...plan.files].map(({ path: file, change }) => ({
      path: file,
      change,
    })),
    removes: plan.installation?.stale ?? [],
    newDirectories: plan.missingDirectories,
    newlyReadable: plan.unreadable,
    remarks: [...remarks, ...otherUnitText(plan)],
  };
}

const TIMEOUT_MS = 20_000;
const PAUSE_MS = 250;

/**
 * Waits until the agent is connected to all peers, at most 20 s. A peer opens its listener again after it has learned of a new
 * host.
 *
 * @returns The peers that are not connected.
 */
async function waitForPeers(session: Session, signal: AbortSignal): Promise<string[]> {
  const { clock } = session.surroundings;
  const endMs = clock.now() + TIMEOUT_MS;
  for (;;) {
    const { peers } = await session.call('status', {}, { signal });
    const missing = peers.filter(({ state }) => state !== 'connected').map(({ name }) => name);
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
  const file: InstallFile = {
    path: recoveryPathOf(name),
    mode: 0o644,
    content: { text: recoveryText(name, text, agents, await readSigners(stateDir)) },
  };
  const isNew = (await compareFile(file, signal)) !== 'same';
  if (isNew) await writeInstallFile(file, signal);
  return { path: file.path, isNew };
}
