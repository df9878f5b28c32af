import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { changeIn } from '../../base/disks/directory-access.ts';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { formatTooNew } from '../../base/files/state-file.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { AuthState } from '../../formats/cluster/auth-state.ts';
import type { EncryptionNeed } from '../../formats/snapshot/encryption-keys.ts';
import type { IncludedFiles } from '../../formats/snapshot/included-files.ts';
import { withContradiction } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest, SnapshotVerification } from '../../formats/snapshot/snapshot-manifest.ts';
import {
  importedAgain,
  importFile,
  isSameImport,
  type AddLog,
  type ImportOptions,
} from './import-export/import-file.ts';
import { findLatest } from './ranking/find-latest.ts';
import { newestFirst, type Lineage } from './ranking/ranking.ts';
import { UsableDates } from './ranking/usable-dates.ts';
import type { KeepDecision } from './retention/keep-rules.ts';
import { requireSpace } from './retention/require-space.ts';
import {
  chooseForRoom,
  chooseExpired,
  decideRetention,
  findEndedHistory,
  whyKept,
  type RetentionRule,
} from './retention/retention.ts';
import { takenId, unknownSnapshot } from './storage/catalog-errors.ts';
import {
  summarize,
  type CatalogSummary,
  type StoredEntries,
  type UnusableEntry,
} from './storage/catalog-summary.ts';
import { HeldBack } from './storage/held-back.ts';
import { ReadLocks } from './storage/read-locks.ts';
import type { SnapshotDirectory } from './storage/snapshot-directory.ts';
import type { KeptDraft, SnapshotDraft } from './storage/snapshot-draft.ts';
import { VerifiedFiles } from './storage/verified-files.ts';
import { canBeLatest, withVerification } from './verify/grade.ts';
import type { Verifier } from './verify/verifier.ts';
import { verifyDownload } from './verify/verify-download.ts';
import { verifyStoredFile } from './verify/verify-file.ts';

const READ_BYTES = 256 * 1024;
const READ_AUTH_TIMEOUT_MS = 10_000;

export interface CatalogSettings {
  /** Name of this agent, used in the IDs of imported snapshots. */
  readonly agent: string;
  readonly clock: Clock;
  readonly verifier: Verifier;
  /** Without it, a data directory cannot be imported. */
  readonly addLog?: AddLog;
  /** The relation of a snapshot to the current cluster. Without it, only the revision orders snapshots. */
  readonly lineage?: (manifest: SnapshotManifest) => Lineage;
  /** Returns what `latest` means. Default: `findLatest`, which knows of no histories. */
  readonly latestOf?: (newestFirst: readonly SnapshotManifest[], place: string) => Promise<SnapshotManifest>;
  /** Which snapshots to keep. Default: the newest 24, and the newest from another host. */
  readonly retention?: Pick<RetentionRule, 'keep' | 'keepReceived'>;
  /** Returns the space that must stay free for etcd in the snapshot directory. Default: none. */
  readonly reservedBytes?: () => Promise<number>;
  /** Called after a stored snapshot gets the grade `failed`. */
  readonly onFailedVerification?: (id: string, problem: string) => void;
}

/** The pieces of the log, which share the directory. */
interface LogBeside {
  /** Returns the IDs of the snapshots that the pieces need. */
  basesAmong(manifests: readonly SnapshotManifest[]): Promise<readonly string[]>;
  makeRoom(missingBytes: number): Promise<void>;
}

/** All snapshots of this host. Only the catalog changes stored snapshots and their manifests. */
export class Catalog {
  readonly verifiedFiles: VerifiedFiles;
  readonly heldBack = new HeldBack();
  logBeside: LogBeside | undefined;
  readonly #snapshots: SnapshotDirectory;
  readonly #settings: CatalogSettings;
  readonly #readLocks = new ReadLocks();
  readonly #dates: UsableDates;
  /** Serializes changes to manifests, so that no change is lost. */
  readonly #manifestChanges = new OneAtATime();
  /** A peer, the store and an operator can deliver the same snapshot at once. The second must find the first. */
  readonly #adoptions = new OneAtATime();
  #failedVerifications = 0;
  /** Failed verifications that could not be written to the manifest, by snapshot ID. */
  readonly #unrecordedFailures = new Map<string, SnapshotVerification>();
  /** By snapshot ID. A stored file never changes. */
  readonly #authStates = new Map<string, AuthState>();
  readonly #encryptionNeeds = new Map<string, EncryptionNeed[]>();

