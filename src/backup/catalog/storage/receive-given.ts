import { createHash } from 'node:crypto';
import { mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError, withFileSystemCode } from '../../../base/agent-error.ts';
import { ByteReader } from '../../../base/files/byte-reader.ts';
import { OverlappedWriter } from '../../../base/files/overlapped-writer.ts';
import type { OnBytes } from '../../../base/hash-file.ts';
import { limitGarbage } from '../../../base/limit-garbage.ts';
import { databaseOf, snapDirOf, walDirOf } from '../../../etcd/data-directory/paths.ts';
import type { GivenFile } from '../../../formats/sent-file.ts';

/** The size of a pipe is unknown, so the space is checked for so many bytes at a time. */
const SPACE_STEP_BYTES = 16 << 20;

export interface Receiving {
  /** The path that the operator named, for errors. */
  readonly path: string;
  /** @throws {AgentError} `NO_SPACE` */
  readonly requireSpace: (sizeBytes: number) => Promise<unknown>;
  /** Gets the number of bytes of all files so far. */
  readonly onBytes: OnBytes;
  readonly signal: AbortSignal;
}

/** Writes a single file to a new file, and syncs it. */
export async function receiveFile(given: GivenFile, to: string, receiving: Receiving): Promise<void> {
  await receive(given.bytes, [{ to, sizeBytes: given.file.sizeBytes }], receiving);
}

/** Writes a database and its log to a new data directory. Returns the SHA-256 of all their bytes. */
export async function receiveDirectory(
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
