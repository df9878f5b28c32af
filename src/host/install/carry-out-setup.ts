import { constants } from 'node:fs';
import { chmod, chown, open, stat } from 'node:fs/promises';
import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { removeDurably, writeTextDurably } from '../../base/files/durable-file.ts';
import { runCommand } from '../../base/processes/run-command.ts';
import type { AgentAccount } from './agent-account.ts';
import { makeConfigDirectory, writeInstallation } from './install.ts';
import { setupChangesAgent, setupInstalls, type SetupPlan } from './plan-setup.ts';
import { runningAgents, systemctl } from './service-manager.ts';
import { makeDirectory, writeInstallFile } from './write-install-file.ts';

/**
 * Exists from the first change until the agent runs with all of them. Without it, a run after an interruption would find the
 * files in place and leave the agent with its old settings. In memory: after a reboot, the agent has the new ones.
 */
const UNFINISHED = '/run/lifeboat-init.unfinished';
const JOURNAL_TIMEOUT_MS = 20_000;

/** The state of the agent afterwards. `kept`: it ran before, and nothing had changed. */
export type SetupOutcome = 'started' | 'restarted' | 'kept';

/**
 * Writes the files and starts the agent. After a failure, what was written remains, and another run continues.
 *
 * @param release - Of the running program, for the record of an installation.
 * @param beforeStart - Runs when all files are there. Returns whether it changed anything for the agent.
 * @throws {AgentError} `AGENT_NOT_STARTED` with the reason from the journal; the file system's error; what `beforeStart`
 *   throws.
 */
export async function carryOutSetup(
  plan: SetupPlan,
  release: string,
  beforeStart: () => Promise<boolean>,
  signal: AbortSignal,
): Promise<SetupOutcome> {
  const wasInterrupted = await pathExists(UNFINISHED);
  await writeTextDurably(UNFINISHED, '');
  await writeFiles(plan, release, signal);
  if (plan.changesUser) await handOverState(plan.agentUnit, signal);
  const isPrepared = await beforeStart();
  const isChange = setupChangesAgent(plan) || wasInterrupted || isPrepared;
  const outcome = await startAgent(plan.agentUnit, isChange, signal);
  const hasNewProgram = setupInstalls(plan) || (wasInterrupted && plan.installation !== undefined);
  if (hasNewProgram) await restartOtherAgents(plan.agentUnit, signal);
  await removeDurably(UNFINISHED);
  return outcome;
}

async function writeFiles(plan: SetupPlan, release: string, signal: AbortSignal): Promise<void> {
  if (plan.installation !== undefined) await writeInstallation(plan.installation, release, signal);
  await makeConfigDirectory(plan.account.user, signal);
  for (const path of plan.missingDirectories) await makeDirectoryOf(path, plan.etcdAccount);
  for (const file of plan.files) if (file.change !== 'same') await writeInstallFile(file, signal);
  for (const path of plan.unreadable) await letRead(path, plan.account);
}

/** Creates a private directory of the user, as etcd does. Its parent can belong to this user, so no link is followed. */
export async function makeDirectoryOf(path: string, { uid, gid }: AgentAccount): Promise<void> {
  await makeDirectory(path);
  await using directory = await open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW);
  await directory.chown(uid, gid);
  await directory.chmod(0o700);
}

/** Gives a file or directory to the group of the agent. Others lose no right. */
async function letRead(path: string, { gid }: AgentAccount): Promise<void> {
  const found = await stat(path);
  await chown(path, found.uid, gid);
  await chmod(path, (found.mode & 0o777) | (found.isDirectory() ? 0o050 : 0o040));
}

/** At a start, systemd gives the state directory to the user of the unit. `beforeStart` works there as this user. */
async function handOverState(unit: string, signal: AbortSignal): Promise<void> {
  try {
    await startAgent(unit, true, signal);
  } catch (error) {
    // The agent may have no key yet. The next start reports what is still wrong.
    if (asAgentError(error).code !== 'AGENT_NOT_STARTED') throw error;
  }
}

async function startAgent(unit: string, isChange: boolean, signal: AbortSignal): Promise<SetupOutcome> {
  await systemctl(['daemon-reload'], signal);
  await systemctl(['enable', '--quiet', unit], signal);
  const isRunning = (await runningAgents(signal)).includes(unit);
  if (isRunning && !isChange) return 'kept';
  try {
    await systemctl([isRunning ? 'restart' : 'start', unit], signal);
  } catch (cause) {
    signal.throwIfAborted();
    const message = `${unit} did not start: ${await lastProblem(unit, messageOf(cause), signal)}`;
    throw new AgentError('AGENT_NOT_STARTED', message, { cause });
  }
  return isRunning ? 'restarted' : 'started';
}

/** All agents of a host run the same program. */
async function restartOtherAgents(unit: string, signal: AbortSignal): Promise<void> {
  for (const other of await runningAgents(signal))
    if (other !== unit) await systemctl(['restart', other], signal);
}

/** Returns the last error that the agent logged. */
async function lastProblem(unit: string, otherwise: string, signal: AbortSignal): Promise<string> {
  const args = ['--unit', unit, '--lines=30', '--output=cat', '--no-pager'];
  const { stdout } = await runCommand('journalctl', args, { signal, timeoutMs: JOURNAL_TIMEOUT_MS });
  const errors = stdout.split('\n').filter((line) => /"level":"(error|fatal)"|^error /.test(line));
  return errors.at(-1) ?? otherwise;
}
