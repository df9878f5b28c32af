import { AgentError } from '../../base/errors/agent-error.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import { databaseOf } from '../../etcd/data-directory/paths.ts';
import type { HashAnswer, HashScope } from '../../formats/cluster/member-agreement.ts';
import type { BackupContext } from './backup-context.ts';
import { comparableHash, hasScope, type ScopedHash } from './compare-hashes.ts';
import { whilePinned } from './pinned-copy.ts';
import { chooseSaveMethod } from './save-method.ts';
import { yieldToDefragmentation, type DefragmentationContext } from './yield-to-defragmentation.ts';

export type HashContext = DefragmentationContext & Pick<BackupContext, 'etcd' | 'verifier'>;

type Hashed = Pick<ScopedHash, 'revision' | 'compactRevision' | 'hash'>;

/** A healthy follower is a few milliseconds behind. */
const CATCH_UP_PAUSES_MS = [50, 200, 500];
const ALL_KEYS = { key: '\0', rangeEnd: '\0' } as const;

/**
 * Answers `member.hash`.
 *
 * @throws {AgentError} The errors of `hashMember`.
 */
export async function answerHash(
  context: HashContext,
  scope: HashScope,
  signal: AbortSignal,
): Promise<HashAnswer> {
  let status = await context.etcd.status(signal);
  // A learner has a copy of the leader's data, so its hash would count that one twice.
  if (status.clusterId !== scope.clusterId || status.isLearner) return {};
  for (const pauseMs of CATCH_UP_PAUSES_MS) {
    if (status.revision >= scope.revision) break;
    await context.clock.sleep(pauseMs, signal);
    status = await context.etcd.status(signal);
  }
  if (status.revision < scope.revision) return { behindAt: status.revision };
  const own = await hashMember(context, status, scope, signal);
  return own !== undefined && hasScope(own, scope)
    ? { hashed: { memberId: own.memberId, hash: own.hash } }
    : {};
}

/**
 * Computes the hash of the local member at a revision. etcd computes it only for a small database,
 * because it blocks writes meanwhile. For a larger one and for a learner, the agent reads etcd's file.
 *
 * @param wanted - With `compactRevision`, does not read a file that has another one.
 * @returns `undefined` if neither is possible.
 * @throws {AgentError} `ETCD_…`, and the errors of `whilePinned` and of the verifier.
 */
export async function hashMember(
  context: HashContext,
  status: MemberStatus,
  wanted: Pick<HashScope, 'revision'> & Partial<HashScope>,
  signal: AbortSignal,
): Promise<ScopedHash | undefined> {
  const hashed =
    !status.isLearner && status.dbSizeInUseBytes <= context.settings.compareHashUpToBytes
      ? await askEtcd(context, status, wanted.revision, signal)
      : await readFile(context, status, wanted, signal);
  return hashed && { ...hashed, clusterId: status.clusterId, memberId: status.memberId };
}

async function askEtcd(
  { etcd }: HashContext,
  status: MemberStatus,
  revision: number,
  signal: AbortSignal,
): Promise<Hashed> {
  // For the number of a compacted revision, 3.4 refuses, and later releases return the hash from before
  // the compaction. So an idle member gets 0, which means its present revision.
  const present = status.revision === revision ? await etcd.hashKv(0, signal) : undefined;
  const isIdle = present !== undefined && (await etcd.status(signal)).revision === revision;
  const hashed = isIdle ? present : await etcd.hashKv(revision, signal);
  const { compactRevision } = hashed;
  const keyCount = compactRevision < 0 ? undefined : await countKeys(etcd, revision, signal);
  return { revision, compactRevision, hash: comparableHash(hashed, keyCount) };
}

/** Returns `undefined` under the alarm CORRUPT, where etcd refuses all reads. */
async function countKeys(
  etcd: HashContext['etcd'],
  revision: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  try {
    return (await etcd.range({ ...ALL_KEYS, revision, countOnly: true, serializable: true }, signal)).count;
  } catch (error) {
    if (error instanceof AgentError && error.code === 'ETCD_REFUSED') return undefined;
    throw error;
  }
}

async function readFile(
  context: HashContext,
  status: MemberStatus,
  { revision, compactRevision }: Pick<HashScope, 'revision'> & Partial<HashScope>,
  signal: AbortSignal,
): Promise<Hashed | undefined> {
  const { etcd, settings, verifier, clock } = context;
  const { dataDir, stallMs } = settings;
  if ((await chooseSaveMethod({ ...context, ...status, dataDir })).method === 'stream') return undefined;
  const path = databaseOf(dataDir);
  const compacted = (await verifier.readFacts(path, signal)).compactRevision;
  if (compacted > (compactRevision ?? revision)) return undefined;
  const { facts, hashKv, keyCount } = await yieldToDefragmentation(context, { signal }, (yielding) =>
    whilePinned(etcd.snapshot(yielding), { stallMs, clock, signal: yielding }, (state) =>
      verifier.verifyKeyspace(path, { signal: yielding, state, revision }),
    ),
  );
  if (facts === undefined || hashKv === undefined) return undefined;
  if (facts.revision < revision || facts.compactRevision > revision) return undefined;
  return { ...hashKv, hash: comparableHash(hashKv, keyCount) };
}
