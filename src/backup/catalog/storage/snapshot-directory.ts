import { randomBytes } from 'node:crypto';
import { mkdir, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { changeIn, lookAt } from '../../../base/disks/directory-access.ts';
import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { lockDirectory, type DirectoryLock } from '../../../base/files/directory-lock.ts';
import {
  canSyncDirectory,
  PARTIAL_SUFFIX,
  readTextIfPresent,
  removeDurably,
  renameDurably,
  writeTextDurably,
} from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { IncludedFiles } from '../../../formats/snapshot/included-files.ts';
import {
  formatManifest,
  isSnapshotId,
  parseManifest,
  type SnapshotManifest,
} from '../../../formats/snapshot/snapshot-manifest.ts';
import { readIncluded, writeIncluded } from './included-file.ts';
import { INCOMING, MANIFEST_FILE, REMOVING_SUFFIX, removeLeftovers } from './remove-leftovers.ts';
import { SNAPSHOT_FILE, SnapshotDraft, type KeptDraft } from './snapshot-draft.ts';

/** A stored snapshot, with its manifest or the reason why the snapshot cannot be used. */
export type SnapshotEntry = ReadableEntry | IncompleteEntry | UnreadableEntry;

export interface ReadableEntry {
  readonly state: 'readable';
  readonly id: string;
  readonly manifest: SnapshotManifest;
}

/**
 * The file of this snapshot is missing or has another size than its manifest says. A restore must not use it. After a
 * verification, the manifest has the grade `failed`, and the snapshot is `readable` again.
 */
export interface IncompleteEntry {
  readonly state: 'incomplete';
  readonly id: string;
  readonly manifest: SnapshotManifest;
  readonly problem: string;
}

/** The manifest is damaged, or from a newer release. A restore must not use this snapshot. */
export interface UnreadableEntry {
  readonly state: 'unreadable' | 'newer';
  readonly id: string;
  readonly problem: string;
}

/**
 * Reads the snapshot directory of this host: `<path>/<id>/snapshot.db` with its `manifest.json`.
 * Needs no lock, also while an agent uses the directory, because a stored file never changes. Its
 * methods reject with the file system's error, or with `DIRECTORY_UNRESPONSIVE`.
 */
export class SnapshotDirectoryReader {
  readonly path: string;
  readonly #lists = new OneAtATime();
  #nextList: Promise<SnapshotEntry[]> | undefined;

  constructor(path: string) {
    this.path = path;
  }

  /** Returns the IDs of all stored snapshots, in no particular order. */
  async ids(): Promise<string[]> {
    return (await lookAt(this.path, () => readdir(this.path))).filter(isSnapshotId);
  }

  /**
   * Returns all stored snapshots, in no particular order. Callers share a list that has not begun,
   * because `lifeboat doctor` asks for a dozen at once. One that has begun can be out of date.
   */
  async list(): Promise<SnapshotEntry[]> {
    this.#nextList ??= this.#lists.run(() => {
      this.#nextList = undefined;
      return this.#listNow();
    });
    return [...(await this.#nextList)];
  }

  async #listNow(): Promise<SnapshotEntry[]> {
    const entries: SnapshotEntry[] = [];
    for (const id of await this.ids()) {
      const entry = await this.read(id);
      if (entry !== undefined) entries.push(entry);
    }
    return entries;
  }

  /** Returns `undefined` if `id` is not stored, or is not a snapshot ID. */
  async read(id: string): Promise<SnapshotEntry | undefined> {
    return isSnapshotId(id) ? await lookAt(this.path, () => this.#readNow(id)) : undefined;
  }

  /** Returns the time of a snapshot's file in milliseconds since the epoch. */
  async modifiedMs(id: string): Promise<number> {
    return (await lookAt(this.path, () => stat(this.pathOf(id)))).mtimeMs;
  }

  /** Returns the included files of a stored snapshot. For the result and errors see `readIncluded`. */
  async readIncludedFiles(
    snapshot: Pick<SnapshotManifest, 'id' | 'sha256'>,
  ): Promise<IncludedFiles | undefined> {
    this.requireId(snapshot.id);
    return await lookAt(this.path, () => readIncluded(join(this.path, snapshot.id), snapshot));
  }

  async #readNow(id: string): Promise<SnapshotEntry | undefined> {
    const text = await readTextIfPresent(join(this.path, id, MANIFEST_FILE));
    if (text === undefined) return undefined;
    const parsed = parseManifest(text);
    if (!parsed.ok)
      return { state: parsed.state === 'newer' ? 'newer' : 'unreadable', id, problem: parsed.problem };
    const { manifest } = parsed;
    if (manifest.id !== id)
      return { state: 'unreadable', id, problem: `the manifest belongs to snapshot ${manifest.id}` };
    const problem = manifest.grade === 'failed' ? undefined : await this.#problemOfFile(manifest);
    if (problem === undefined) return { state: 'readable', id, manifest };
    // The snapshot can be removed during this read.
    if (!(await pathExists(join(this.path, id, MANIFEST_FILE)))) return undefined;
    return { state: 'incomplete', id, manifest, problem };
  }

  /**
   * Returns the path of a snapshot's database file, which callers may only read. Does not check
   * that the file exists.
   *
   * @throws {AgentError} `STORAGE_ABSENT` if `id` is not a snapshot ID.
   */
  pathOf(id: string): string {
    this.requireId(id);
    return join(this.path, id, SNAPSHOT_FILE);
  }

  async #problemOfFile({ id, sizeBytes }: SnapshotManifest): Promise<string | undefined> {
    const path = this.pathOf(id);
    try {
      const { size } = await stat(path);
      return size === sizeBytes ? undefined : `${path} has ${size} bytes, expected ${sizeBytes}`;
    } catch (error) {
      return systemCodeOf(error) === 'ENOENT' ? `${path} is missing` : messageOf(error);
    }
  }

  /** Rejects anything that is not a snapshot ID, so that it never becomes part of a path. */
  protected requireId(id: string): void {
    if (!isSnapshotId(id)) throw this.notStored(id);
  }

  protected notStored(id: string): AgentError {
    return new AgentError(
      'STORAGE_ABSENT',
      `${this.path} contains no snapshot ${JSON.stringify(id.slice(0, 150))}`,
    );
  }
}

