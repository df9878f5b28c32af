import { createCrc32c, type Crc32c } from '../../../base/encodings/crc32c.ts';
import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { checkDatabase } from '../../bbolt/check-database.ts';
import type { Finding, Findings } from '../../bbolt/finding.ts';
import { openPageFile, type KeptState, type PageFile } from '../../bbolt/page-file.ts';
import type { TreePage } from '../../bbolt/tree-page.ts';
import { readCompactionState, type CompactionState } from '../buckets/compaction-state.ts';
import { etcdBucket } from '../buckets/etcd-bucket.ts';
import { readKeyspaceFacts, type KeyspaceFacts } from '../buckets/keyspace-facts.ts';
import { KeyspaceDigest, type HashKv } from './keyspace-digest.ts';
import { findSuperseded, type Superseded } from './superseded.ts';

/**
 * The result of reading a database once. Contains only plain values, because threads exchange it.
 */
export interface KeyspaceVerification {
  /** The first thousand findings. Empty for an undamaged file. */
  readonly findings: readonly Finding[];
  readonly findingCount: number;
  readonly sizeBytes: number;
  readonly pageSizeBytes: number;
  readonly pages: number;
  readonly pagesInUse: number;
  /** `undefined` when damage prevents reading it. The same applies to the following fields. */
  readonly facts?: KeyspaceFacts;
  /** The number of live keys at the revision. */
  readonly keyCount?: number;
  /** The number of changes in the file, including tombstones. */
  readonly changeCount?: number;
  readonly tombstoneCount?: number;
  readonly hashKv?: HashKv;
  readonly status?: StatusHash;
}

interface VerifyOptions {
  /**
   * The revision for HashKV and the key count. Not older than the compacted one. Default: the
   * revision of the file.
   */
  readonly revision?: number;
  /** Also computes the values of `snapshot status`. */
  readonly withStatus?: boolean;
  /** Verify this state of the file. Default: the newest one. */
  readonly state?: KeptState | undefined;
  readonly onBytes?: OnBytes;
}

/**
 * Reads every page of a database once. Checks its structure, counts its keys and computes HashKV.
 * Memory use does not depend on the size of the database. Blocks the event loop, so run it in a
 * thread or in a command.
 *
 * @throws {AgentError} `FILE_UNREADABLE`; `SNAPSHOT_NOT_A_DATABASE`; `SNAPSHOT_DAMAGED` without a
 *   valid meta page, and for a file that is too short. Any other damage is a finding.
 */
export async function verifyKeyspace(
  path: string,
  options: VerifyOptions = {},
): Promise<KeyspaceVerification> {
  using file = openPageFile(path, options.state);
  const preparation = prepare(file, options);
  const verification = await walk(file, preparation, { ...options, excludeSuperseded: true });
  if (verification.keyCount !== 0 || verification.excluded === 0) return withoutCounter(verification);
  return withoutCounter(await walk(file, preparation, { ...options, excludeSuperseded: false }));
}

/** The data that must be known before the pages are read. */
interface Preparation {
  readonly facts: KeyspaceFacts;
  readonly compaction: CompactionState;
  readonly superseded: Superseded;
}

type Counted = KeyspaceVerification & { readonly excluded: number };

function withoutCounter({ excluded: _, ...verification }: Counted): KeyspaceVerification {
  return verification;
}