  constructor(snapshots: SnapshotDirectory, settings: CatalogSettings) {
    this.#snapshots = snapshots;
    this.#settings = settings;
    this.#dates = new UsableDates(settings.clock);
    this.verifiedFiles = new VerifiedFiles(snapshots, settings.clock);
  }

  /** Path of the snapshot directory. */
  get directory(): string {
    return this.#snapshots.path;
  }

  /** Returns the agents on other hosts that use the same directory. Their retention removes snapshots of this host. */
  async otherUsers(): Promise<string[]> {
    return await this.#snapshots.otherUsers();
  }

  /** Number of failed verifications of stored snapshots since the agent started. */
  get failedVerifications(): number {
    return this.#failedVerifications;
  }

  /**
   * Returns all snapshots with a readable manifest and a file of the right size, newest data first:
   * see `newestFirst`. Includes those with the grade `failed`.
   */
  async list(): Promise<SnapshotManifest[]> {
    return (await this.#entries()).manifests;
  }

  /**
   * Returns the snapshots whose manifest cannot be read, or whose file is missing or has another
   * size. Restores never use them. `remove` removes them.
   */
  async unusable(): Promise<UnusableEntry[]> {
    return (await this.#entries()).unusable;
  }

  async summary(): Promise<CatalogSummary> {
    const modifiedMs = (id: string): Promise<number> => this.#snapshots.modifiedMs(id);
    const nowMs = this.#settings.clock.now();
    return await summarize(await this.#entries(), {
      nowMs,
      dateOf: (newestFirst) => this.#dates.ofNewest(newestFirst, modifiedMs),
    });
  }

  /** Returns the first snapshot that is verified, not disputed, and no point in time. */
  async newestVerified(): Promise<SnapshotManifest | undefined> {
    return (await this.list()).find(canBeLatest);
  }

  /**
   * @param which - An ID, or `latest` for the newest verified snapshot.
   * @throws {AgentError} `SNAPSHOT_UNKNOWN`; `STATE_DAMAGED` or `FORMAT_TOO_NEW` if the manifest cannot be read.
   */
  async get(which: string): Promise<SnapshotManifest> {
    const { latestOf = findLatest } = this.#settings;
    if (which === 'latest') return await latestOf(await this.list(), 'on this host');
    const entry = await this.#snapshots.read(which);
    if (entry === undefined) throw unknownSnapshot(which);
    if ('manifest' in entry) return this.#withUnrecorded(entry.manifest);
    if (entry.state === 'newer') throw formatTooNew(which, entry.problem);
    throw new AgentError('STATE_DAMAGED', `cannot read the manifest of ${which}: ${entry.problem}`, {
      details: { id: which },
    });
  }

  /**
   * Returns the path of a snapshot's file, which callers may only read. Call `use` first, so that
   * the file is not removed.
   */
  pathOf(id: string): string {
    return this.#snapshots.pathOf(id);
  }

  /**
   * Returns the users and roles of a stored snapshot. A manifest does not have them, so the first call
   * reads a few pages of the file.
   *
   * @returns `undefined` if this host does not have the snapshot, or cannot read it.
   */
  async authOf({ id, sha256 }: Pick<SnapshotManifest, 'id' | 'sha256'>): Promise<AuthState | undefined> {
    try {
      if ((await this.get(id)).sha256 !== sha256) return undefined;
      const known = this.#authStates.get(id);
      if (known !== undefined) return known;
      const signal = AbortSignal.timeout(READ_AUTH_TIMEOUT_MS);
      const { auth } = await this.#settings.verifier.readFacts(this.pathOf(id), signal);
      this.#authStates.set(id, auth);
      return auth;
    } catch {
      return undefined;
    }
  }

  /**
   * Returns the encryption keys of Kubernetes that a stored snapshot needs. The first call reads the file.
   *
   * @throws {AgentError} The errors of `get` and `Verifier.findEncryptionNeeds`.
   */
  async encryptionNeedsOf(which: string, signal: AbortSignal): Promise<EncryptionNeed[]> {
    const { id } = await this.get(which);
    using _lock = this.use(id);
    const needs =
      this.#encryptionNeeds.get(id) ??
      (await this.#settings.verifier.findEncryptionNeeds(this.pathOf(id), signal));
    this.#encryptionNeeds.set(id, needs);
    return needs;
  }

  /**
   * Returns the files of `snapshots.include` that are stored with a snapshot. They contain secrets.
   *
   * @param which - An ID, or `latest`.
   * @returns `undefined` if the snapshot has none.
   * @throws {AgentError} `STATE_DAMAGED`, `FORMAT_TOO_NEW`, and the errors of `get`.
   */
  async includedFiles(which: string): Promise<IncludedFiles | undefined> {
    return await this.#snapshots.readIncludedFiles(await this.get(which));
  }

  /**
   * Durably stores included files from another host or from the store with their snapshot. Replaces
   * those that it has.
   *
   * @throws {AgentError} `STORAGE_CORRUPTED` if they belong to other data, and the errors of `get`.
   */
  async addIncludedFiles(id: string, files: IncludedFiles): Promise<void> {
    using _lock = this.use(id);
    await this.#manifestChanges.run(async () => {
      await this.#snapshots.writeIncludedFiles(await this.get(id), files);
    });
  }

