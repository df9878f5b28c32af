import { createHash, randomBytes } from 'node:crypto';
import { mkdir, open, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError, withFileSystemCode } from '../../../base/errors/agent-error.ts';
import { ByteReader } from '../../../base/files/byte-reader.ts';
import { copyFileDurably } from '../../../base/files/copy-file.ts';
import { OverlappedWriter } from '../../../base/files/overlapped-writer.ts';
import { unpackFile } from '../../../base/files/unpack-file.ts';
import { limitGarbage } from '../../../base/tasks/limit-garbage.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { formatCount } from '../../../base/text/units.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { databaseOf, snapDirOf, walDirOf } from '../../../etcd/data-directory/paths.ts';
import type { Membership } from '../../../etcd/mvcc/buckets/membership.ts';
import { totalBytesOf, type GivenFile, type SentFile } from '../../../formats/snapshot/sent-file.ts';
import {
  MANIFEST_VERSION,
  type ImportFacts,
  type SnapshotManifest,
} from '../../../formats/snapshot/snapshot-manifest.ts';
import { makeSnapshotId } from '../storage/snapshot-id.ts';
import { checkFile } from '../verify/check-file.ts';
import { verifiedFacts, type VerifiedFacts } from '../verify/database-facts.ts';
import type { TrailerCheck } from '../verify/trailer-hash.ts';
import type { Verifier } from '../verify/verifier.ts';
import { openGiven } from './open-given.ts';
import { packedError, packingOf } from './packed-file.ts';

/**
 * Applies the log in `dataDir` to `database`, which is a copy of its database.
 *
 * @returns Why entries are missing, as a sentence. `database` is then as before.
 */
export type AddLog = (
  copy: { readonly dataDir: string; readonly database: string; readonly onProgress: OnProgress },
  signal: AbortSignal,
) => Promise<string | undefined>;

type OnProgress = (progress: {
  readonly phase: string;
  readonly bytes: number;
  readonly totalBytes?: number;
}) => void;

interface ImportContext {
  readonly agent: string;
  readonly clock: Clock;
  readonly verifier: Verifier;
  readonly addLog?: AddLog | undefined;
  readonly requireSpace: Receiving['requireSpace'];
}

export interface ImportOptions {
  /** The bytes of the path. Without them, this process opens it. */
  readonly given?: GivenFile | undefined;
  /** Note for the manifest. */
  readonly reason?: string | undefined;
  /** See `ImportFacts.plannedAt`. */
  readonly isForPlan?: boolean;
  readonly onProgress?: OnProgress;
}

interface ImportRequest extends ImportOptions {
  readonly path: string;
  readonly signal: AbortSignal;
}

const WITH_TRAILER = { grade: 'hashed', by: 'trailer and structure verified at import' } as const;
const WITHOUT_TRAILER = { grade: 'raw', by: 'structure verified at import' } as const;

/**
 * Writes a file to the path of a draft, and verifies it there. Unpacks gzip and zstd, and applies the
 * log of a data directory. `takenAt` becomes the file's mtime, because the file contains no time and
 * an old state must not look new.
 *
 * @returns The manifest for the draft.
 * @throws {AgentError} `FILE_UNREADABLE`, `FILE_PACKED`, `NO_SPACE`, and the errors of
 *   `unpackFile`, `verifyFile` and `checkFile`.
 */
