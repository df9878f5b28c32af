import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import type { KeyValueHash, MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { readPositionOfData } from '../../etcd/wal/read/member-position.ts';
import type { IncludedFiles } from '../../formats/snapshot/included-files.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { requireSound, type SoundKeyspace } from '../catalog/verify/check-structure.ts';
import { verifiedFacts, type VerifiedFacts } from '../catalog/verify/database-facts.ts';
import type { BackupContext, SnapshotRequest, AppliedEntries } from './backup-context.ts';
import { collectFiles, includeProblemText } from './collect-files.ts';
import { composeManifest, type TakenSnapshot } from './compose-manifest.ts';
import type { HashedCopy } from './copy-state.ts';
import { appendTrailer } from './pinned-copy.ts';
import { verifyTaken } from './verify-taken.ts';

type SnapshotDraft = Awaited<ReturnType<Catalog['createDraft']>>;

/** The synced file of a new snapshot. */
export interface WrittenFile {
  readonly origin: Pick<SnapshotManifest, 'kind' | 'method' | 'reflinked' | 'note'>;
  /** The size of the database, without the trailer. */
  readonly bodyBytes: number;
  /** Missing if the file has no trailer yet. */
  readonly hashed?: HashedCopy;
}

interface WrittenSnapshot
  extends WrittenFile, Pick<TakenSnapshot, 'status' | 'identity' | 'trigger' | 'startedMs'> {
  readonly draft: SnapshotDraft;
}

/** Makes the draft durable, so that `finishCopies` can publish it after a restart. */
export async function keepDraft({ draft, ...written }: WrittenSnapshot): Promise<void> {
  const { origin, bodyBytes, status, trigger, startedMs } = written;
  await draft.keep({
    version: 1,
    ...origin,
    bodyBytes,
    trigger,
    takenAt: new Date(startedMs).toISOString(),
    ...(status === undefined
      ? {}
      : { clusterId: status.clusterId, memberId: status.memberId, etcdVersion: status.version }),
  });
}

/**
 * Verifies the stored file of a new snapshot and publishes it with the grade `hashed`.
 *
 * @throws {AgentError} The errors of `appendTrailer`, `verifyStored`, `requireRevision` and
 *   `compareHash`. The draft is removed then, except if a durable one was cancelled.
 */
export async function publishSnapshot(
  context: BackupContext,
  written: WrittenSnapshot,
  { signal, onProgress, onDurable }: Omit<SnapshotRequest, 'trigger'>,
): Promise<SnapshotManifest> {
  const { draft, origin, status } = written;
  const isKept = (): boolean => onDurable !== undefined && signal.aborted;
  return await orDiscard(
    draft,
    async () => {
      const after = status && (await statusAfter(context, status, signal));
      const file = {
        ...origin,
        hasTrailer: true,
        ...(await hashedFile(context, written, { signal, onProgress })),
      };
      const sound = await verifyStored(context, written, { totalBytes: file.sizeBytes, signal, onProgress });
      const facts = verifiedFacts(sound);
      if (status !== undefined) await requireRevision(context, facts, status, signal);
      const isCompared = status !== undefined && (await compareHash(context, facts, status, signal));
      onProgress({ phase: 'publishing', bytes: file.sizeBytes });
      const checked = { grade: 'hashed', by: verifiedBy(origin, isCompared) } as const;
      const manifest = composeManifest(context, { ...written, file, verification: checked, keyspace: sound });
      const applied =
        status &&
        (await appliedAround(
          context,
          { before: status, after, consistentIndex: facts.consistentIndex },
          signal,
        ));
      return await publishJudged(context, draft, manifest, applied);
    },
    isKept,
  );
}

/** The database of etcd 3.4 has the index of its last write, and effects of later entries. */
async function statusAfter(
  { etcd, histories }: BackupContext,
  before: MemberStatus,
  signal: AbortSignal,
): Promise<MemberStatus | undefined> {
  const asks = histories !== undefined && before.version.startsWith('3.4.');
  return asks ? await etcd.status(signal).catch(() => undefined) : undefined;
}

async function appliedAround(
  { settings }: BackupContext,
  around: Parameters<typeof readPositionOfData>[1],
  signal: AbortSignal,
): Promise<AppliedEntries> {
  const { before, after } = around;
  // A log that cannot be read must not prevent a snapshot.
  const first = await readPositionOfData(walDirOf(settings), around, signal).catch(
    () => before.raftAppliedIndex,
  );
  return { first, last: after?.raftIndex };
}

/** Publishes a draft with the included files, and with the contradiction of the other members if there is one. */
export async function publishJudged(
  context: BackupContext,
  draft: SnapshotDraft,
  taken: SnapshotManifest,
  applied?: AppliedEntries,
): Promise<SnapshotManifest> {
  const { judge, histories } = context;
  const history = await histories?.historyOf(taken, applied);
  const manifest = history === undefined ? taken : { ...taken, history };
  const included = await filesToInclude(context, manifest);
  const publish = async (judged: SnapshotManifest): Promise<void> => {
    await draft.publish(judged, included);
    await context.catalog.verifiedFiles.addPublished(judged);
  };
  if (judge !== undefined) return await judge.publish(manifest, publish);
  await publish(manifest);
  return manifest;
}

async function filesToInclude(
  { settings: { include = [], agent }, catalog: { directory }, clock, log }: BackupContext,
  { id, sha256 }: SnapshotManifest,
): Promise<IncludedFiles | undefined> {
  if (include.length === 0) return undefined;
  const readAt = new Date(clock.now()).toISOString();
  const { files, problems } = await collectFiles({ include, directory });
  if (problems.length > 0)
    log.warn(
      { id, problems: problems.map(includeProblemText) },
      'the snapshot lacks files of snapshots.include',
    );
  return { version: 1, snapshotId: id, snapshotSha256: sha256, agent, readAt, files, problems };
}

/** Removes the draft if `work` fails, unless `isKept` returns true. */
export async function orDiscard<T>(
  draft: SnapshotDraft,
  work: () => Promise<T>,
  isKept: () => boolean = () => false,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isKept()) await draft.discard();
    throw error;
  }
}