  /** The directory of `incomingPath`. */
  get incomingDirectory(): string {
    return this.#snapshots.incomingDirectory;
  }

  /**
   * Returns the path for the download of a snapshot from another host. Pass the complete file to
   * `adoptFile`.
   */
  incomingPath(id: string): string {
    return this.#snapshots.incomingPath(id);
  }

  /**
   * Protects a snapshot from removal until the result is disposed.
   *
   * @throws {AgentError} `SNAPSHOT_UNKNOWN` while the snapshot is being removed.
   */
  use(id: string): Disposable {
    return this.#readLocks.lock(id);
  }

  isInUse(id: string): boolean {
    return this.#readLocks.lockedIds().has(id);
  }

  /** Creates an empty draft for a new snapshot. */
  async createDraft(): Promise<SnapshotDraft> {
    return await this.#snapshots.createDraft();
  }

  /** Returns the durable copies that were not verified before a restart. */
  async keptDrafts(): Promise<KeptDraft[]> {
    return await this.#snapshots.keptDrafts();
  }

  /**
   * Verifies a stored snapshot: size, SHA-256, trailer, structure and etcd's data. If something
   * does not match, the snapshot durably gets the grade `failed` before this method throws. If the
   * file cannot be read to its end, the grade does not change.
   *
   * @returns The manifest with the new verification. The grade `failed` remains: see
   *   `withVerification`.
   * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH`, `SNAPSHOT_DAMAGED`, and the errors of `get`.
   */
  async verify(id: string, signal: AbortSignal, onBytes?: OnBytes): Promise<SnapshotManifest> {
    const manifest = await this.get(id);
    const path = this.pathOf(manifest.id);
    const options = { signal, ...(onBytes === undefined ? {} : { onBytes }) };
    using _lock = this.use(manifest.id);
    const recordFile = await this.verifiedFiles.begin(manifest);
    const verdict = await verifyStoredFile(this.#settings.verifier, path, manifest, options);
    if ('refusal' in verdict) throw await this.markFailed(manifest.id, verdict.refusal);
    recordFile();
    return await this.recordVerification(
      manifest.id,
      manifest.hasTrailer
        ? { grade: 'hashed', by: 'SHA-256, trailer and structure verified' }
        : { grade: 'raw', by: 'SHA-256 and structure verified' },
    );
  }

  /**
   * Durably adds a verification, dated now, to the manifest.
   *
   * @throws {AgentError} The errors of `get`.
   */
  async recordVerification(
    id: string,
    verification: Omit<SnapshotVerification, 'at'>,
  ): Promise<SnapshotManifest> {
    const at = new Date(this.#settings.clock.now()).toISOString();
    return await this.#manifestChanges.run(async () => {
      const verified = withVerification(await this.get(id), { ...verification, at });
      await this.#snapshots.replaceManifest(verified);
      this.#unrecordedFailures.delete(id);
      return verified;
    });
  }

  /**
   * Durably records that the other members contradict a snapshot. `undefined`: they no longer do.
   *
   * @throws {AgentError} The errors of `get`.
   */
  async recordContradiction(
    id: string,
    contradiction: Parameters<typeof withContradiction>[1],
  ): Promise<void> {
    await this.#changeManifest(id, (stored) => withContradiction(stored, contradiction));
  }

