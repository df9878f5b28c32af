import { isVerified } from '../../backup/catalog/grade.ts';
import { findNewestOfAll } from '../../backup/offsite/choose-copy.ts';
import { isTrusted, listLiveCopies } from '../../backup/offsite/list-copies.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import { openStoredLog } from '../../backup/offsite/stored-log.ts';
import { chooseNewest } from '../../backup/points/choose-point.ts';
import { chainsOf } from '../../backup/points/log-chains.ts';
import { lastTimeOf, type Route } from '../../backup/points/point-bases.ts';
import { MAX_CLOCK_DIFFERENCE_MS } from '../../base/age.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { orTimeout } from '../../base/time-limit.ts';
import { noAnswerText } from '../../base/within-time.ts';
import type { PieceSummary } from '../../formats/log-piece.ts';
import { isPointSnapshot } from '../../formats/point-snapshot.ts';
import type { Proposal, RestorePlan } from '../../formats/restore-plan.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import {
  fetchProposal,
  needsOffsiteCopy,
  planCommandForCopy,
  recommendCopy,
  type LogAfterCopy,
  type NewestCopy,
} from '../../health/advice/recommend-copy.ts';
import type { ClusterEvidence } from '../../health/assessment/evidence.ts';
import { proposalText } from '../restore/plan-operation.ts';
import type { Sources } from './source-task.ts';

/** A store that does not respond must not hold up a restore. */
const LOOK_TIMEOUT_MS = 10_000;

interface Planning {
  readonly makePlan: (offsiteRevision?: number) => Promise<RestorePlan>;
  /** Returns the command for the same plan with this snapshot. */
  readonly planCommand: (id: string, isForeign: boolean) => string;
  /** Whether the operator named an earlier point. Newer data is then no advice. */
  readonly goesBack?: boolean;
}

/**
 * Makes a restore plan, and looks for newer off-site data meanwhile. Adds the command that fetches it to
 * the plan, or to the error if no host has a snapshot.
 *
 * @throws {AgentError} The error of `makePlan`.
 */
export async function withNewerCopy(
  { store, history }: Pick<Sources, 'store' | 'history'>,
  { makePlan, planCommand, goesBack = false }: Planning,
  signal: AbortSignal,
): Promise<RestorePlan> {
  if (store === undefined) return await makePlan();
  const looking = findNewest(store, planCommand, signal);
  try {
    const first = await makePlan();
    const found = await looking;
    const { revisions } = first.decided;
    // Only the store knows of a restore whose hosts are all gone.
    const isPassed = revisions?.action !== 'bump' || revisions.to > found.highestRevision;
    const plan = isPassed ? first : await makePlan(found.highestRevision);
    return goesBack ? plan : recommendCopy(plan, found, history.record.generations);
  } catch (cause) {
    const error = asAgentError(cause);
    if (error.code !== 'NO_SNAPSHOT' && !isAboutEmptyCluster(error)) throw cause;
    throw withFetchAdvice(error, await looking);
  }
}

/** New hosts found an empty cluster by themselves. */
function isAboutEmptyCluster({ code, details }: AgentError): boolean {
  return code === 'GUARD_QUORUM_ALIVE' && details['isEmpty'] === true;
}

function withFetchAdvice(cause: AgentError, found: NewestCopy): AgentError {
  const { code, message, details } = cause;
  const isEmpty = isAboutEmptyCluster(cause);
  if ('problem' in found)
    return new AgentError(code, `${message}\n${unlistedText(found.problem)}`, { cause, details });
  if (found.newest === undefined) return cause;
  if (isEmpty && revisionOf(found.newest, found.log) <= 1) return cause;
  const others = Array.isArray(details['proposals']) ? (details['proposals'] as readonly string[]) : [];
  const planAgain = found.planCommand && `${found.planCommand}${isEmpty ? ' --discard-current' : ''}`;
  const proposals = [
    ...others,
    proposalText(fetchProposal({ newest: found.newest, planCommand: planAgain, log: found.log })),
  ];
  return new AgentError(code, message, { cause, details: { ...details, proposals } });
}

/**
 * Returns the way to an off-site copy if no host has data: all are new, and at most serve an empty cluster. Returns
 * nothing if the store has no data either, and a doubt if it cannot be read.
 */