async function hashedFile(
  { settings, clock, threadProgram }: BackupContext,
  { hashed, draft, bodyBytes }: WrittenSnapshot,
  { signal, onProgress }: Pick<SnapshotRequest, 'signal' | 'onProgress'>,
): Promise<HashedCopy> {
  if (hashed !== undefined) return hashed;
  const onBytes = (bytes: number): void => {
    onProgress({ phase: 'hashing', bytes, totalBytes: bodyBytes });
  };
  const options = { threadProgram, stallMs: settings.stallMs, clock, signal, onBytes };
  return await appendTrailer({ path: draft.path, bodyBytes }, options);
}

/**
 * Reads the file again. A hash that was computed while the file was written says nothing about what the
 * disk stored.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, and the errors of `verifyTaken` and `requireSound`.
 */
async function verifyStored(
  context: BackupContext,
  { draft: { path }, hashed }: WrittenSnapshot,
  reading: Parameters<typeof verifyTaken>[1],
): Promise<SoundKeyspace> {
  const { verifier } = context;
  const name = 'the new snapshot';
  // `appendTrailer` has just read the stored bytes.
  if (hashed === undefined)
    return requireSound(
      name,
      await verifyTaken(context, reading, (options) => verifier.verifyKeyspace(path, options)),
    );
  const { bytes, keyspace } = await verifyTaken(context, reading, (options) =>
    verifier.verifyFile(path, options),
  );
  const sound = requireSound(name, keyspace);
  if (bytes.sha256 === hashed.sha256) return sound;
  throw new AgentError('SNAPSHOT_DAMAGED', changedText(`${name}: ${path}`, bytes.sha256, hashed.sha256));
}

function verifiedBy({ method }: WrittenFile['origin'], isCompared: boolean): string {
  const verified =
    method === 'stream' ? 'trailer and structure verified' : 'structure verified after the copy';
  return isCompared ? `${verified}, HashKV matches the member` : verified;
}

/**
 * Checks that the revision of the file is one that the member had during the snapshot. Otherwise the file has the data of
 * another member, for example because `etcd.dataDir` is wrong.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `CANCELLED`
 */
