import { dirname } from 'node:path';
import { SnapshotDirectoryReader } from '../../backup/catalog/storage/snapshot-directory.ts';
import type { OffsiteCopy } from '../../backup/offsite/store/offsite-copy.ts';
import {
  chooseCopy,
  findLatestCopy,
  findNewerUnusable,
  listedCopy,
} from '../../backup/offsite/stored-copies/choose-copy.ts';
import {
  isUsable,
  listCopies,
  listCopiesForLatest,
  listCopyIds,
  type OffsiteCopies,
} from '../../backup/offsite/stored-copies/list-copies.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { openPageFile } from '../../etcd/bbolt/page-file.ts';
import { readKubeadmConfig } from '../../etcd/kubernetes/kubeadm-config.ts';
import { contentOf, type IncludedFiles } from '../../formats/snapshot/included-files.ts';
import { wholeId } from '../ids/whole-id.ts';
import { downloadFiles, downloadSnapshot, withKit, type KitOptions, type OpenKit } from '../kit/open-kit.ts';
import type { Session } from '../session.ts';
import { findSnapshot } from '../snapshot/choose/find-snapshot.ts';
import { kubeadmConfigPath, type StoredFile } from './place-files.ts';

export interface SourceOptions extends KitOptions {
  readonly kit?: string;
}

export interface FoundFiles extends Pick<IncludedFiles, 'agent' | 'readAt'> {
  readonly id: string;
  readonly files: readonly StoredFile[];
  /** What the agent could not include. */
  readonly leftOut: IncludedFiles['problems'];
  /** Set if the files are from a node of kubeadm. With `read`, `files` has it. */
  readonly kubeadmConfig?: {
    readonly path: string;
    readonly state: 'read' | 'absent' | 'encrypted' | 'unreadable';
    readonly problem?: string;
  };
  /** For `latest` in the store: see `findNewerUnusable`. */
  readonly unusableId?: string;
}

/**
 * Returns the included files of a snapshot on this host, or with `kit` of an off-site copy. Needs no agent.
 *
 * @throws {AgentError} `SNAPSHOT_WITHOUT_FILES`, `USAGE`, and the errors of `findSnapshot`, `withKit` and `openFiles`.
 */
export async function findFiles(
  session: Session,
  which: string,
  options: SourceOptions,
): Promise<FoundFiles> {
  const { kit, identityFile, s3Credentials, s3Ca, ca, secretFile } = options;
  if (kit !== undefined)
    return await withKit(session, kit, options, (open) => findInStore(session, open, which));
  if ((identityFile ?? s3Credentials ?? s3Ca ?? ca ?? secretFile) !== undefined)
    throw new AgentError(
      'USAGE',
      'keys and credentials are for an off-site copy: also name the recovery file with --kit',
    );
  const { path, name, manifest, manifestProblem } = await findSnapshot(session, which);
  if (manifestProblem !== undefined)
    throw new AgentError('STATE_DAMAGED', `cannot read the manifest of ${name}: ${manifestProblem}`);
  const snapshots = new SnapshotDirectoryReader(dirname(dirname(path)));
  const included = manifest && (await snapshots.readIncludedFiles(manifest));
  if (included === undefined) throw new AgentError('SNAPSHOT_WITHOUT_FILES', `${name} includes no files`);
  const database = (): Promise<string> => Promise.resolve(path);
  return await complete({ ...included, snapshotId: name }, database, session.surroundings.stdoutGone);
}

async function findInStore(session: Session, open: OpenKit, which: string): Promise<FoundFiles> {
  const { kit, signal } = open;
  const whole = await wholeId(session, 'copies', which, () => listCopyIds(open, signal));
  const isLatest = whole === 'latest';
  const listed = await (isLatest ? listCopiesForLatest(open, signal) : listCopies(open, signal, whole));
  const manifest = isLatest
    ? findLatestCopy(listed, { ...open, recipients: kit.offsite.encryptTo }).manifest
    : chooseCopy(listed, whole);
  const copy = listedCopy(listed, manifest);
  const included = await downloadFiles(open, copy).catch((cause: unknown) => {
    signal.throwIfAborted();
    const { code, message } = asAgentError(cause);
    const found = `the included files of ${manifest.id}: ${message}`;
    throw new AgentError(code, found + otherCopyText(listed, copy), { cause });
  });
  if (included === undefined) {
    const found = `the copy ${manifest.id} includes no files`;
    throw new AgentError('SNAPSHOT_WITHOUT_FILES', found + otherCopyText(listed, copy));
  }
  const unusableId = isLatest ? findNewerUnusable(listed, manifest) : undefined;
  const database = (): Promise<string> => downloadSnapshot(open, manifest);
  return {
    ...(await complete({ ...included, snapshotId: manifest.id }, database, signal)),
    ...(unusableId === undefined ? {} : { unusableId }),
  };
}

/** Does not choose the other copy: older files can lack a key that the newest data needs. */
function otherCopyText({ copies }: OffsiteCopies, failed: OffsiteCopy): string {
  const other = copies.find(
    (copy) => copy !== failed && isUsable(copy) && copy.files !== undefined,
  )?.manifest;
  if (other === undefined) return '';
  return `. The best other copy with files is from ${other.takenAt}. Type its ID instead of latest: ${other.id}`;
}

/** Adds the configuration of kubeadm. The keys are more important, so a problem with it is only a part of the result. */
async function complete(
  { snapshotId: id, agent, readAt, problems, ...included }: IncludedFiles,
  database: () => Promise<string>,
  signal: AbortSignal,
): Promise<FoundFiles> {
  const files = included.files.map(({ path, mode, uid, gid, content }) => ({
    path,
    mode,
    uid,
    gid,
    content: contentOf({ content }),
  }));
  const found = { id, agent, readAt, files, leftOut: problems };
  const path = kubeadmConfigPath(files);
  if (path === undefined) return found;
  try {
    const file = openPageFile(await database());
    const config = await readKubeadmConfig(file, signal).finally(() => {
      file.close();
    });
    const kubeadmConfig = { path, state: config.state };
    if (config.state !== 'read') return { ...found, kubeadmConfig };
    const made = { path, mode: 0o600, uid: 0, gid: 0, content: Buffer.from(config.text), isFromData: true };
    return { ...found, kubeadmConfig, files: [...files, made] };
  } catch (error) {
    signal.throwIfAborted();
    const { code, message } = asAgentError(error);
    const advice =
      code === 'NO_SPACE' ? '. Set TMPDIR to a directory with space for the copy and its snapshot' : '';
    return { ...found, kubeadmConfig: { path, state: 'unreadable', problem: message + advice } };
  }
}
