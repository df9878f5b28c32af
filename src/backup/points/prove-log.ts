import { asAgentError } from '../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { runInThread } from '../../base/threads/run-in-thread.ts';
import { compactionRequest } from '../../etcd/wal/requests/encode-request.ts';
import { proofRecord, type LogProof } from '../../formats/snapshot/log-proof.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { ReplayRun } from '../../host/temporary-etcd/replay-types.ts';
import { hasExactIndex, isEtcd34, logStartOf } from '../catalog/ranking/base-index.ts';
import { requireSound } from '../catalog/verify/check-structure.ts';
import { MAX_LOOK_DISTANCE_MS } from '../pieces/coverage.ts';
import type { LogSource, Piece } from '../pieces/log-source.ts';
import { readChain } from '../pieces/read-chain.ts';
import { compareReplayed, Uncertain, type ComparedState } from './compare-replayed.ts';
import { indexOf, planProof, timeOf, type ProofPlan } from './plan-proof.ts';
import type { OnPointProgress, PointContext } from './point-context.ts';
import { replayLog } from './replay-log.ts';

interface LogToProve {
  /** The snapshot to which the log must lead. The caller keeps retention from removing it. */
  readonly tested: SnapshotManifest;
  readonly source: LogSource;
  readonly onProgress: OnPointProgress;
}

type Verdict = Omit<LogProof, 'at'>;

/** These errors show a fault of the log. Any other one only prevents the proof. */
const FAULTS: readonly ErrorCode[] = ['LOG_GAP', 'LOG_DAMAGED', 'REPLAY_MISMATCH'];

/**
 * Replays the log from the previous snapshot to a tested one, and compares HashKV, leases and users.
 * Records a proof that passed or failed in the manifest: see `lastLogProof`. Throws only after an abort.
 */
export async function proveLog(
  context: PointContext,
  toProve: LogToProve,
  signal: AbortSignal,
): Promise<LogProof> {
  const { catalog, clock, log } = context;
  const { id } = toProve.tested;
  const { outcome, message } = await judge(context, toProve, signal).catch((error: unknown): Verdict => {
    signal.throwIfAborted();
    return { outcome: 'skipped', message: asAgentError(error).message };
  });
  const proof = { outcome, message: message.slice(0, 2048), at: new Date(clock.now()).toISOString() };
  log[outcome === 'failed' ? 'error' : 'info']({ id, found: proof.message }, `proof of the log ${outcome}`);
  if (outcome === 'skipped') return proof;
  await catalog.recordVerification(id, proofRecord(proof)).catch((error: unknown) => {
    log.warn({ id, err: error }, 'cannot record the proof of the log');
  });
  return proof;
}

async function judge(context: PointContext, toProve: LogToProve, signal: AbortSignal): Promise<Verdict> {
  const { tested, source } = toProve;
  const planNow = async (): Promise<ProofPlan<Piece> | string> => {
    const pieces = (await source.list({}, signal)).map((piece) => ({ ...piece, source }));
    return planProof(tested, await context.catalog.list(), pieces);
  };
  const plan = await planNow();
  if (typeof plan === 'string') return { outcome: 'skipped', message: plan };
  const what = `${indexOf(tested) - indexOf(plan.base)} entries after snapshot ${plan.base.id}`;
  try {
    const differences = await findDifferences(context, toProve, plan, signal);
    if (differences.length === 0)
      return { outcome: 'passed', message: `${what} give the same HashKV, leases and users` };
    const limit = isEtcd34(plan.base) && !hasExactIndex(plan.base) ? LIMIT_OF_34 : '';
    return { outcome: 'failed', message: `${what} give other data: ${differences.join('; ')}${limit}` };
  } catch (thrown) {
    const { code, message } = asAgentError(thrown);
    // The proof is skipped, not failed, if retention has removed its pieces or its base meanwhile.
    if (!FAULTS.includes(code) || typeof (await planNow()) === 'string') throw thrown;
    return { outcome: 'failed', message: `${what} cannot be replayed: ${message}` };
  }
}

const LIMIT_OF_34 =
  '. With etcd 3.4, a write that was refused just before a snapshot can succeed in a replay';

async function findDifferences(
  context: PointContext,
  { tested, onProgress }: LogToProve,
  plan: ProofPlan<Piece>,
  signal: AbortSignal,
): Promise<string[]> {
  const uncertain = isEtcd34(tested) ? await findUncertain(tested, plan, signal) : new Uncertain();
  const replay = {
    base: plan.base,
    runs: runsUpTo(tested, plan, signal),
    target: 'end',
    onProgress,
  } as const;
  await using replayed = await replayLog(context, replay, signal);
  onProgress({ phase: 'comparing the replay with the snapshot' });
  return compareReplayed(
    await readComparedState(context, replayed.database, signal),
    await readComparedState(context, context.catalog.pathOf(tested.id), signal),
    uncertain,
  );
}

async function* runsUpTo(
  tested: SnapshotManifest,
  { base, stretch }: ProofPlan<Piece>,
  signal: AbortSignal,
): AsyncGenerator<ReplayRun> {
  const lastIndex = indexOf(tested);
  yield* readChain(stretch.pieces, { ...logStartOf(base), lastIndex }, signal);
  const { compactRevision = -1 } = tested;
  // The replay repeats the compaction of a 3.4 snapshot, because HashKV depends on it, and it can
  // come after the index of the snapshot: see `Uncertain`.
  if (isEtcd34(tested) && compactRevision > 0)
    yield { entries: [{ index: lastIndex + 1, term: 0, request: compactionRequest(compactRevision) }] };
}

/** Reads the entries that were committed while a snapshot was taken, which it may have or lack. */
async function findUncertain(
  tested: SnapshotManifest,
  { stretch: { pieces, lastIndex } }: ProofPlan<Piece>,
  signal: AbortSignal,
): Promise<Uncertain> {
  const uncertain = new Uncertain();
  const endMs = timeOf(tested) + (tested.durationMs ?? 0) + MAX_LOOK_DISTANCE_MS;
  for await (const { entries, afterMs = 0 } of readChain(
    pieces,
    { afterIndex: indexOf(tested), lastIndex },
    signal,
  )) {
    if (afterMs > endMs) break;
    for (const { request } of entries) if (request !== undefined) uncertain.add(request);
  }
  return uncertain;
}

export async function readComparedState(
  { verifier, threadProgram }: PointContext,
  path: string,
  signal: AbortSignal,
): Promise<ComparedState> {
  const keyspace = requireSound(path, await verifier.verifyKeyspace(path, { signal }));
  const job = { job: 'read-lease-ids', params: { path } };
  return { ...keyspace, leaseIds: (await runInThread(threadProgram, job, { signal })) as string[] };
}
