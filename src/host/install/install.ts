import { chmod, chown, mkdir } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { CONFIG_DIRECTORY } from '../../base/files/config-directory.ts';
import { pathExists } from '../../base/files/directories.ts';
import { removeDurably } from '../../base/files/durable-file.ts';
import { runCheckedCommand } from '../../base/processes/run-command.ts';
import type { InstalledRecord } from '../../formats/host/installed-record.ts';
import { recordPath, type InstallFile } from './install-layout.ts';
import { changesAnything, readRecord, type InstallPlan } from './plan-install.ts';
import { createSystemUser, debianPackageInstalled, runningAgents, systemctl } from './service-manager.ts';
import { writeInstallFile } from './write-install-file.ts';

const CONFIG_FILE = `${CONFIG_DIRECTORY}/config.yaml`;

interface Guards {
  /** The user who runs the command. */
  readonly userId: number;
  /** Returns a description of the restore that is running on this host, if any. */
  readonly activeRestore: () => Promise<string | undefined>;
  readonly signal: AbortSignal;
}

/** The state of the agent after the installation. `kept`: no change. `without-configuration`: not started yet. */
export type AgentOutcome = 'restarted' | 'started' | 'kept' | 'without-configuration' | 'no-systemd';

/** @throws {AgentError} `INSTALL_REFUSED` if the user is not root, the .deb is installed, or a restore is running. */
export async function checkInstall({ userId, activeRestore, signal }: Guards): Promise<void> {
  if (userId !== 0)
    throw new AgentError('INSTALL_REFUSED', `only root can install, and this command runs as user ${userId}`);
  if (await debianPackageInstalled(signal)) {
    throw new AgentError(
      'INSTALL_REFUSED',
      'the package etcd-lifeboat is installed. Upgrade the package, or remove it first: `apt remove etcd-lifeboat`',
    );
  }
  const restore = await activeRestore();
  if (restore !== undefined) {
    throw new AgentError(
      'INSTALL_REFUSED',
      `restore ${restore} is running on this host. Wait until it has ended`,
    );
  }
}

/**
 * Runs the plan. If a step fails, the files that are already written remain and are listed in the record. Another run
 * continues the installation.
 *
 * @throws The file system's error, `COMMAND_FAILED` or `NO_SPACE`.
 */
export async function carryOutInstall(
  plan: InstallPlan,
  release: string,
  signal: AbortSignal,
): Promise<AgentOutcome> {
  if (plan.createsUser) await createSystemUser(plan.input.user, signal);
  await makeConfigDirectory(plan.input.user, signal);
  await writeInstallation(plan, release, signal);
  return plan.hasSystemd ? await startAgent(changesAnything(plan), signal) : 'no-systemd';
}

/** Writes the files of the plan and their record, and removes those of an earlier release. Fails as `carryOutInstall`. */
export async function writeInstallation(
  { input, files, stale }: InstallPlan,
  release: string,
  signal: AbortSignal,
): Promise<void> {
  const record = {
    version: 1,
    release,
    prefix: input.prefix,
    unit: input.unit,
    user: input.user,
    files: files.map(({ path }) => path),
  } as const satisfies InstalledRecord;
  // Lists old and new files first, in case the installation is interrupted. The final record follows below.
  await writeRecord({ ...record, files: [...record.files, ...stale] }, signal);
  for (const file of files) {
    if (file.change !== 'same') await writeInstallFile(file, signal);
  }
  for (const path of stale) await removeDurably(path);
  await writeRecord(record, signal);
}

async function writeRecord(record: InstalledRecord, signal: AbortSignal): Promise<void> {
  const before = await readRecord(record.prefix);
  const text = `${JSON.stringify(record, null, 2)}\n`;
  if (before !== undefined && `${JSON.stringify(before, null, 2)}\n` === text) return;
  const file: InstallFile = { path: recordPath(record.prefix), mode: 0o644, content: { text } };
  await writeInstallFile(file, signal);
}

/** Creates the directory, writable only for root and readable for the agent, because it can contain keys. Keeps an existing one. */
export async function makeConfigDirectory(user: string, signal: AbortSignal): Promise<void> {
  if (await pathExists(CONFIG_DIRECTORY)) return;
  const { stdout } = await runCheckedCommand('id', ['--group', user], { signal, timeoutMs: 60_000 });
  await mkdir(CONFIG_DIRECTORY, { mode: 0o700 });
  await chown(CONFIG_DIRECTORY, 0, Number(stdout.trim()));
  await chmod(CONFIG_DIRECTORY, 0o750);
}

async function startAgent(isChange: boolean, signal: AbortSignal): Promise<AgentOutcome> {
  await systemctl(['daemon-reload'], signal);
  await systemctl(['enable', '--quiet', 'lifeboat.service'], signal);
  const agents = await runningAgents(signal);
  if (agents.length > 0) {
    if (!isChange) return 'kept';
    for (const agent of agents) await systemctl(['restart', agent], signal);
    return 'restarted';
  }
  if (!(await pathExists(CONFIG_FILE))) return 'without-configuration';
  await systemctl(['start', 'lifeboat.service'], signal);
  return 'started';
}