  /**
   * Copies a file or a data directory into the catalog, unless an earlier import has stored it. For
   * checks and errors see `importFile` and `changeIn`.
   */
  async importFile(path: string, options: ImportOptions, signal: AbortSignal): Promise<SnapshotManifest> {
    const context = { ...this.#settings, requireSpace: (bytes: number) => this.requireSpace(bytes) };
    const work = async (watched: AbortSignal): Promise<SnapshotManifest> => {
      const draft = await this.createDraft();
      try {
        const manifest = await importFile(context, { ...options, path, signal: watched }, draft.path);
        return await this.#adoptions.run(() => this.#publishOnce(draft, manifest, watched));
      } finally {
        await draft.discard();
      }
    };
    return await changeIn(this.directory, work, { signal });
  }

  async #publishOnce(
    draft: SnapshotDraft,
    manifest: SnapshotManifest,
    signal: AbortSignal,
  ): Promise<SnapshotManifest> {
    const same = (await this.list()).find((stored) => isSameImport(stored, manifest));
    // The stored file can have been damaged since.
    if (same !== undefined && (await this.verify(same.id, signal).catch(() => undefined)) !== undefined)
      return await this.#changeManifest(same.id, (stored) => importedAgain(stored, manifest));
    signal.throwIfAborted();
    await draft.publish(manifest);
    await this.verifiedFiles.addPublished(manifest);
    return manifest;
  }