export async function proposeCopyForEmptyHosts(
  store: OffsiteContext | undefined,
  evidence: ClusterEvidence,
  signal: AbortSignal,
): Promise<Proposal | { readonly doubt: string } | undefined> {
  if (store === undefined || !needsOffsiteCopy(evidence)) return undefined;
  const commandFor = (id: string, isForeign: boolean): string => planCommandForCopy(evidence, id, isForeign);
  const found = await findNewest(store, commandFor, signal);
  if ('problem' in found) return { doubt: unlistedText(found.problem) };
  if (found.newest === undefined) return undefined;
  const { id } = found.newest;
  const revision = revisionOf(found.newest, found.log);
  if (revision <= 1) return undefined;
  const stored = evidence.hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter((one) => one.id !== id && isVerified(one));
  // The usual advice covers the snapshots on the hosts.
  if (stored.some((one) => one.revision >= revision)) return undefined;
  const { what, ...proposal } = fetchProposal({ ...found, newest: found.newest });
  return { ...proposal, what: `no member has data: ${what}` };
}

function unlistedText(problem: string): string {
  return `It is unknown whether an off-site copy has data (${problem}). Run \`lifeboat snapshot list --offsite\`.`;
}

function revisionOf({ revision }: SnapshotManifest, log: LogAfterCopy | undefined): number {
  return log?.revisionAtMost ?? revision;
}

/** Returns the log after a copy. If this host has already fetched its end, returns that snapshot in the place of both. */
async function withStoredLog(
  context: OffsiteContext,
  copy: SnapshotManifest | undefined,
  signal: AbortSignal,
): Promise<{ readonly newest: SnapshotManifest | undefined; readonly log?: LogAfterCopy }> {
  // A restore discarded what such a cluster wrote later.
  if (copy === undefined || context.lineage({ ...copy, revision: Infinity }) === 'discarded')
    return { newest: copy };
  // `--at now` never gives less than the copy, so it is also right if the log is unknown.
  const unknown = { revisionAtMost: copy.revision, untilMs: Date.parse(copy.takenAt) };
  const log = await findLogAfter(context, copy, signal).catch(() => unknown);
  if (log === undefined) return { newest: copy };
  const { revisionAtMost, untilMs } = log;
  const fetched = (await context.catalog.list()).find(
    (one) =>
      isPointSnapshot(one) &&
      isVerified(one) &&
      one.clusterId === copy.clusterId &&
      (one.revision >= revisionAtMost ||
        (one.revision >= copy.revision && Date.parse(one.takenAt) === untilMs)),
  );
  return fetched ? { newest: fetched } : { newest: copy, log };
}

async function findLogAfter(
  context: OffsiteContext,
  copy: SnapshotManifest,
  signal: AbortSignal,
): Promise<LogAfterCopy | undefined> {
  const store = openStoredLog({ context, identities: [] });
  const routeIn = (pieces: readonly PieceSummary[]): Route | undefined =>
    chooseNewest({ chains: chainsOf(pieces), snapshots: [copy] }, copy.clusterId)?.route;
  try {
    const recent = await store.list({ sinceMs: Date.parse(copy.takenAt) - MAX_CLOCK_DIFFERENCE_MS }, signal);
    if (recent.length === 0) return undefined;
    // The index in a snapshot of etcd 3.4 can be that of a much earlier write.
    const route = routeIn(recent) ?? routeIn(await store.list({}, signal));
    const untilMs = route && lastTimeOf(route);
    if (route === undefined || untilMs === undefined || route.revisionAtMost <= copy.revision)
      return undefined;
    return { revisionAtMost: route.revisionAtMost, untilMs };
  } finally {
    await store.close();
  }
}

/** Returns the copy with the newest data. After the loss of all hosts, its cluster is not the present one. */
async function findNewest(
  context: OffsiteContext,
  commandFor: Planning['planCommand'],
  signal: AbortSignal,
): Promise<NewestCopy & { readonly highestRevision: number }> {
  const limited = orTimeout(signal, LOOK_TIMEOUT_MS);
  try {
    const listed = await listLiveCopies(context, limited);
    const highestRevision = listed.copies
      .filter((copy) => isTrusted(copy) && copy.isFutureDated !== true)
      .reduce((highest, { manifest }) => Math.max(highest, manifest.revision), 0);
    const { copy, rival } = findNewestOfAll(listed, context);
    const { newest, log } = await withStoredLog(context, copy?.manifest, limited);
    const here = (await context.catalog.list()).find(
      ({ id, grade }) => id === newest?.id && grade !== 'failed',
    );
    const planCommand = here && commandFor(here.id, context.lineage(here) === 'foreign');
    return {
      ...{ newest, log, planCommand },
      otherClusterId: rival?.manifest.clusterId,
      highestRevision: Math.max(highestRevision, log?.revisionAtMost ?? 0),
    };
  } catch (error) {
    const { code, message } = asAgentError(error);
    const isLate = limited.aborted && !signal.aborted;
    const problem = isLate ? `TIMED_OUT: ${noAnswerText(LOOK_TIMEOUT_MS)}` : `${code}: ${message}`;
    return { problem, highestRevision: 0 };
  }
}
