import { readdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { namesIn, pathExists } from '../../base/files/directories.ts';
import { removeDurably } from '../../base/files/durable-file.ts';
import type { InstalledRecord } from '../../formats/host/installed-record.ts';
import { readKubelet } from '../discovery/pods/kubelet.ts';
import { parkedManifestsIn } from '../discovery/pods/static-pods.ts';
import { parkedPathOf } from '../supervisor/parked-manifest.ts';
import { findFilesOfInit } from './files-of-init.ts';
import { COMPILE_CACHE, HEARTBEAT_TIMER_LINK, recordPath } from './install-layout.ts';
import { npmPackageOf, prefixOf } from './npm-package.ts';
import { readRecord } from './plan-install.ts';
import { hasSystemd, runningAgents, systemctl } from './service-manager.ts';

interface Guards {
  readonly userId: number;
  readonly activeRestore: () => Promise<string | undefined>;
}

/**
 * Checks that the running program can be uninstalled, and returns its installation record, with the files of `lifeboat init`.
 *
 * @param programFile - `PREFIX/lib/etcd-lifeboat/lifeboat.mjs`, or the program of an npm package.
 * @throws {AgentError} `UNINSTALL_REFUSED` if there is no record, the user is not root, or a restore is running or holds etcd.
 */
export async function checkUninstall(programFile: string, guards: Guards): Promise<InstalledRecord> {
  const isFromNpm = npmPackageOf(programFile) !== undefined;
  const prefix = prefixOf(programFile);
  const record = await readRecord(prefix);
  if (record === undefined) {
    const advice = isFromNpm
      ? '`lifeboat init` has installed nothing. To remove this program, run `npm uninstall -g etcd-lifeboat`'
      : '`lifeboat install` did not install this program. To remove the .deb, run `apt remove etcd-lifeboat`';
    throw new AgentError('UNINSTALL_REFUSED', `${recordPath(prefix)} is missing, so ${advice}`);
  }
  if (guards.userId !== 0) {
    throw new AgentError(
      'UNINSTALL_REFUSED',
      `only root can uninstall, and this command runs as user ${guards.userId}`,
    );
  }
  await requireNoHold();
  const restore = await guards.activeRestore();
  if (restore !== undefined) {
    throw new AgentError('UNINSTALL_REFUSED', `restore ${restore} is running on this host`);
  }
  return { ...record, files: [...new Set([...record.files, ...(await findFilesOfInit())])] };
}

/**
 * Stops and disables the agent, then removes the files in the record. Keeps etcd, the configuration, snapshots, state and the
 * user. Removes the units first and the record last, so that an interrupted run can be repeated.
 *
 * @throws {AgentError} `UNINSTALL_REFUSED` if a restore has started in the meantime. The agents are then started again.
 */
export async function carryOutUninstall(record: InstalledRecord, signal: AbortSignal): Promise<void> {
  const usesSystemd = await hasSystemd();
  if (usesSystemd) await stopAgents(signal);
  await rm(HEARTBEAT_TIMER_LINK, { force: true });
  const files = record.files.toSorted((a, b) => Number(isUnit(b)) - Number(isUnit(a)));
  for (const path of files) await removeDurably(path);
  await forgetData();
  await rm(COMPILE_CACHE, { recursive: true, force: true });
  await removeDurably(recordPath(record.prefix));
  await removeEmptyDirectories(files);
  if (usesSystemd) await systemctl(['daemon-reload'], signal);
}

async function stopAgents(signal: AbortSignal): Promise<void> {
  const agents = await runningAgents(signal);
  for (const agent of agents) await systemctl(['stop', agent], signal);
  try {
    // A restore can start between the first check and the stop.
    await requireNoHold();
  } catch (error) {
    for (const agent of agents) await systemctl(['start', '--no-block', agent], signal);
    throw error;
  }
  // With a pattern, units that are not loaded are no error.
  for (const verb of ['stop', 'reset-failed']) await systemctl([verb, 'lifeboat-heartbeat.*'], signal);
  await systemctl(['disable', '--quiet', 'lifeboat.service'], signal);
}

/** The uninstallation also removes the drop-in that prevents etcd from starting on incomplete data. */
async function requireNoHold(): Promise<void> {
  const holds = await findHolds();
  if (holds.length === 0) {
    await requireNoParkedManifest();
    return;
  }
  throw new AgentError(
    'UNINSTALL_REFUSED',
    `a restore holds etcd on this host (${holds.join(', ')}). Without this program, etcd could start on incomplete data. ` +
      "Move the file away only if you are sure that etcd's data is complete",
  );
}

/** Without the agent, nothing would put them back, and the node would have no control plane. */
async function requireNoParkedManifest(): Promise<void> {
  const { staticPodPath } = await readKubelet();
  const manifests = await parkedManifestsIn(staticPodPath).catch(() => []);
  if (manifests.length === 0) return;
  throw new AgentError(
    'UNINSTALL_REFUSED',
    `manifests of static pods are parked (${manifests.map(parkedPathOf).join(', ')}). Run \`systemctl restart lifeboat.service\`: the agent puts them back`,
  );
}

function isUnit(path: string): boolean {
  return path.startsWith('/etc/systemd/system/') && path.endsWith('.service');
}

async function removeEmptyDirectories(files: readonly string[]): Promise<void> {
  const directories = new Set(files.flatMap(parentsOf));
  directories.add('/etc/etcd-lifeboat');
  const deepestFirst = [...directories].toSorted((a, b) => b.length - a.length);
  for (const directory of deepestFirst) await removeIfEmpty(directory);
}

/** Returns the parent directories that belong only to etcd-lifeboat. Shared directories remain, also if they are empty. */
function parentsOf(path: string): string[] {
  const parent = dirname(path);
  if (parent === '/' || parent === path) return [];
  const isOurs = parent.includes('/etcd-lifeboat') || parent.endsWith('.service.d');
  return [...(isOurs ? [parent] : []), ...parentsOf(parent)];
}

async function removeIfEmpty(directory: string): Promise<void> {
  if (!(await pathExists(directory)) || (await readdir(directory)).length > 0) return;
  try {
    await rmdir(directory);
  } catch (error) {
    // Another process created a file there, or the directory is a mount point.
    if (!['ENOTEMPTY', 'EBUSY'].includes(systemCodeOf(error) ?? '')) throw error;
  }
}

/** Returns the hold files that prevent etcd from starting on this host. */
async function findHolds(): Promise<string[]> {
  return await findAgentFiles('/var/lib', 'hold');
}

/** Without the agent, nothing updates these files. After a new installation, they could block etcd. */
async function forgetData(): Promise<void> {
  for (const parent of ['/var/lib', '/var/cache']) {
    for (const path of await findAgentFiles(parent, 'guard-start')) await removeDurably(path);
  }
}

/** Finds a file in the directories of all agents on this host. */
async function findAgentFiles(parent: string, name: string): Promise<string[]> {
  const directories = (await namesIn(parent)).filter((each) => /^etcd-lifeboat(-.+)?$/.test(each));
  const candidates = directories.map((directory) => join(parent, directory, name));
  const present = await Promise.all(candidates.map(pathExists));
  return candidates.filter((_, index) => present[index] === true);
}
