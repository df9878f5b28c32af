import { lstat, mkdir, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { removeIfEmpty, pathExists } from '../../base/files/directories.ts';
import { renameDurably, syncDirectory, writeDurably } from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import type { Log } from '../../base/log/log.ts';

/** Returns where a manifest is while its pod must not run. The kubelet ignores names that begin with a dot. */
export function parkedPathOf(manifest: string): string {
  return besideOf(manifest, 'parked');
}

function besideOf(manifest: string, ending: string): string {
  return join(dirname(manifest), `.${basename(manifest)}.lifeboat-${ending}`);
}

/**
 * Moves the manifest of a static pod out of the kubelet's sight and back. Each move is one rename, so
 * every call can be repeated after a crash. No call removes a manifest.
 */
export class ManifestFile {
  readonly path: string;
  readonly parkedPath: string;
  readonly #log: Log;

  constructor(path: string, log: Log) {
    this.path = path;
    this.parkedPath = parkedPathOf(path);
    this.#log = log;
  }

  /** Whether the kubelet sees the manifest. */
  async isInPlace(): Promise<boolean> {
    return (await ifPresent(lstat(this.path)))?.isDirectory() === false;
  }

  /** Returns the time of the last change to the parked manifest. `undefined` if none is parked. */
  async parkedAtMs(): Promise<number | undefined> {
    return (await ifPresent(lstat(this.parkedPath)))?.ctimeMs;
  }

  /** Whether the manifest is parked, or its place is blocked. */
  async isMoved(): Promise<boolean> {
    return (await pathExists(this.parkedPath)) || (await this.#isBlocked());
  }

  /** Returns the text of the manifest, in its place or parked. `undefined` if there is none. */
  async read(): Promise<string | undefined> {
    return await ifPresent(readFile((await this.isInPlace()) ? this.path : this.parkedPath, 'utf8'));
  }

  /** Parks the manifest. If an older one is parked, the newer one counts, and the older one is kept. */
  async park(): Promise<void> {
    if (!(await this.isInPlace())) return;
    if (await pathExists(this.parkedPath)) await this.#keep(this.parkedPath);
    await renameDurably(this.path, this.parkedPath);
  }

  /** Parks the manifest, and puts a directory in its place. kubeadm then fails to write a new one. */
  async block(): Promise<void> {
    await this.park();
    if (await this.#isBlocked()) return;
    await mkdir(this.path, { recursive: true, mode: 0o700 });
    await syncDirectory(dirname(this.path));
  }

  /** Removes the directory, and puts a parked manifest back with the text that `edit` returns. */
  async putBack(edit: (text: string) => string): Promise<void> {
    if (await pathExists(this.parkedPath)) await this.park();
    const text = await ifPresent(readFile(this.parkedPath, 'utf8'));
    if (text !== undefined) await this.#rewrite(edit(text));
    await removeIfEmpty(this.path);
    // `cp` and `mv` put a new manifest into the directory.
    if (await this.#isBlocked()) await this.#keep(this.path);
    if (await pathExists(this.parkedPath)) await renameDurably(this.parkedPath, this.path);
    else await syncDirectory(dirname(this.path));
  }

  /** Throws the file system's error if the agent could not move or rewrite the manifest. */
  async tryWriting(): Promise<void> {
    const target = await ifPresent(realpath((await this.isInPlace()) ? this.path : this.parkedPath));
    for (const directory of new Set([dirname(this.path), dirname(target ?? this.path)])) {
      const probe = join(directory, '.lifeboat-write-test');
      await writeFile(probe, '\n', { mode: 0o600 });
      await rm(probe, { force: true });
    }
  }

  async #isBlocked(): Promise<boolean> {
    return (await ifPresent(lstat(this.path)))?.isDirectory() === true;
  }

  /** A symbolic link stays one. The file keeps its owner and mode. */
  async #rewrite(text: string): Promise<void> {
    const target = await realpath(this.parkedPath);
    const { uid, gid, mode } = await stat(target);
    await writeDurably(target, async (file) => {
      await file.writeFile(text, 'utf8');
      await file.chmod(mode & 0o777);
      const own = await file.stat();
      if (own.uid !== uid || own.gid !== gid) await file.chown(uid, gid);
    });
  }

  async #keep(path: string): Promise<void> {
    let number = 1;
    while (await pathExists(besideOf(this.path, `kept-${number}`))) number += 1;
    const kept = besideOf(this.path, `kept-${number}`);
    await renameDurably(path, kept);
    this.#log.warn(
      { manifest: this.path, kept },
      'a manifest was written while another one was parked; both are kept',
    );
  }
}
