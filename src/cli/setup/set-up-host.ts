import { AgentError } from '../../base/errors/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import type { PortableOffsite } from '../../formats/agents/portable-offsite.ts';
import { readIdentity } from '../../host/identity/own-identity.ts';
import { carryOutSetup, type SetupOutcome } from '../../host/install/carry-out-setup.ts';
import { checkInstall } from '../../host/install/install.ts';
import {
  planSetup,
  setupChangesAnything,
  setupInstalls,
  type SetupPlan,
} from '../../host/install/plan-setup.ts';
import { parseToken } from '../../mesh/invitation/token-text.ts';
import { parseAddress } from '../../mesh/invitation/unchecked-connection.ts';
import { activeRestore } from '../host/active-restore.ts';
import { Session } from '../session.ts';
import { confirmChange, requirePrompt, YES_OR_DRY_RUN } from '../terminal/confirm.ts';
import { changedLines } from './changed-lines.ts';
import { chooseConfig, type ChosenConfig, type ConfigOptions } from './choose-config.ts';
import { finishSetup } from './finish-setup.ts';
import { readBucketCredentials, takeOffsiteSettings, textOf } from './offsite-settings.ts';
import { askOtherHosts, joinAdvice } from './other-hosts.ts';
import { prepareIdentity, type JoinArguments } from './prepare-identity.ts';
import {
  filesToCompare,
  otherUnitText,
  setupPlanText,
  setupQuestion,
  type PlannedSetup,
} from './setup-plan-text.ts';
import { resultText, type OffsiteTakeover, type SetupResult } from './setup-text.ts';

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
  const credentials = await credentialsOf(session, chosen, options);
  const plan = await makePlan(session, chosen, signal);
  const isFirst = invitation === undefined;
  const setup = { plan, chosen, presentTexts: await readPresentTexts(plan, chosen), isJoin: !isFirst };
  if (options.dryRun === true) {
    session.print({ dryRun: true, ...summaryOf(plan, chosen) }, () => setupPlanText(setup, true));
    return 0;
  }
  const { userId } = session.surroundings;
  if (setupInstalls(plan)) await checkInstall({ userId, signal, activeRestore: () => activeRestore(signal) });
  if (setupChangesAnything(plan)) await showAndAsk(session, setup, options);
  const started = await start(session, { plan, chosen, invitation, credentials }, signal);
  const own = sessionFor(session, chosen.path);
  const namesStore = options.offsite !== undefined;
  const finished = await finishSetup(own, { ...started, isFirst, namesStore }, signal);
  const result = { ...finished, ...(started.offsite === undefined ? {} : { offsite: started.offsite }) };
  session.print(
    { dryRun: false, changed: hasChanged(plan, result), ...summaryOf(plan, chosen), ...result },
    () => [
      ...(setupChangesAnything(plan) ? [] : otherUnitText(plan)),
      ...resultText(result, started.chosen.config, own.commandPrefix),
    ],
  );
  if (result.snapshot.state !== 'failed') return 0;
  session.noteError(result.snapshot.error);
  return 1;
}

function hasChanged(plan: SetupPlan, { agent, recoveryFile }: SetupResult): boolean {
  return setupChangesAnything(plan) || agent !== 'kept' || recoveryFile.isNew;
}

interface Confirmed {
  readonly plan: SetupPlan;
  readonly chosen: ChosenConfig;
  readonly invitation: JoinArguments | undefined;
  /** Of a bucket that the inviter may name. */
  readonly credentials: string | undefined;
}

interface Started {
  readonly chosen: ChosenConfig;
  readonly agent: SetupOutcome;
  readonly offsite?: OffsiteTakeover;
}

/** The inviter sends its off-site settings only after the join. So a second step writes them. */
async function start(session: Session, confirmed: Confirmed, signal: AbortSignal): Promise<Started> {
  const { plan, chosen, invitation, credentials } = confirmed;
  const { release } = session.surroundings;
  const { config, path: configFile, recovered } = chosen;
  let offered: PortableOffsite | undefined;
  const prepare = async (): Promise<boolean> => {
    const input = { config, configFile, account: plan.account, invitation, recovered };
    const { isChanged, offsite } = await prepareIdentity(input, signal);
    offered = offsite;
    return isChanged;
  };
  const agent = await carryOutSetup(plan, release, prepare, signal);
  const complete = await takeOffsiteSettings(chosen, offered, credentials);
  if (complete === chosen) return { chosen, agent };
  const remarks = complete.remarks.slice(chosen.remarks.length);
  const diff = chosen.found === undefined ? changedLines(await textOf(chosen), await textOf(complete)) : [];
  const second = await makePlan(session, complete, signal);
  const written = second.files.filter(({ change }) => change !== 'same').map(({ path }) => path);
  if (written.length > 0) await carryOutSetup(second, release, () => Promise.resolve(false), signal);
  const outcome = agent === 'kept' && written.length > 0 ? 'restarted' : agent;
  return { chosen: complete, agent: outcome, offsite: { written, diff, remarks } };
}

/** Reads the file only once, because it can be a pipe, and before any change. */
async function credentialsOf(
  session: Session,
  { extraFiles }: ChosenConfig,
  { s3Credentials }: SetupOptions,
): Promise<string | undefined> {
  return (
    extraFiles.find(({ isSecret }) => isSecret)?.text ?? (await readBucketCredentials(session, s3Credentials))
  );
}

function requireRoot({ surroundings: { userId } }: Session): void {
  if (userId === 0) return;
  const message = `only root can set up the agent, and this command runs as user ${userId}`;
  throw new AgentError('SETUP_REFUSED', message);
}

/** If other members have agents, `init` would create a second group of agents. This host must join instead. */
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
  { path, config, newText, extraFiles }: ChosenConfig,
  signal: AbortSignal,
): Promise<SetupPlan> {
  return await planSetup({ config, configFile: path, newText, extraFiles, programFile }, signal);
}

/** Leaves out what cannot be read, such as a directory. The plan then names the file without a diff. */
async function readPresentTexts(plan: SetupPlan, chosen: ChosenConfig): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  for (const { path } of filesToCompare(plan, chosen)) {
    const text = await readInputText(path, MAX_SETTINGS_BYTES).catch(() => undefined);
    if (text !== undefined) texts.set(path, text);
  }
  return texts;
}

async function showAndAsk(session: Session, setup: PlannedSetup, { yes }: SetupOptions): Promise<void> {
  requirePrompt(session, yes, YES_OR_DRY_RUN);
  if (!session.isJson) session.printText(setupPlanText(setup, session.isVerbose));
  await confirmChange(session, { question: setupQuestion(setup.chosen), yes });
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