  /**
   * Decides about each file that only a plan has imported. A `kept` file is not asked about
   * again. A pinned file and one in use are not removed.
   *
   * @returns The removed IDs.
   */
  async settlePlanned(
    fateOf: (id: string, plannedAt: string) => Promise<'kept' | 'needed' | 'expired'>,
  ): Promise<string[]> {
    return await this.#adoptions.run(async () => {
      const expired: string[] = [];
      for (const { id, imported, pin, receivedFrom } of await this.list()) {
        if (imported?.plannedAt === undefined || receivedFrom !== undefined) continue;
        const { plannedAt, ...kept } = imported;
        const fate = await fateOf(id, plannedAt);
        if (fate === 'kept') await this.#changeManifest(id, (stored) => ({ ...stored, imported: kept }));
        else if (fate === 'expired' && pin === undefined) expired.push(id);
      }
      return await this.#removeUnused(expired);
    });
  }

  async #changeManifest(
    id: string,
    change: (stored: SnapshotManifest) => SnapshotManifest,
  ): Promise<SnapshotManifest> {
    return await this.#manifestChanges.run(async () => {
      const changed = change(await this.get(id));
      await this.#snapshots.replaceManifest(changed);
      return changed;
    });
  }

  /**
   * Reads the file of a snapshot and compares its SHA-256. If it does not match, the stored snapshot
   * gets the grade `failed`.
   *
   * @param onChunk - The next part waits for it. The content is verified only after the last part.
   * @throws {AgentError} `SNAPSHOT_HASH_MISMATCH`, and the errors of `get`.
   */
  async readFile(id: string, signal: AbortSignal, onChunk: (chunk: Buffer) => Promise<void>): Promise<void> {
    const manifest = await this.get(id);
    using _lock = this.use(manifest.id);
    const hash = createHash('sha256');
    const file = createReadStream(this.pathOf(manifest.id), { highWaterMark: READ_BYTES, signal });
    for await (const chunk of file as AsyncIterable<Buffer>) {
      hash.update(chunk);
      await onChunk(chunk);
    }
    const sha256 = hash.digest('hex');
    if (sha256 === manifest.sha256) return;
    const problem = changedText('the file', sha256, manifest.sha256);
    throw await this.markFailed(manifest.id, new AgentError('SNAPSHOT_HASH_MISMATCH', problem));
  }

  /**
   * Stores a file downloaded from another host under the same ID. The caller has already compared
   * the SHA-256. This method verifies the structure, and compares the content with the manifest. If
   * the same snapshot is already stored, that one stays. A stored snapshot with the grade `failed`
   * is replaced.
   *
   * @param from - The peer that sent the file. Retention counts its snapshots separately.
   * @param path - The file at `incomingPath`. It is moved or removed, also if the verification
   *   fails.
   * @throws {AgentError} `SNAPSHOT_DAMAGED` if the manifest has the grade `failed` or the
   *   verification fails; `STORAGE_CORRUPTED` for a wrong size; `STORAGE_TAKEN` if another file is
   *   stored under the ID.
   */
  async adoptFile(
    { manifest: sent, from }: { readonly manifest: SnapshotManifest; readonly from: string },
    path: string,
    signal: AbortSignal,
  ): Promise<SnapshotManifest> {
    const { endsHistory: _, pin: __, ...manifest } = { ...sent, receivedFrom: from };
    const { id, grade, sizeBytes } = manifest;
    if (grade === 'failed')
      throw new AgentError('SNAPSHOT_DAMAGED', `${id} failed its verification on the host that sent it`);
    const { size } = await stat(path);
    if (size !== sizeBytes) {
      throw new AgentError('STORAGE_CORRUPTED', `${path} has ${size} bytes, expected ${sizeBytes}`);
    }
    return await this.#adoptions.run(() => this.#adopt(manifest, path, signal));
  }

  async #adopt(manifest: SnapshotManifest, path: string, signal: AbortSignal): Promise<SnapshotManifest> {
    const { id } = manifest;
    const stored = await this.#snapshots.read(id);
    if (stored?.state === 'readable' && stored.manifest.grade !== 'failed') {
      if (stored.manifest.sha256 !== manifest.sha256) throw takenId(manifest, stored.manifest);
      await rm(path);
      return stored.manifest;
    }
    const verified = await verifyDownload(this.#settings, manifest, path, signal);
    if (stored !== undefined) await this.#remove(id);
    await this.#snapshots.publishMoved(verified, path);
    await this.verifiedFiles.addPublished(verified);
    return verified;
  }

  /**
   * Removes a snapshot, unless it is in use.
   *
   * @param options - With `force`, removes also a snapshot whose data no other snapshot has.
   * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `SNAPSHOT_PINNED`, `SNAPSHOT_LAST_VERIFIED`, `SNAPSHOT_IN_USE`.
   */
  async remove(id: string, options: { readonly force: boolean }): Promise<void> {
    const entry = await this.#snapshots.read(id);
    if (entry === undefined) throw unknownSnapshot(id);
    // This release cannot see whether the snapshot is pinned, or is the last verified one.
    if (entry.state === 'newer' && !options.force) throw formatTooNew(id, entry.problem);
    const pin = 'manifest' in entry ? entry.manifest.pin : undefined;
    if (pin !== undefined) throw new AgentError('SNAPSHOT_PINNED', `${id} is pinned: ${pin.reason}`);
    const why = options.force ? undefined : whyKept(await this.list(), id);
    if (why !== undefined) throw new AgentError('SNAPSHOT_LAST_VERIFIED', `${id} ${why}`);
    await this.#remove(id);
  }

  /**
   * Removes the snapshots that `chooseExpired` returns. Keeps those in use until the next call.
   *
   * @returns The removed IDs.
   */
  async removeExpired({ justTaken }: { readonly justTaken?: string } = {}): Promise<string[]> {
    await this.#keepEndedHistory(justTaken);
    const all = await this.list();
    return await this.#removeUnused(chooseExpired(all, await this.#retentionRule(all, justTaken)));
  }

  /** Returns what `removeExpired` would keep and remove now, newest data first. Removes nothing. */
  async decideRetention(): Promise<KeepDecision[]> {
    const all = await this.list();
    return decideRetention(all, await this.#retentionRule(all));
  }

  /**
   * Pins a snapshot, so that retention keeps it, or removes its pin.
   *
   * @param reason - Without it, removes the pin.
   * @throws {AgentError} The errors of `get`.
   */
  async pin(id: string, reason?: string): Promise<SnapshotManifest> {
    const at = new Date(this.#settings.clock.now()).toISOString();
    return await this.#changeManifest(id, ({ pin: _, ...manifest }) =>
      reason === undefined ? manifest : { ...manifest, pin: { at, reason } },
    );
  }

  /**
   * Checks the space for a new file. The space that etcd needs on the same file system stays free.
   *
   * @param options - With `makeRoom`, first removes the snapshots that `chooseForRoom` returns, and then old pieces
   *   of the log.
   * @returns The removed IDs.
   * @throws {AgentError} `NO_SPACE`
   */
  async requireSpace(neededBytes: number, { makeRoom = false } = {}): Promise<string[]> {
    const { reservedBytes } = this.#settings;
    return await requireSpace(
      { directory: this.directory, neededBytes, reservedBytes },
      async (missingBytes) => {
        if (!makeRoom) return [];
        const all = await this.list();
        const rule = { ...(await this.#retentionRule(all)), missingBytes };
        const removed = await this.#removeUnused(chooseForRoom(all, rule));
        const freedBytes = all.reduce(
          (sum, { id, sizeBytes }) => sum + (removed.includes(id) ? sizeBytes : 0),
          0,
        );
        if (freedBytes < missingBytes) await this.logBeside?.makeRoom(missingBytes - freedBytes);
        return removed;
      },
    );
  }

  async #retentionRule(all: readonly SnapshotManifest[], justTaken?: string): Promise<RetentionRule> {
    const logBases = (await this.logBeside?.basesAmong(all)) ?? [];
    const { retention = { keep: { last: 24 }, keepReceived: 1 } } = this.#settings;
    const taken = justTaken === undefined ? [] : [justTaken];
    return { ...retention, logBases, protect: new Set([...this.#readLocks.lockedIds(), ...taken]) };
  }

  async #removeUnused(ids: readonly string[]): Promise<string[]> {
    const removed: string[] = [];
    for (const id of ids) {
      if (this.isInUse(id)) continue;
      await this.#remove(id);
      removed.push(id);
    }
    return removed;
  }

  async #keepEndedHistory(justTaken: string | undefined): Promise<void> {
    const all = await this.list();
    const taken = all.find(({ id }) => id === justTaken);
    const present = all.filter((each) => this.#settings.lineage?.(each) !== 'ended');
    for (const { id } of taken === undefined ? [] : findEndedHistory(present, taken))
      await this.recordHistory(id, { endsHistory: true });
  }

  /** Durably changes what a manifest says about its history. */
  async recordHistory(id: string, facts: Pick<SnapshotManifest, 'history' | 'endsHistory'>): Promise<void> {
    await this.#changeManifest(id, (stored) => ({ ...stored, ...facts }));
  }

  async #remove(id: string): Promise<void> {
    await this.#readLocks.removeUnlessLocked(id, () => this.#snapshots.remove(id));
    this.#unrecordedFailures.delete(id);
    this.#authStates.delete(id);
    this.#encryptionNeeds.delete(id);
  }

  async #entries(): Promise<StoredEntries> {
    const entries = await this.#snapshots.list();
    const manifests = entries
      .filter((entry) => entry.state === 'readable')
      .map(({ manifest }) => this.#withUnrecorded(manifest));
    const unusable = entries.filter((entry) => entry.state !== 'readable');
    const { clock, lineage = () => 'unknown' } = this.#settings;
    return { manifests: newestFirst(manifests, { lineage, nowMs: clock.now() }), unusable };
  }

  #withUnrecorded(manifest: SnapshotManifest): SnapshotManifest {
    const failure = this.#unrecordedFailures.get(manifest.id);
    return failure === undefined ? manifest : withVerification(manifest, failure);
  }

  /**
   * Gives a snapshot the grade `failed`, so that no restore uses it. Durably, if the manifest can be
   * written.
   *
   * @param extent - Set `ofContent` if the bytes match the manifest: then every copy has the same
   *   fault.
   * @returns The error to throw.
   */
  async markFailed(
    id: string,
    refusal: AgentError,
    extent: Pick<SnapshotVerification, 'ofContent'> = {},
  ): Promise<AgentError> {
    const { code, message, details } = refusal;
    this.#failedVerifications += 1;
    this.verifiedFiles.forget(id);
    this.#settings.onFailedVerification?.(id, message);
    const unrecorded = await this.#recordFailure(id, {
      grade: 'failed',
      by: message.slice(0, 8192),
      ...extent,
    });
    const found = [`${id}: ${message}`, ...unrecorded].join('. ');
    return new AgentError(code, found, { cause: refusal, details: { ...details, id } });
  }

  /** @returns Why the verification is not in the manifest. This agent then remembers it until it stops. */
  async #recordFailure(id: string, failed: Omit<SnapshotVerification, 'at'>): Promise<string[]> {
    try {
      await this.recordVerification(id, failed);
      return [];
    } catch (error) {
      this.#unrecordedFailures.set(id, { ...failed, at: new Date(this.#settings.clock.now()).toISOString() });
      return [`This result could not be stored: ${asAgentError(error).message}`];
    }
  }
}
