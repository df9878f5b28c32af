import { mkdtemp, open, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { validateCron } from '../../backup/schedule/validate-cron.ts';
import { collectFiles } from '../../backup/take/collect-files.ts';
import { messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { unitOf } from '../../host/discovery/launch/etcd-processes.ts';
import { idOfGroup, nameOfGroup, nameOfUser } from '../../host/discovery/programs/user-names.ts';
import { checkConfig, checkSocketGroup, checkState, type StateFacts } from './checks/agent.ts';
import { fail, ok, skipped, worstOf, type Check } from './checks/check.ts';
import { checkIncludedFiles } from './checks/included-files.ts';
import { checkOffsiteFiles } from './checks/offsite-files.ts';
import { checkOffsiteSettings } from './checks/offsite-settings.ts';
import { checkOffsite } from './checks/offsite.ts';
import { checkListener, checkSchedule } from './checks/snapshots.ts';
import { ownUser, type CheckGroup, type DoctorContext } from './context.ts';

/** Longer than the limits of the store, so that a dead store is a failure. */
export const OFFSITE_TIMEOUT_MS = 55_000;

/** Checks of the agent itself, its configuration and its state directory. */
export function agentSteps(context: DoctorContext): CheckGroup[] {
  const { config, agent } = context;
  const by = agent === undefined ? 'command' : 'agent';
  return [
    { ids: ['agent.running'], run: () => Promise.resolve([runningCheck(context)]) },
    { ids: ['agent.config'], run: async () => [checkConfig(await configFacts(context))] },
    {
      ids: ['agent.state'],
      run: async () => [checkState(await stateFacts(config.agent.stateDir), by, ownUser())],
    },
    { ids: ['agent.socket'], run: async () => [await socketCheck(context, by)] },
    { ids: ['snapshots.schedule'], run: () => Promise.resolve([scheduleCheck(context)]) },
    { ids: ['snapshots.include'], run: async () => [await includeCheck(context)] },
    {
      ids: ['snapshots.offsite'],
      timeoutMs: OFFSITE_TIMEOUT_MS,
      run: async (signal) => [await offsiteCheck(context, signal)],
    },
    { ids: ['monitoring.listener'], run: () => Promise.resolve([listenerCheck(context)]) },
  ];
}

async function includeCheck({ config: { snapshots, mesh } }: DoctorContext): Promise<Check> {
  return checkIncludedFiles({
    include: snapshots.include,
    collected: await collectFiles(snapshots),
    hasPeersWithoutTls: mesh.peers.length > 0 && mesh.tls === undefined,
  });
}

function runningCheck({ agent, agentProblem, release, config }: DoctorContext): Check {
  const id = 'agent.running';
  if (agent !== undefined) {
    return ok(id, `release ${release}, process ${process.pid}, as ${ownUser()}`);
  }
  return fail(
    id,
    `${agentProblem ?? `no agent responds on ${config.agent.controlSocket}`}. This command ran the checks below itself, as user ${ownUser()}`,
    'Start the agent: `systemctl start lifeboat.service`. If it fails, read its log: `journalctl -u lifeboat.service -n 50`.',
  );
}

async function configFacts({ configFile, configProblem, agent }: DoctorContext) {
  const problem = await configProblem();
  const stats = await stat(configFile).catch(() => undefined);
  return {
    path: configFile,
    problem,
    mode: stats?.mode,
    changedAtMs: stats?.mtimeMs,
    readAtMs: agent?.configReadAtMs,
    runsAs: (await ownUnit()) ?? process.pid,
  };
}

/** Returns the packaged unit that runs this agent. Other units may have no command for a reload. */
async function ownUnit(): Promise<string | undefined> {
  const unit = unitOf((await readTextIfPresent('/proc/self/cgroup')) ?? '');
  return unit?.ofUser === false && /^lifeboat(@.+)?\.service$/.test(unit.name) ? unit.name : undefined;
}

/** Reads facts about the state directory, and checks that a file can be written there. */
async function stateFacts(path: string): Promise<StateFacts> {
  try {
    const { mode, uid, gid } = await stat(path);
    const owner = `${(await nameOfUser(uid)) ?? uid}:${(await nameOfGroup(gid)) ?? gid}`;
    return { path, mode: mode & 0o7777, owner, ...(await writeProblem(path)) };
  } catch (error) {
    return systemCodeOf(error) === 'ENOENT' ? { path, missing: true } : { path, problem: messageOf(error) };
  }
}

/** Writes and syncs a file as the journal does, and removes the file. */
async function writeProblem(path: string): Promise<{ problem?: string }> {
  let scratch: string | undefined;
  try {
    scratch = await mkdtemp(join(path, 'doctor.'));
    await using file = await open(join(scratch, 'probe'), 'wx', 0o600);
    await file.writeFile('lifeboat doctor\n');
    await file.sync();
    return {};
  } catch (error) {
    return { problem: messageOf(error) };
  } finally {
    if (scratch !== undefined) await rm(scratch, { recursive: true, force: true });
  }
}

async function socketCheck({ config }: DoctorContext, by: 'agent' | 'command'): Promise<Check> {
  const name = config.agent.controlSocketGroup;
  const id = name === undefined ? undefined : await idOfGroup(name);
  const own = [process.getuid?.(), process.getegid?.(), ...(process.getgroups?.() ?? [])];
  const isOurs = own[0] === 0 || (id !== undefined && own.slice(1).includes(id));
  return checkSocketGroup({ name, id, isOurs, by });
}

function scheduleCheck({ config }: DoctorContext): Check {
  const { schedule } = config.snapshots;
  const problem = schedule === undefined ? undefined : validateCron(schedule.cron, schedule.timeZone);
  return checkSchedule(schedule, problem);
}

async function offsiteCheck(context: DoctorContext, signal: AbortSignal): Promise<Check> {
  const { config, agent } = context;
  const id = 'snapshots.offsite';
  const { mesh, snapshots } = config;
  const { offsite } = snapshots;
  const isUnset = offsite === undefined;
  const unchecked = skipped(id, isUnset ? '`snapshots.offsite` is not set' : 'the agent is not running');
  if (agent === undefined) return unchecked;
  const facts = await agent.examineOffsiteSettings(signal);
  const findings = checkOffsiteSettings(facts);
  if (isUnset || agent.examineStore === undefined || facts.missingFiles.length > 0)
    return worstOf(id, [...findings, unchecked]);
  return checkOffsite({
    ...(await agent.examineStore(signal)),
    agent: config.agent.name,
    ofSettings: [...findings, ...checkOffsiteFiles({ include: snapshots.include, ...offsite })],
    isBucket: offsite.s3 !== undefined,
    isEncrypted: offsite.encryptTo.length > 0,
    isSigned: (mesh.tls ?? mesh.secretFile) !== undefined,
  });
}

function listenerCheck({ config, agent }: DoctorContext): Check {
  if (agent === undefined) return skipped('monitoring.listener', 'the agent is not running');
  return checkListener(config.monitoring, agent.listenerProblem);
}