/**
 * The snapshot directory of this host, locked so that only one agent changes it. It opens at the
 * first use. If it cannot be used now, each later use tries again.
 */
export class SnapshotDirectory extends SnapshotDirectoryReader {
  readonly #clock: Clock;
  #lock: DirectoryLock | undefined;
  #removedLeftovers: readonly string[] = [];
  #syncsNames = true;

  constructor(path: string, { clock }: { readonly clock: Clock }) {
    super(path);
    this.#clock = clock;
  }

  /** Like the constructor and `requireOpen`. */
  static async open(path: string, options: { readonly clock: Clock }): Promise<SnapshotDirectory> {
    const snapshots = new SnapshotDirectory(path, options);
    await snapshots.requireOpen();
    return snapshots;
  }

  /** Names of the crash leftovers that were removed when the directory was opened. */
  get removedLeftovers(): readonly string[] {
    return this.#removedLeftovers;
  }

  /** False if the file system cannot sync directories: a power failure can then remove new snapshots. */
  get syncsNames(): boolean {
    return this.#syncsNames;
  }

  /**
   * Locks the directory and removes crash leftovers from it. Creates it, with mode 0700, if it is
   * missing. Does nothing if it is open.
   *
   * @throws {AgentError} `AGENT_ALREADY_RUNNING` while another process uses the directory;
   *   `DIRECTORY_UNRESPONSIVE`.
   */
  async requireOpen(): Promise<void> {
    if (this.#lock !== undefined) return;
    // Continues after the time limit of a look. The next use then finds the directory open.
    await lookAt(this.path, () => this.#open());
  }

  async #open(): Promise<void> {
    if (this.#lock !== undefined) return;
    await mkdir(join(this.path, INCOMING), { recursive: true, mode: 0o700 });
    const lock = await lockDirectory(this.path);
    try {
      this.#removedLeftovers = await removeLeftovers(this.path, this.#clock);
      this.#syncsNames = await canSyncDirectory(this.path);
      this.#lock = lock;
    } catch (error) {
      await lock.close();
      throw error;
    }
  }

  override async list(): Promise<SnapshotEntry[]> {
    await this.requireOpen();
    return await super.list();
  }

  override async read(id: string): Promise<SnapshotEntry | undefined> {
    await this.requireOpen();
    return await super.read(id);
  }

  /** Creates an empty draft for a new snapshot. */
  async createDraft(): Promise<SnapshotDraft> {
    await this.requireOpen();
    return await SnapshotDraft.create(this.path);
  }

  /** Publishes a complete file as a new snapshot. Moves the file; after a failure, it is removed. */
  async publishMoved(manifest: SnapshotManifest, path: string): Promise<SnapshotManifest> {
    const draft = await this.createDraft();
    try {
      await draft.moveIn(path);
      await draft.publish(manifest);
      return manifest;
    } catch (error) {
      await draft.discard();
      throw error;
    }
  }

  /** Returns the durable copies that were not verified before a restart. */
  async keptDrafts(): Promise<KeptDraft[]> {
    await this.requireOpen();
    return await lookAt(this.path, () => SnapshotDraft.findKept(this.path));
  }

  /**
   * Replaces the manifest of a stored snapshot, durably and completely or not at all.
   *
   * @throws {AgentError} `STORAGE_ABSENT`, `DIRECTORY_UNRESPONSIVE`.
   */
  async replaceManifest(manifest: SnapshotManifest): Promise<void> {
    const { id } = manifest;
    if ((await this.read(id)) === undefined) throw this.notStored(id);
    await changeIn(this.path, () =>
      writeTextDurably(join(this.path, id, MANIFEST_FILE), formatManifest(manifest)),
    );
  }

  /** Adds or replaces the included files of a stored snapshot. For errors see `writeIncluded`. */
  async writeIncludedFiles(snapshot: SnapshotManifest, files: IncludedFiles): Promise<void> {
    this.requireId(snapshot.id);
    await changeIn(this.path, () => writeIncluded(join(this.path, snapshot.id), snapshot, files));
  }

  /** The directory of `incomingPath`. */
  get incomingDirectory(): string {
    return join(this.path, INCOMING);
  }

  /**
   * Returns the path for the download of a snapshot from another host. A partial download stays
   * there for a day, so that it can continue after a restart of the agent. Pass the complete file
   * to `SnapshotDraft.moveIn`.
   *
   * @throws {AgentError} `STORAGE_ABSENT` if `id` is not a snapshot ID.
   */
  incomingPath(id: string): string {
    this.requireId(id);
    return join(this.incomingDirectory, id + PARTIAL_SUFFIX);
  }

  /**
   * Removes a snapshot durably. Does nothing if it is not stored. After a crash, the snapshot is
   * listed completely or not at all.
   *
   * @throws {AgentError} `STORAGE_ABSENT` if `id` is not a snapshot ID; `DIRECTORY_UNRESPONSIVE`.
   */
  async remove(id: string): Promise<void> {
    this.requireId(id);
    await changeIn(this.path, () => this.#removeNow(id));
  }

  async #removeNow(id: string): Promise<void> {
    // A new random name each time: a leftover of an earlier, failed removal must not block this
    // one.
    const removing = join(this.path, `${id}.${randomBytes(4).toString('hex')}${REMOVING_SUFFIX}`);
    await ifPresent(renameDurably(join(this.path, id), removing));
    await removeDurably(removing);
  }

  /** Returns the agents on other hosts that use the same directory. See `DirectoryLock`. */
  async otherUsers(): Promise<string[]> {
    await this.requireOpen();
    return await lookAt(this.path, async () => (await this.#lock?.otherHolders()) ?? []);
  }

  /** Unlocks the directory. */
  async close(): Promise<void> {
    await this.#lock?.close();
  }
}