async function walk(
  file: PageFile,
  preparation: Preparation | AgentError,
  options: VerifyOptions & { readonly excludeSuperseded: boolean },
): Promise<Counted> {
  const status = options.withStatus === true ? hashEverything(await createCrc32c()) : undefined;
  const crc = await createCrc32c();
  const progress = { bytes: 0 };
  let digest: KeyspaceDigest | undefined;
  const check = checkDatabase(file, (findings) => {
    if (!(preparation instanceof AgentError)) digest = digestOf(preparation, options, findings, crc);
    return {
      onBucket: (bucket) => status?.addBucket(bucket),
      onLeaf: (bucket, leaf) => {
        reportForeignEntries(bucket, leaf, findings);
        status?.addLeaf(bucket, leaf);
        if (bucket.length === 1 && bucket[0] === 'key') digest?.addLeaf(leaf);
        report(progress, leaf, options.onBytes);
      },
    };
  });
  const { findings, pages, pagesInUse } = check;
  // Without other findings, the pages are valid, but the data of etcd in them is damaged.
  if (preparation instanceof AgentError && findings.count === 0)
    findings.add('entry', file.meta.rootPage, preparation.message);
  const seen = {
    findings: findings.first,
    findingCount: findings.count,
    sizeBytes: file.sizeBytes,
    pageSizeBytes: file.meta.pageSizeBytes,
    pages,
    pagesInUse,
    excluded: digest?.excluded ?? 0,
    ...(preparation instanceof AgentError ? {} : { facts: preparation.facts }),
  };
  if (findings.count > 0 || digest === undefined) return seen;
  return {
    ...seen,
    keyCount: digest.liveKeys,
    changeCount: digest.changes,
    tombstoneCount: digest.tombstones,
    hashKv: digest.finish(),
    ...(status === undefined ? {} : { status: status.finish() }),
  };
}

function digestOf(
  { facts, compaction, superseded }: Preparation,
  options: VerifyOptions & { readonly excludeSuperseded: boolean },
  findings: Findings,
  crc: Awaited<ReturnType<typeof createCrc32c>>,
): KeyspaceDigest {
  return new KeyspaceDigest({
    crc,
    findings,
    superseded,
    compaction,
    revision: options.revision ?? facts.revision,
    excludeSuperseded: options.excludeSuperseded,
  });
}

/** Reports entries that etcd never writes: values in the root bucket, and nested buckets. */
function reportForeignEntries(bucket: readonly string[], leaf: TreePage, findings: Findings): void {
  const shouldBeBucket = bucket.length === 0;
  for (let index = 0; index < leaf.count; index += 1) {
    if (leaf.isBucket(index) === shouldBeBucket) continue;
    const found = shouldBeBucket
      ? 'of the root bucket is not a bucket'
      : `is a bucket inside the bucket ${JSON.stringify(bucket.join('/'))}`;
    findings.add('entry', leaf.id, `element ${index} ${found}`);
  }
}

function report(progress: { bytes: number }, leaf: TreePage, onBytes: OnBytes | undefined): void {
  progress.bytes += leaf.sizeBytes;
  onBytes?.(progress.bytes);
}

/** Returns the error when damage prevents reading it. */
function prepare(file: PageFile, { revision }: VerifyOptions): Preparation | AgentError {
  try {
    const facts = readKeyspaceFacts(file);
    const compaction = readCompactionState(etcdBucket(file, 'meta'));
    const keys = etcdBucket(file, 'key');
    return { facts, compaction, superseded: findSuperseded(keys, compaction, revision ?? facts.revision) };
  } catch (error) {
    if (error instanceof AgentError && error.code === 'SNAPSHOT_DAMAGED') return error;
    throw error;
  }
}

/**
 * The values that `snapshot status` of the etcd tools prints (etcdutl/snapshot/v3_snapshot.go,
 * Status).
 */
interface StatusHash {
  readonly hash: number;
  /**
   * The number of entries in all buckets, which 3.4 and 3.5 print as the key count. 3.6 and later
   * count live keys.
   */
  readonly entryCount: number;
}

/** Computes the hash over all bucket names, keys and values. */
function hashEverything(crc: Crc32c): {
  addBucket(bucket: readonly string[]): void;
  addLeaf(bucket: readonly string[], leaf: TreePage): void;
  finish(): StatusHash;
} {
  let entryCount = 0;
  return {
    addBucket: (bucket) => {
      if (bucket.length === 1) crc.update(Buffer.from(bucket[0] ?? ''));
    },
    addLeaf: (bucket, leaf) => {
      if (bucket.length !== 1 || leaf.count === 0) return;
      entryCount += leaf.count;
      const last = leaf.count - 1;
      // Keys and values are contiguous in a page.
      crc.update(leaf.bytes.subarray(leaf.keyStart(0), leaf.valueStart(last) + leaf.valueBytes(last)));
    },
    finish: () => ({ hash: crc.finish(), entryCount }),
  };
}
