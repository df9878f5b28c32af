import type { TrailerCheck } from '../../../backup/catalog/verify/trailer-hash.ts';
import { changedText, trailerText } from '../../../base/text/hash-mismatch.ts';
import type { Finding } from '../../../etcd/bbolt/finding.ts';
import type { KeyspaceFacts } from '../../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { Membership } from '../../../etcd/mvcc/buckets/membership.ts';
import type { LargestPrefixes, PrefixSize } from '../../../etcd/mvcc/live-keys/prefix-sizes.ts';
import type { KeyspaceVerification } from '../../../etcd/mvcc/verify/verify-keyspace.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import type { FoundSnapshot } from '../choose/find-snapshot.ts';
import type { InspectedObjects } from './inspect-objects.ts';

export interface TopInput {
  readonly count: number;
  readonly depth: number;
}

/** `LargestPrefixes` in JSON. */
export interface TopPrefixes extends Omit<LargestPrefixes, 'byBytes' | 'byRevisions'> {
  readonly depth: number;
  readonly byBytes: readonly TopPrefix[];
  readonly byRevisions: readonly TopPrefix[];
}

export interface TopPrefix extends Omit<PrefixSize, 'prefix'> {
  /** Empty for keys without a slash. */
  readonly prefix: string;
  readonly prefixBase64: string;
}

/** A problem with the structure of a snapshot, with its hash or size, or with its manifest. */
export type SnapshotFinding =
  Finding | { readonly kind: 'trailer' | 'size' | 'manifest'; readonly message: string };

/** The JSON output of `snapshot inspect`. Values that damage makes unreadable are absent. */
export interface Inspection extends Partial<KeyspaceFacts>, Partial<Membership>, InspectedObjects {
  readonly name: string;
  readonly path: string;
  readonly manifest?: SnapshotManifest;
  readonly manifestProblem?: string;
  readonly sizeBytes: number;
  readonly sha256: string;
  readonly trailer: 'fits' | 'differs' | 'absent';
  readonly pageSizeBytes: number;
  readonly pages: number;
  readonly pagesInUse: number;
  readonly pagesFree: number;
  readonly inUseBytes: number;
  readonly freeBytes: number;
  readonly keyCount?: number;
  /** All stored revisions of all keys, including tombstones. */
  readonly revisionCount?: number;
  readonly tombstoneCount?: number;
  readonly hashKv?: KeyspaceVerification['hashKv'];
  /** The hash that `etcdctl snapshot status` prints. */
  readonly statusHash?: number;
  /** `etcdctl` and `etcdutl` 3.4 and 3.5 count entries of every kind; 3.6 and later count live keys. */
  readonly statusTotalKeys?: { readonly etcd34: number; readonly etcd36: number };
  readonly top?: TopPrefixes;
  readonly findings: readonly SnapshotFinding[];
  /** The number of all findings. `findings` contains the first 1,000. */
  readonly findingCount: number;
}

const PAGE_DIVISOR = 512;

export function inspection(
  { name, path, manifest, manifestProblem }: FoundSnapshot,
  { bytes, keyspace }: { readonly bytes: TrailerCheck; readonly keyspace: KeyspaceVerification },
  membership: Membership | undefined,
): Inspection {
  const { pageSizeBytes, pages, pagesInUse, hashKv, status, keyCount, changeCount, tombstoneCount } =
    keyspace;
  const ofBytes = [...bytesFindings(bytes), ...manifestFindings(bytes, manifest)];
  return {
    name,
    path,
    ...(manifest === undefined ? {} : { manifest }),
    ...(manifestProblem === undefined ? {} : { manifestProblem }),
    sizeBytes: bytes.sizeBytes,
    sha256: bytes.sha256,
    trailer: trailerOf(bytes),
    pageSizeBytes,
    pages,
    pagesInUse,
    pagesFree: pages - pagesInUse,
    inUseBytes: pagesInUse * pageSizeBytes,
    freeBytes: (pages - pagesInUse) * pageSizeBytes,
    ...keyspace.facts,
    ...(keyCount === undefined ? {} : { keyCount }),
    ...(changeCount === undefined ? {} : { revisionCount: changeCount }),
    ...(tombstoneCount === undefined ? {} : { tombstoneCount }),
    ...membership,
    ...(hashKv === undefined ? {} : { hashKv }),
    ...statusFields(status, keyCount),
    findings: [...ofBytes, ...keyspace.findings],
    findingCount: ofBytes.length + keyspace.findingCount,
  };
}

function statusFields(
  status: KeyspaceVerification['status'],
  keyCount: number | undefined,
): Pick<Inspection, 'statusHash' | 'statusTotalKeys'> {
  if (status === undefined || keyCount === undefined) return {};
  return {
    statusHash: status.hash,
    statusTotalKeys: { etcd34: status.entryCount, etcd36: keyCount },
  };
}

function trailerOf({ hasTrailerSize, trailerFits }: TrailerCheck): Inspection['trailer'] {
  if (!hasTrailerSize) return 'absent';
  return trailerFits ? 'fits' : 'differs';
}

function bytesFindings(found: TrailerCheck): SnapshotFinding[] {
  const { sizeBytes, hasTrailerSize, trailerFits } = found;
  if (hasTrailerSize) {
    if (trailerFits) return [];
    return [
      {
        kind: 'trailer',
        message: trailerText('the file', found),
      },
    ];
  }
  if (sizeBytes % PAGE_DIVISOR === 0) return [];
  const message = `the size of ${sizeBytes} bytes is not a multiple of the page size, with or without a trailer of 32 bytes`;
  return [{ kind: 'size', message }];
}

function manifestFindings(
  { sha256 }: TrailerCheck,
  manifest: SnapshotManifest | undefined,
): SnapshotFinding[] {
  if (manifest === undefined) return [];
  const findings: SnapshotFinding[] = [];
  if (manifest.sha256 !== sha256) {
    const message = changedText('the file', sha256, manifest.sha256);
    findings.push({ kind: 'manifest', message });
  }
  if (manifest.grade === 'failed')
    findings.push({ kind: 'manifest', message: 'an earlier verification failed' });
  return findings;
}
