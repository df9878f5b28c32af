import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import * as z from 'zod';
import { hasControlCharacters } from '../../base/text/control-characters.ts';
import { absolutePath, agentName, isoTime, sha256Hex, snapshotId } from '../fields/identifiers.ts';

export const MAX_INCLUDED_FILES = 256;
export const MAX_INCLUDED_FILE_BYTES = 512 << 10;
/** The content of all files of one snapshot. A control plane node of kubeadm has less than 100 KiB. */
export const MAX_INCLUDED_TOTAL_BYTES = 2 << 20;
export const MAX_INCLUDE_PROBLEMS = 64;
/** The whole document, with base64 and the longest paths. Read no more than this. */
export const MAX_INCLUDED_DOCUMENT_BYTES = 8 << 20;

/** Whether a text names a file in one way only, and can be printed. */
export function isIncludablePath(path: string): boolean {
  const isNormal = path.startsWith('/') && !path.endsWith('/') && posix.normalize(path) === path;
  return isNormal && path.length <= 4096 && !hasControlCharacters(path);
}

const ownerId = z.int().min(0).max(0xffff_fffe);

const includedFile = z
  .object({
    path: absolutePath.refine(isIncludablePath, 'must be a normalised path without control characters'),
    /** Only the permissions: never setuid, setgid or sticky. */
    mode: z.int().min(0).max(0o777),
    uid: ownerId,
    gid: ownerId,
    sha256: sha256Hex,
    /** In base64. It is a secret: see `describeIncludedFiles`. */
    content: z.string().max(4 * Math.ceil(MAX_INCLUDED_FILE_BYTES / 3)),
  })
  .refine((file) => sha256Of(contentOf(file)) === file.sha256, 'the content does not match its SHA-256');
export type IncludedFile = z.infer<typeof includedFile>;

/** A configured path, or a path below one, that is not stored. */
export const includeProblem = z.object({
  path: absolutePath.refine((path) => !hasControlCharacters(path), 'must have no control characters'),
  /** `missing`, `unreadable` or `too-large`. Later releases can add values. */
  kind: z.string().regex(/^[a-z-]{1,32}$/),
  /** For example `it does not exist`. Never has content of the file. */
  problem: z
    .string()
    .max(512)
    .refine((text) => !hasControlCharacters(text), 'must have no control characters'),
});
export type IncludeProblem = z.infer<typeof includeProblem>;

/** The files of `snapshots.include`, as they were when a snapshot was taken: `files.json` beside it. */
export const includedFiles = z.object({
  version: z.literal(1),
  snapshotId,
  /** Of the snapshot's database file. */
  snapshotSha256: sha256Hex,
  /** The host from which the files are. */
  agent: agentName,
  readAt: isoTime,
  files: z
    .array(includedFile)
    .max(MAX_INCLUDED_FILES)
    .refine((files) => new Set(files.map(({ path }) => path)).size === files.length, 'a path is repeated')
    .refine(
      (files) => files.reduce((sum, file) => sum + sizeOfContent(file), 0) <= MAX_INCLUDED_TOTAL_BYTES,
      `the files have more than ${MAX_INCLUDED_TOTAL_BYTES} bytes`,
    ),
  problems: z.array(includeProblem).max(MAX_INCLUDE_PROBLEMS),
});
export type IncludedFiles = z.infer<typeof includedFiles>;

export function formatIncludedFiles(files: IncludedFiles): string {
  return `${JSON.stringify(includedFiles.parse(files), undefined, 2)}\n`;
}

export function contentOf({ content }: { readonly content: string }): Buffer {
  return Buffer.from(content, 'base64');
}

export function sha256Of(content: Buffer): string {
  return createHash('sha256').update(content).digest('hex');
}

function sizeOfContent({ content }: { readonly content: string }): number {
  return Buffer.byteLength(content, 'base64');
}

/** A file without its content, for output. */
export type DescribedFile = Omit<IncludedFile, 'content'> & { readonly sizeBytes: number };

export function describeIncludedFiles({ files }: Pick<IncludedFiles, 'files'>): DescribedFile[] {
  return files.map(({ content, ...file }) => ({ ...file, sizeBytes: sizeOfContent({ content }) }));
}

/** `snapshot.files` sends the document in parts, because a frame of the mesh has at most 1 MiB. */
export const INCLUDED_PART_BYTES = 256 << 10;

export const includedPartRequest = z.object({
  id: snapshotId,
  index: z
    .int()
    .min(0)
    .max(MAX_INCLUDED_DOCUMENT_BYTES / INCLUDED_PART_BYTES),
});

export const includedPartAnswer = z.object({
  /** Missing if the host has no files for peers. `content` is in base64. */
  part: z
    .object({ content: z.string().max(4 * Math.ceil(INCLUDED_PART_BYTES / 3)), isLast: z.boolean() })
    .optional(),
});