export async function importFile(
  context: ImportContext,
  request: ImportRequest,
  to: string,
): Promise<SnapshotManifest> {
  const { path, reason, signal, onProgress = () => undefined } = request;
  const given = request.given ?? (await openGiven(path, signal));
  const { file } = given;
  const report = (phase: string, totalBytes: number | undefined) => (bytes: number) => {
    onProgress({ phase: `${phase} ${path}`, bytes, ...(totalBytes === undefined ? {} : { totalBytes }) });
  };
  const totalBytes = totalBytesOf(file);
  await context.requireSpace(neededBytesOf(file));
  const receiving = { ...context, path, signal, onBytes: report('importing', totalBytes) };
  const ofLog =
    file.segments === undefined
      ? await receiveUnpacked(given, to, receiving)
      : await receiveWithLog(given, to, { ...receiving, onProgress });
  const { bytes, facts } = await verify(context.verifier, to, {
    ...receiving,
    onBytes: report('verifying', undefined),
  });
  const { members } = (await context.verifier.readFactsAndMembers(to, signal)).membership;
  const { agent, clock } = context;
  const at = new Date(clock.now()).toISOString();
  const takenAtMs = Math.min(file.modifiedMs ?? Infinity, clock.now());
  const verification = bytes.hasTrailerSize ? WITH_TRAILER : WITHOUT_TRAILER;
  return {
    version: MANIFEST_VERSION,
    id: makeSnapshotId({ atMs: takenAtMs, agent, revision: facts.revision, random: randomBytes(3) }),
    kind: 'imported',
    hasTrailer: bytes.hasTrailerSize,
    grade: verification.grade,
    verifications: [{ ...verification, at }],
    sha256: bytes.sha256,
    sizeBytes: bytes.sizeBytes,
    ...facts,
    takenAt: new Date(takenAtMs).toISOString(),
    agent,
    method: 'import',
    reflinked: false,
    trigger: 'import',
    ...(reason === undefined ? {} : { note: reason }),
    imported: {
      members: members.slice(0, 64).map(({ id, name }) => ({ id, name: name.slice(0, 256) })),
      ...compareLogBeside(file, members, facts.consistentIndex),
      ...ofLog,
      ...(request.isForPlan === true ? { plannedAt: at } : {}),
    },
  };
}

/** The database of a directory is on the disk twice, until the log is applied. */
function neededBytesOf(file: GivenFile['file']): number {
  return (totalBytesOf(file) ?? 0) + (file.segments === undefined ? 0 : (file.sizeBytes ?? 0));
}

type LogFacts = Pick<ImportFacts, 'directorySha256' | 'logWarning'>;

async function receiveUnpacked(given: GivenFile, to: string, receiving: Receiving): Promise<LogFacts> {
  const { path, signal } = receiving;
  await receiveFile(given, to, receiving);
  if ((await stat(to)).size === 0) throw new AgentError('SNAPSHOT_NOT_A_DATABASE', `${path} is empty`);
  const packing = await packingOf(to);
  if (packing === undefined) return {};
  if (packing !== 'gzip' && packing !== 'zstd') throw packedError(path, packing);
  const packed = `${to}.packed`;
  await rename(to, packed);
  await unpackFile(packed, to, { packing, name: path, signal });
  await rm(packed);
  // The content can be packed again, for example in a `.tar.gz`.
  const inner = await packingOf(to);
  if (inner !== undefined) throw packedError(path, inner);
  return {};
}

