import { randomBytes } from 'node:crypto';
import { mkdir, open, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError, systemCodeOf } from '../../../base/errors/agent-error.ts';
import {
  PARTIAL_SUFFIX,
  removeDurably,
  renameDurably,
  syncDirectory,
  writeTextDurably,
} from '../../../base/files/durable-file.ts';
import { readStateFile } from '../../../base/files/state-file.ts';
import { durableCopy, formatDurableCopy, type DurableCopy } from '../../../formats/snapshot/durable-copy.ts';
import type { IncludedFiles } from '../../../formats/snapshot/included-files.ts';
import { formatManifest, type SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { writeIncluded } from './included-file.ts';
import { COPY_FILE, MANIFEST_FILE } from './remove-leftovers.ts';

export const SNAPSHOT_FILE = 'snapshot.db';

export interface KeptDraft {
  readonly draft: SnapshotDraft;
  readonly copy: DurableCopy;
}

/**
 * A snapshot that is being written. It lies in `<random>.partial` and is not listed until `publish`
 * renames that directory to the snapshot's ID.
 */
export class SnapshotDraft {
  /** Path of the database file. The caller creates the file and syncs it before `publish`. */
  readonly path: string;
  readonly #snapshotDirectory: string;
  readonly #draftDirectory: string;
  #isPublished = false;

  private constructor(snapshotDirectory: string, draftDirectory: string) {
    this.#snapshotDirectory = snapshotDirectory;
    this.#draftDirectory = draftDirectory;
    this.path = join(draftDirectory, SNAPSHOT_FILE);
  }

  static async create(snapshotDirectory: string): Promise<SnapshotDraft> {
    const draftDirectory = join(snapshotDirectory, randomBytes(8).toString('hex') + PARTIAL_SUFFIX);
    await mkdir(draftDirectory, { mode: 0o700 });
    return new SnapshotDraft(snapshotDirectory, draftDirectory);
  }

  /**
   * Returns the drafts that `keep` made durable, from before a restart. Removes those with a damaged
   * record.
   */
  static async findKept(snapshotDirectory: string): Promise<KeptDraft[]> {
    const kept: KeptDraft[] = [];
    for (const entry of await readdir(snapshotDirectory, { withFileTypes: true })) {
      const { name } = entry;
      if (!name.endsWith(PARTIAL_SUFFIX) || !entry.isDirectory()) continue;
      const draft = new SnapshotDraft(snapshotDirectory, join(snapshotDirectory, name));
      const found = await readStateFile(join(snapshotDirectory, name, COPY_FILE), durableCopy);
      if (found.state === 'read') kept.push({ draft, copy: found.value });
      else if (found.state !== 'absent') await draft.discard();
    }
    return kept;
  }

  /** Makes the draft durable. It then survives a restart, until `publish` or `discard`. */
  async keep(copy: DurableCopy): Promise<void> {
    await writeTextDurably(join(this.#draftDirectory, COPY_FILE), formatDurableCopy(copy));
    await syncDirectory(this.#snapshotDirectory);
  }

  /** Moves a complete file from the same file system to `path`, and syncs it. */
  async moveIn(file: string): Promise<void> {
    await syncFile(file);
    await renameDurably(file, this.path);
  }

  /**
   * Stores the file under `manifest.id`. Manifest, file and included files appear together, durably.
   *
   * @throws {AgentError} `STORAGE_TAKEN` if the ID is already stored. The draft remains.
   */
  async publish(manifest: SnapshotManifest, included?: IncludedFiles): Promise<void> {
    if (included !== undefined) await writeIncluded(this.#draftDirectory, manifest, included);
    await writeTextDurably(join(this.#draftDirectory, MANIFEST_FILE), formatManifest(manifest));
    await this.#renameTo(manifest.id);
    this.#isPublished = true;
    await syncDirectory(this.#snapshotDirectory);
    await rm(join(this.#snapshotDirectory, manifest.id, COPY_FILE), { force: true });
  }

  /** Removes the draft. Does nothing after `publish`. */
  async discard(): Promise<void> {
    if (!this.#isPublished) await removeDurably(this.#draftDirectory);
  }

  /**
   * `rename` never replaces a directory that contains files, so one ID cannot be published twice.
   */
  async #renameTo(id: string): Promise<void> {
    try {
      await rename(this.#draftDirectory, join(this.#snapshotDirectory, id));
    } catch (cause) {
      const code = systemCodeOf(cause);
      if (code !== 'ENOTEMPTY' && code !== 'EEXIST') throw cause;
      throw new AgentError('STORAGE_TAKEN', `${this.#snapshotDirectory} already contains ${id}`, { cause });
    }
  }
}

async function syncFile(path: string): Promise<void> {
  const file = await open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}
