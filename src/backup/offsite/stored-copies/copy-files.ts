import { rm } from 'node:fs/promises';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { writeTextDurably } from '../../../base/files/durable-file.ts';
import { formatTooNew, readStateFile } from '../../../base/files/state-file.ts';
import type { StoredFiles } from '../../../formats/offsite/upload-record.ts';
import {
  formatIncludedFiles,
  includedFiles,
  sha256Of,
  type IncludedFiles,
} from '../../../formats/snapshot/included-files.ts';
import { openSealed, sealFile } from '../../sealing/sealed-file.ts';
import { filesNameOf } from '../store/copy-names.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { digestOfFiles } from './listed-files.ts';

/** `SNAPSHOT_UNKNOWN`: retention has just removed the snapshot. */
const NO_FILES = ['STATE_DAMAGED', 'FORMAT_TOO_NEW', 'SNAPSHOT_UNKNOWN'];

/**
 * Returns the included files that go off-site with a snapshot. They have private keys, so a plain copy gets none.
 * A damaged document must not stop the copies of the data: `kit check` then says that the copy has no files.
 */
export async function filesToStore(
  { catalog, recipients }: Pick<OffsiteContext, 'catalog' | 'recipients'>,
  id: string,
): Promise<IncludedFiles | undefined> {
  if (recipients.length === 0) return undefined;
  try {
    return await catalog.includedFiles(id);
  } catch (error) {
    if (error instanceof AgentError && NO_FILES.includes(error.code)) return undefined;
    throw error;
  }
}

/**
 * Encrypts the result of `filesToStore`. `removePrepared` removes the file at `path`.
 *
 * @throws {AgentError} The errors of `sealFile`.
 */
export async function sealFiles(
  { catalog, recipients, threadProgram }: OffsiteContext,
  included: IncludedFiles,
  signal: AbortSignal,
): Promise<{ readonly path: string; readonly files: StoredFiles }> {
  const base = catalog.incomingPath(included.snapshotId);
  const [from, to] = [`${base}.plain-files.upload`, `${base}.files.upload`];
  const text = formatIncludedFiles(included);
  const content = { sizeBytes: Buffer.byteLength(text), sha256: sha256Of(Buffer.from(text)) };
  await writeTextDurably(from, text);
  try {
    const stored = await sealFile(threadProgram, { from, content, to, recipients }, { signal });
    return {
      path: to,
      files: { content, stored, count: included.files.length, fingerprint: digestOfFiles(included) },
    };
  } finally {
    await rm(from, { force: true });
  }
}

interface FilesToOpen {
  readonly copy: OffsiteCopy;
  readonly identities: readonly string[];
  /** In a private directory. Names of temporary files begin with it. */
  readonly scratchPath: string;
}

/**
 * Downloads and decrypts the included files of a trusted copy, and compares them with the hashes in its signed record.
 *
 * @returns `undefined` if the copy has none.
 * @throws {AgentError} `SNAPSHOT_DAMAGED`, `FORMAT_TOO_NEW`, and the errors of `downloadFile` and `openSealed`.
 */
export async function openFiles(
  { store, threadProgram }: Pick<OffsiteContext, 'store' | 'threadProgram'>,
  { copy: { manifest, files, filesProblem }, identities, scratchPath: to }: FilesToOpen,
  signal: AbortSignal,
): Promise<IncludedFiles | undefined> {
  if (filesProblem !== undefined) throw new AgentError('SNAPSHOT_DAMAGED', filesProblem);
  if (files === undefined) return undefined;
  const { stored: sealed, content } = files;
  const [name, from] = [filesNameOf(manifest, files), `${to}.download`];
  try {
    // A download would continue the rest of an earlier one.
    await rm(from, { force: true });
    await store.downloadFile({ name, sizeBytes: sealed.sizeBytes, to: from }, { signal });
    await openSealed(threadProgram, { from, sealed, to, content, identities }, { signal });
    const found = await readStateFile(to, includedFiles);
    if (found.state === 'read') return found.value;
    if (found.state === 'newer') throw formatTooNew(name, found.problem);
    throw new AgentError('SNAPSHOT_DAMAGED', `${name} is no document with included files`);
  } finally {
    await Promise.all([from, to].map((path) => rm(path, { force: true })));
  }
}
