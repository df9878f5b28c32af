import { lstat, readlink, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  freePartialOf,
  readTextIfPresent,
  removeDurably,
  renameDurably,
  writeTextDurably,
} from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { readStateFile } from '../../base/files/state-file.ts';
import { snapDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { startMark, type MemberIdentity } from '../../formats/cluster/generation.ts';

interface MarkDirectories {
  readonly stateDir: string;
  /** A second directory, in case the state directory is lost together with the data of etcd. */
  readonly cacheDir?: string | undefined;
  /** The agent's own directory in memory. Only set if systemd runs etcd. */
  readonly runtimeDir?: string | undefined;
}

/**
 * Files that let the drop-in of etcd's systemd unit prevent a start without data, also while the
 * agent is not running:
 *
 * - `guard-start` exists once this host had data, or must not start without data. It contains the
 *   last member.
 * - `wal` leads to the write-ahead log.
 * - `empty-start-permit` allows a start without data. It is in memory, so a reboot removes it.
 *
 * Without `guard-start`, the drop-in allows every start. So it never blocks an etcd whose data the
 * agent has not seen, for example because of a wrong path in the configuration. The first two files
 * also exist in the cache directory, in case the state directory is lost.
 */
export class StartMarks {
  readonly #data: DataDirectories;
  readonly #directories: readonly string[];
  readonly #permit: string | undefined;

  constructor(data: DataDirectories, { stateDir, cacheDir, runtimeDir }: MarkDirectories) {
    this.#data = data;
    this.#directories = cacheDir === undefined ? [stateDir] : [stateDir, cacheDir];
    this.#permit = runtimeDir === undefined ? undefined : join(runtimeDir, 'empty-start-permit');
  }

  /**
   * Records that this host has data.
   *
   * @returns Whether the drop-in could have blocked a start on this data before.
   */
  async recordData(member: MemberIdentity): Promise<boolean> {
    const isNews = await this.#write(member);
    await this.permitEmptyStart(false);
    return isNews;
  }

  /** Blocks starts without data. Keeps the record of the last member, also a damaged one. */
  async guardStart(): Promise<void> {
    await this.#write((await this.#read()).member);
  }

  /** Lets the drop-in allow every start again. */
  async remove(): Promise<void> {
    for (const path of this.#directories.map(markPath)) await removeDurably(path);
  }

  async permitEmptyStart(isPermitted: boolean): Promise<void> {
    if (this.#permit === undefined) return;
    if (isPermitted) await writeFile(this.#permit, '');
    else await rm(this.#permit, { force: true });
  }

  async lastMemberId(): Promise<string | undefined> {
    return (await this.#read()).member?.memberId;
  }

  /** Returns why the marks forbid a start without data. A damaged mark can have named a member. */
  async evidenceOfData(): Promise<string | undefined> {
    const { member, unusable } = await this.#read();
    if (member !== undefined) return `this host had member ${member.memberId} of cluster ${member.clusterId}`;
    return unusable === undefined
      ? undefined
      : `it is unknown whether this host had data, because ${unusable} cannot be used`;
  }

  /** Returns the last member whose data the agent saw on this host. If no mark names one, returns the path of one that cannot be used. */
  async #read(): Promise<{ readonly member?: MemberIdentity; readonly unusable?: string }> {
    let unusable: string | undefined;
    for (const path of this.#directories.map(markPath)) {
      const found = await readStateFile(path, startMark);
      if (found.state === 'absent') continue;
      if (found.state !== 'read') unusable ??= path;
      else if (found.value !== undefined) return { member: found.value };
    }
    return unusable === undefined ? {} : { unusable };
  }

  /** Writes the link first, so that the drop-in never blocks existing data. Only a member replaces an existing mark. */
  async #write(member: MemberIdentity | undefined): Promise<boolean> {
    let isNewLink = false;
    for (const directory of this.#directories) {
      if (await updateWalLink(directory, this.#data)) isNewLink = true;
    }
    const text = `${JSON.stringify({ version: 1, ...member })}\n`;
    for (const path of this.#directories.map(markPath)) {
      const before = await readTextIfPresent(path);
      if (before === undefined || (member !== undefined && before !== text))
        await writeTextDurably(path, text);
    }
    return isNewLink;
  }
}

function markPath(directory: string): string {
  return join(directory, 'guard-start');
}

/** Leads to the root directory from any path, because the parent of `/` is `/`. */
const TO_THE_ROOT = '../'.repeat(32);

/** The drop-in of etcd's systemd unit starts etcd if this link leads to a log. */
export function walLinkPath(stateDir: string): string {
  return join(stateDir, 'wal');
}

async function hasWalLink(stateDir: string): Promise<boolean> {
  return (await ifPresent(lstat(walLinkPath(stateDir))))?.isSymbolicLink() === true;
}

/**
 * Points the link to the write-ahead log and syncs it to disk. The log need not exist.
 *
 * @returns Whether the link was missing or led to another place.
 */
export async function updateWalLink(stateDir: string, places: DataDirectories): Promise<boolean> {
  const [link, target] = [walLinkPath(stateDir), targetOf(places)];
  if ((await hasWalLink(stateDir)) && (await readlink(link)) === target) return false;
  const partial = await freePartialOf(link);
  await symlink(target, partial);
  await renameDurably(partial, link);
  return true;
}

/**
 * The path to the log passes through `snap`, so the kernel resolves it only if `snap` exists too.
 */
function targetOf({ dataDir, walDir }: DataDirectories): string {
  const snap = snapDirOf(dataDir);
  return walDir === undefined ? `${snap}/../wal` : `${snap}/${TO_THE_ROOT}${walDir.replace(/^\/+/, '')}`;
}
