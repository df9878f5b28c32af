import type { LogSource } from '../../../backup/pieces/log-source.ts';
import { readLoggedRevision } from '../../../backup/points/logged-revision.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { withTimeLimit } from '../../../base/time/time-limit.ts';
import { noAnswerText } from '../../../base/time/within-time.ts';
import type { PieceSummary } from '../../../formats/log/log-piece.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import type { Planner } from '../../../health/survey/collect-facts.ts';

/** The plan does not wait longer for a number. */
const TIMEOUT_MS = 5000;

/** What a plan needs of `StoreView`. */
export interface StoreForPlan {
  readonly highestRevision: number;
  readonly newest?: { readonly clusterId?: string } | undefined;
  readonly log?: {
    readonly reader: Pick<LogSource, 'name' | 'read'>;
    readonly list: (part: 'all') => Promise<PieceSummary[]>;
  };
}

/** Counts the lost revisions that only the log of this host or of the store still has. */
export async function addLossFromLog(
  { clock, localLog }: Planner,
  plan: RestorePlan,
  { facts, store }: { readonly facts: readonly HostFacts[]; readonly store: StoreForPlan },
  signal: AbortSignal,
): Promise<RestorePlan> {
  const { decided, measured } = plan;
  const { id, revision, clusterId } = decided.snapshot;
  const manifest = facts.flatMap(({ snapshots }) => snapshots).find((one) => one.id === id);
  if (manifest === undefined || isKnownToMembers(plan) || wasReplaced(clusterId, facts, store)) return plan;
  const late = (): AgentError => new AgentError('TIMED_OUT', noAnswerText(TIMEOUT_MS));
  const limit = { clock, timeoutMs: TIMEOUT_MS, signal, late };
  const sources = [localLog, sourceAfter(revision, store)].filter((one) => one !== undefined);
  const ends = await Promise.all(
    sources.map((source) =>
      withTimeLimit(limit, (each) => readLoggedRevision(source, manifest, each)).catch(() => revision),
    ),
  );
  signal.throwIfAborted();
  const lostRevisions = Math.max(revision, ...ends) - revision;
  return lostRevisions > (measured.lostRevisions ?? 0)
    ? { ...plan, measured: { ...measured, lostRevisions } }
    : plan;
}

function isKnownToMembers({ decided, measured }: RestorePlan): boolean {
  return measured.lossUnknown === undefined || (measured.newest?.revision ?? 0) >= decided.snapshot.revision;
}

/** Then an earlier restore can already have discarded the end of this log. */
function wasReplaced(
  clusterId: string | undefined,
  facts: readonly HostFacts[],
  { newest }: StoreForPlan,
): boolean {
  if (newest !== undefined && newest.clusterId !== clusterId) return true;
  return facts.some(({ generations }) => generations.some((one) => one.parentClusterId === clusterId));
}

function sourceAfter(revision: number, { log, highestRevision }: StoreForPlan): LogSource | undefined {
  if (log === undefined || highestRevision <= revision) return undefined;
  const { reader, list } = log;
  return { name: reader.name, list: () => list('all'), read: (piece, signal) => reader.read(piece, signal) };
}
