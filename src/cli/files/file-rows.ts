import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';
import { formatAge } from '../../base/text/age.ts';
import type { FoundFiles } from './find-files.ts';
import { losesEncryption, type StoredFile } from './place-files.ts';

const LOST_ENCRYPTION =
  'The former kube-apiserver.yaml has `--encryption-provider-config`, but the configuration of kubeadm does not. After `kubeadm init` and `join`, copy this option, its volume and its mount into the new manifest on each node. Otherwise no Secret can be read.';

/** A file in the output of a command. It never has the content. */
export interface FileRow {
  readonly path: string;
  readonly sizeBytes: number;
  /** In octal, as the snapshot recorded it. */
  readonly mode: string;
  readonly uid: number;
  readonly gid: number;
}

export function rowOf({ path, content, mode, uid, gid }: StoredFile): FileRow {
  return { path, sizeBytes: content.length, mode: mode.toString(8).padStart(4, '0'), uid, gid };
}

/** Describes why one file cannot be read or written. The others can still succeed. */
export function problemOf(error: unknown): string {
  if (error instanceof AgentError) return error.message;
  const code = systemCodeOf(error);
  if (code === undefined) throw error;
  if (code === 'EACCES') return 'no permission. Run the command as root';
  // The rest names an open directory by its number.
  return messageOf(error).replace(/,.*/s, '');
}

export function headingOf({ id, agent, readAt }: FoundFiles, nowMs: number): string {
  return `The files of ${id}, read on ${agent} ${formatAge(readAt, nowMs)}:`;
}

/** Says what the snapshot lacks. */
export function fileWarnings({ files, leftOut, kubeadmConfig, unusableId }: FoundFiles): string[] {
  const byHand = 'Write it by hand, or take it from your own records.';
  const noConfig = {
    read: undefined,
    absent: 'The snapshot has no configuration of kubeadm.',
    encrypted: `The ConfigMaps in the snapshot are encrypted, so the configuration of kubeadm cannot be read. ${byHand} The manifests show the former options.`,
    unreadable: `The configuration of kubeadm cannot be read from the snapshot: ${kubeadmConfig?.problem ?? ''}`,
  }[kubeadmConfig?.state ?? 'read'];
  return [
    ...leftOut.map(({ path, problem }) => `The snapshot lacks ${path}: ${problem}.`),
    ...(noConfig === undefined ? [] : [noConfig]),
    ...(losesEncryption(files) ? [LOST_ENCRYPTION] : []),
    ...(unusableId === undefined
      ? []
      : [`${unusableId} is newer, but is damaged, disputed or not trusted by this kit.`]),
  ];
}