async function receiveWithLog(
  given: GivenFile,
  to: string,
  receiving: Receiving & ImportContext & { readonly onProgress: OnProgress },
): Promise<LogFacts> {
  const { path, addLog, onProgress, signal } = receiving;
  if (addLog === undefined) throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: it is a directory`);
  const dataDir = `${to}.directory`;
  const directorySha256 = await receiveDirectory(given, dataDir, receiving);
  await copyFileDurably(databaseOf(dataDir), to, { signal });
  const problem =
    given.file.segments?.length === 0
      ? "It has no member/wal. If etcd had a --wal-dir, copy that directory's files there."
      : await addLog({ dataDir, database: to, onProgress }, signal);
  await rm(dataDir, { recursive: true });
  if (problem === undefined) return { directorySha256 };
  const logWarning = `The write-ahead log of ${path} was not applied, so acknowledged writes can be missing. ${problem}`;
  return { logWarning: logWarning.replaceAll(dataDir, path).slice(0, 8192) };
}

function compareLogBeside(
  { logBeside }: SentFile,
  members: Membership['members'],
  appliedIndex = 0,
): LogFacts {
  if (logBeside === undefined) return {};
  const { dataDir, end } = logBeside;
  if (end === undefined)
    return {
      logWarning:
        'The write-ahead log beside the file cannot be read. It can have writes that the file lacks.',
    };
  const newer = end.lastIndex - appliedIndex;
  if (newer <= 0 || (members.length > 0 && !members.some(({ id }) => id === end.memberId))) return {};
  const entries = newer === 1 ? '1 entry' : `${formatCount(newer)} entries`;
  return {
    logWarning: `The write-ahead log beside the file has ${entries} that the file lacks, so acknowledged writes can be missing. To apply the log, name the directory ${shellWord(dataDir)} in place of the file.`,
  };
}

async function verify(
  verifier: Verifier,
  copyPath: string,
  { path, signal, onBytes }: Receiving,
): Promise<{ readonly bytes: TrailerCheck; readonly facts: VerifiedFacts }> {
  const verification = await verifier.verifyFile(copyPath, { signal, onBytes });
  const checked = checkFile(verification);
  if ('keyspace' in checked) return { bytes: verification.bytes, facts: verifiedFacts(checked.keyspace) };
  const { code, message, details } = checked.refusal;
  throw new AgentError(code, `${path}: ${message}`, { cause: checked.refusal, details });
}

/** Whether an earlier import has stored the same file or directory. */
export function isSameImport(stored: SnapshotManifest, { sha256, imported }: SnapshotManifest): boolean {
  if (stored.kind !== 'imported' || stored.grade === 'failed' || stored.receivedFrom !== undefined)
    return false;
  const { directorySha256 } = imported ?? {};
  if (directorySha256 !== undefined && directorySha256 === stored.imported?.directorySha256) return true;
  return stored.sha256 === sha256;
}

/**
 * Returns what is known after a file was imported again. It stays if either import keeps it. Its data
 * is as old as the earlier date, because `cp` gives a copy a new one.
 */
export function importedAgain(
  stored: SnapshotManifest,
  { imported, takenAt }: SnapshotManifest,
): SnapshotManifest {
  if (imported === undefined) return stored;
  const { plannedAt: _, ...kept } = imported;
  return {
    ...stored,
    takenAt: takenAt < stored.takenAt ? takenAt : stored.takenAt,
    imported: stored.imported?.plannedAt === undefined ? kept : imported,
  };
}

/** The size of a pipe is unknown, so the space is checked for so many bytes at a time. */
const SPACE_STEP_BYTES = 16 << 20;

interface Receiving {
  /** The path that the operator named, for errors. */
  readonly path: string;
  /** @throws {AgentError} `NO_SPACE` */
  readonly requireSpace: (sizeBytes: number) => Promise<unknown>;
  /** Gets the number of bytes of all files so far. */
  readonly onBytes: OnBytes;
  readonly signal: AbortSignal;
}

/** Writes a single file to a new file, and syncs it. */
async function receiveFile(given: GivenFile, to: string, receiving: Receiving): Promise<void> {
  await receive(given.bytes, [{ to, sizeBytes: given.file.sizeBytes }], receiving);
}

/** Writes a database and its log to a new data directory. Returns the SHA-256 of all their bytes. */
async function receiveDirectory(
  { file, bytes }: GivenFile,
  dataDir: string,
  receiving: Receiving,
): Promise<string> {
  const wal = walDirOf({ dataDir });
  for (const directory of [snapDirOf(dataDir), wal]) await mkdir(directory, { recursive: true, mode: 0o700 });
  const segments = (file.segments ?? []).map(({ name, sizeBytes }) => ({ to: join(wal, name), sizeBytes }));
  const targets = [{ to: databaseOf(dataDir), sizeBytes: file.sizeBytes }, ...segments];
  const hash = createHash('sha256');
  await receive(bytes, targets, receiving, (block) => hash.update(block));
  return hash.digest('hex');
}

async function receive(
  bytes: AsyncIterable<Buffer>,
  targets: readonly { readonly to: string; readonly sizeBytes: number | undefined }[],
  { path, requireSpace, onBytes, signal }: Receiving,
  onBlock: (block: Buffer) => unknown = () => undefined,
): Promise<void> {
  await using reader = new ByteReader(bytes);
  let doneBytes = 0;
  for (const { to, sizeBytes } of targets) {
    await using file = await open(to, 'wx', 0o600);
    const writer = new OverlappedWriter(file, onBlock);
    try {
      let checkedBytes = sizeBytes ?? 0;
      for await (const chunk of reader.read(sizeBytes)) {
        signal.throwIfAborted();
        if (writer.sizeBytes >= checkedBytes) {
          await requireSpace(SPACE_STEP_BYTES);
          checkedBytes += SPACE_STEP_BYTES;
        }
        await writer.append(chunk);
        onBytes((doneBytes += chunk.length));
        limitGarbage();
      }
      await writer.end();
    } catch (error) {
      throw withFileSystemCode(error);
    } finally {
      await writer.settle();
    }
    if (writer.sizeBytes < (sizeBytes ?? 0))
      throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: it ends after ${doneBytes} bytes`);
  }
}