async function requireRevision(
  { etcd }: Pick<BackupContext, 'etcd'>,
  { revision }: Pick<VerifiedFacts, 'revision'>,
  { revision: before }: Pick<MemberStatus, 'revision'>,
  signal: AbortSignal,
): Promise<void> {
  // Without an answer, only the lower limit is known.
  const after = (await etcd.status(signal).catch(() => undefined))?.revision;
  signal.throwIfAborted();
  if (revision >= before && revision <= (after ?? revision)) return;
  const later = after === undefined ? '' : `, and at ${after} after it`;
  throw new AgentError(
    'SNAPSHOT_DAMAGED',
    `the file has revision ${revision}, but the member was at ${before} before the snapshot${later}`,
    { details: { revision, before, ...(after === undefined ? {} : { after }) } },
  );
}

/**
 * Compares the HashKV of the file with the HashKV that the member computes for the same revision.
 * Skips the comparison if the member does not respond, has compacted in the meantime, is a learner,
 * or is larger than `compareHashUpToBytes`.
 *
 * The limit exists because etcd blocks writes while it computes HashKV (etcd-io/etcd:
 * mvcc/kvstore.go, hashByRev, holds the read transaction that a commit waits for).
 *
 * @returns Whether the hashes were compared.
 * @throws {AgentError} `SNAPSHOT_DAMAGED` if they differ.
 */
async function compareHash(
  { etcd, settings, log }: Pick<BackupContext, 'etcd' | 'settings' | 'log'>,
  { hashKv, keyCount }: Pick<VerifiedFacts, 'hashKv' | 'keyCount'>,
  { dbSizeInUseBytes, isLearner }: Pick<MemberStatus, 'dbSizeInUseBytes' | 'isLearner'>,
  signal: AbortSignal,
): Promise<boolean> {
  // Without live keys, etcd also hashes entries that a compaction has yet to remove. The member may
  // have removed them by now.
  if (keyCount === 0 || isLearner || dbSizeInUseBytes > settings.compareHashUpToBytes) return false;
  const { revision } = hashKv;
  let memberHash: KeyValueHash;
  try {
    memberHash = await etcd.hashKv(revision, signal);
  } catch (thrown) {
    const error = asAgentError(thrown);
    if (error.code === 'CANCELLED' || !(thrown instanceof AgentError)) throw error;
    if (error.code !== 'ETCD_COMPACTED')
      log.warn({ revision, code: error.code, error: error.message }, 'cannot read the HashKV of the member');
    return false;
  }
  if (memberHash.compactRevision !== hashKv.compactRevision) return false;
  if (memberHash.hash === hashKv.hash) return true;
  throw new AgentError(
    'SNAPSHOT_DAMAGED',
    `HashKV at revision ${revision} is ${hashKv.hash} in the file, but ${memberHash.hash} on the member`,
    { details: { revision, ours: hashKv.hash, members: memberHash.hash } },
  );
}

/**
 * Verifies and publishes the durable copies that a restart of the agent interrupted.
 *
 * @throws {AgentError} The errors of `publishSnapshot` for the first copy that fails. That copy is
 *   removed, the next call continues with the others.
 */
export async function finishCopies(
  context: BackupContext,
  request: Pick<SnapshotRequest, 'signal' | 'onProgress'>,
): Promise<SnapshotManifest[]> {
  const finished: SnapshotManifest[] = [];
  for (const { draft, copy } of await context.catalog.keptDrafts()) {
    const { version: _, bodyBytes, trigger, takenAt, clusterId, memberId, etcdVersion, ...origin } = copy;
    const identity = {
      ...(clusterId === undefined ? {} : { clusterId }),
      ...(memberId === undefined ? {} : { memberId }),
      ...(etcdVersion === undefined ? {} : { etcdVersion }),
    };
    const written = { draft, origin, bodyBytes, trigger, identity, status: undefined };
    const startedMs = Date.parse(takenAt);
    const durable = { ...request, onDurable: () => undefined };
    finished.push(await publishSnapshot(context, { ...written, startedMs }, durable));
  }
  return finished;
}
