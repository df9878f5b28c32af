import type { FileVerification } from '../../../backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { KeyspaceVerification } from '../../../etcd/mvcc/verify/verify-keyspace.ts';
import type { ControlResult } from '../../../formats/methods/control.ts';
import type { Session } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { formatFields, indent } from '../../terminal/table.ts';
import { findSnapshot, type FoundSnapshot } from '../choose/find-snapshot.ts';

/** The result of verifying a file. Values that damage makes unreadable are absent. */
export interface VerifiedFile {
  readonly path: string;
  readonly ok: boolean;
  readonly failure?: { readonly code: string; readonly message: string };
  readonly sha256: string;
  readonly sizeBytes: number;
  /** `absent`: there is no hash to compare, so only the structure was verified. */
  readonly trailer: 'fits' | 'differs' | 'absent';
  readonly revision?: number;
  readonly compactRevision?: number;
  readonly keyCount?: number;
  readonly hashKv?: KeyspaceVerification['hashKv'];
  /** The first thousand of `findingCount`. */
  readonly findings: readonly string[];
  readonly findingCount: number;
}

/** @throws {AgentError} as `findSnapshot` */
export async function findSnapshotFiles(
  session: Session,
  paths: readonly string[],
): Promise<FoundSnapshot[]> {
  const files: FoundSnapshot[] = [];
  for (const path of paths) files.push(await findSnapshot(session, path));
  return files;
}

/**
 * Verifies files in this process, one after the other. Compares a file with the manifest beside it, if there is one.
 * Writes nothing.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `THREAD_DIED`: no verdict on the file.
 */
export async function verifyFiles(
  session: Session,
  files: readonly FoundSnapshot[],
): Promise<VerifiedFile[]> {
  const verified: VerifiedFile[] = [];
  for (const file of files) verified.push(await verifyOne(session, file));
  return verified;
}

async function verifyOne(session: Session, { path, name, manifest }: FoundSnapshot): Promise<VerifiedFile> {
  // Imported on demand, so that other commands start fast.
  const [{ openVerifier }, { checkFile }, { checkStoredFile }] = await Promise.all([
    import('../../../backup/catalog/verify/verifier.ts'),
    import('../../../backup/catalog/verify/check-file.ts'),
    import('../../../backup/catalog/verify/verify-file.ts'),
  ]);
  const { threadProgram, stdoutGone } = session.surroundings;
  const display = session.openProgress();
  try {
    const verification = await openVerifier(threadProgram).verifyFile(path, {
      signal: stdoutGone,
      onBytes: (bytes) => display?.show({ phase: `verifying ${name}`, bytes }),
    });
    const verdict =
      manifest === undefined ? checkFile(verification) : checkStoredFile(verification, manifest);
    return describe(path, verification, 'refusal' in verdict ? verdict.refusal : undefined);
  } finally {
    display?.clear();
  }
}

function describe(
  path: string,
  { bytes, keyspace }: FileVerification,
  refusal: AgentError | undefined,
): VerifiedFile {
  const { sha256, sizeBytes, hasTrailerSize, trailerFits } = bytes;
  const file = {
    path,
    ok: refusal === undefined,
    ...(refusal === undefined
      ? {}
      : { failure: { code: refusal.code, message: withoutPath(path, refusal.message) } }),
    sha256,
    sizeBytes,
    trailer: hasTrailerSize ? (trailerFits ? 'fits' : 'differs') : 'absent',
  } as const;
  if (keyspace instanceof AgentError) {
    return { ...file, findings: [withoutPath(path, keyspace.message)], findingCount: 1 };
  }
  const { facts, keyCount, hashKv, findings, findingCount } = keyspace;
  return {
    ...file,
    ...(facts === undefined ? {} : { revision: facts.revision, compactRevision: facts.compactRevision }),
    ...(keyCount === undefined ? {} : { keyCount }),
    ...(hashKv === undefined ? {} : { hashKv }),
    findings: findings.map(({ message }) => message),
    findingCount,
  };
}

/** Removes the path, because the output starts with it. */
function withoutPath(path: string, message: string): string {
  return message.replace(`${path}: `, '');
}

export type VerifiedSnapshot = ControlResult<'snapshot.verify'>['verified'][number];

/** The message of a failure already contains this many findings. */
const FINDINGS_IN_MESSAGE = 3;
const FINDINGS_SHOWN = 20;
const TRAILERS = {
  fits: 'matches the SHA-256 of the content',
  differs: 'DOES NOT MATCH the SHA-256 of the content',
  absent: 'none: only the structure was verified',
} as const;

/** Formats one line for each snapshot, with the details of files below it. */
export function verifyText(
  { verified }: { readonly verified: readonly (VerifiedSnapshot | VerifiedFile)[] },
  paint: Paint,
): string[] {
  return verified.flatMap((each) => {
    const word = each.ok ? paint('green', 'valid ') : paint('red', 'FAILED');
    const what = 'path' in each ? [each.path] : [each.id, each.grade];
    const why = each.failure === undefined ? [] : [each.failure.message];
    const line = [word, ...what, ...why].join('  ');
    if ('path' in each) return [line, ...indent([...formatFields(fieldsOf(each)), ...findingLines(each)])];
    return [line];
  });
}

function fieldsOf(file: VerifiedFile): (readonly [string, string | undefined])[] {
  const { revision, compactRevision = -1, keyCount, hashKv } = file;
  const compacted = compactRevision < 0 ? '' : `, compacted up to ${formatCount(compactRevision)}`;
  return [
    ['sha256', file.sha256],
    ['trailer', TRAILERS[file.trailer]],
    ['size', formatBytes(file.sizeBytes)],
    ['revision', revision === undefined ? undefined : `${formatCount(revision)}${compacted}`],
    ['keys', keyCount === undefined ? undefined : formatCount(keyCount)],
    ['hashkv', hashKv && String(hashKv.hash)],
    ['findings', file.findingCount === 0 ? 'none' : formatCount(file.findingCount)],
  ];
}

function findingLines({ findings, findingCount }: VerifiedFile): string[] {
  if (findingCount <= FINDINGS_IN_MESSAGE) return [];
  const shown = findings.slice(0, FINDINGS_SHOWN);
  const hidden = findingCount - shown.length;
  return indent([
    ...shown,
    ...(hidden > 0 ? [`and ${formatCount(hidden)} more (-o json lists the first 1,000)`] : []),
  ]);
}
