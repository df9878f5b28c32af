import { isVerified } from '../../backup/catalog/verify/grade.ts';
import { chainsOf } from '../../backup/histories/group-files.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import { chooseNewest } from '../../backup/points/choose-point.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { compareHistories } from '../../formats/cluster/history.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { NextCommand } from '../../formats/status/next-command.ts';
import {
  fetchProposal,
  needsOffsiteCopy,
  planCommandForCopy,
  type LogAfterCopy,
  type NewestCopy,
} from '../../health/advice/actions/recommend-copy.ts';
import { adviceSentence, type Advice } from '../../health/advice/commands/advice.ts';
import { planWith } from '../../health/advice/commands/commands.ts';
import type { ClusterEvidence } from '../../health/assessment/members/evidence.ts';
import type { Sources } from './source-task.ts';
import { viewStore, type StoreView } from './view-store.ts';

/**
 * Returns the newest data in the store, for advice. If this host has fetched the end of the log,
 * that snapshot takes the place of the copy and its log.
 *
 * @param planCommandFor - Returns the command that plans a restore from a snapshot of this host.
 */
export async function newestCopyIn(
  { problem, newest: copy, logAfterNewest: log, otherClusterId }: StoreView,
  store: OffsiteContext | undefined,
  planCommandFor: (id: string, isForeign: boolean) => NextCommand,
): Promise<NewestCopy> {
  if (problem !== undefined) return { problem: `${problem.code}: ${problem.message}` };
  if (store === undefined || copy === undefined) return { newest: undefined, otherClusterId };
  // A snapshot directory that hangs must not prevent a plan.
  const stored = await store.catalog.list().catch(() => []);
  const fetched = log && stored.find((one) => isEndOfLog(one, copy, log));
  const newest = fetched ?? copy;
  const here = stored.find(({ id, grade }) => id === newest.id && grade !== 'failed');
  const planCommand = here && planCommandFor(here.id, store.lineage(here) === 'foreign');
  return { newest, log: fetched ? undefined : log, planCommand, otherClusterId };
}

function isEndOfLog(one: SnapshotManifest, copy: SnapshotManifest, log: LogAfterCopy): boolean {
  if (!isPointSnapshot(one) || !isVerified(one) || one.clusterId !== copy.clusterId) return false;
  const isAtEnd = one.revision >= copy.revision && Date.parse(one.takenAt) === log.untilMs;
  return isAtEnd || one.revision >= log.revisionAtMost;
}

/** Adds the command that fetches off-site data, if a plan was refused because no host has data. */
export async function withFetchAdvice(thrown: unknown, find: () => Promise<NewestCopy>): Promise<unknown> {
  const cause = asAgentError(thrown);
  const { code, message, details } = cause;
  // A live cluster counts as no data if it is empty, because new hosts start one by themselves.
  const isEmpty = code === 'GUARD_QUORUM_ALIVE' && details['isEmpty'] === true;
  if (code !== 'NO_SNAPSHOT' && !isEmpty) return thrown;
  const found = await find();
  if (!('problem' in found)) return withFetchProposal(cause, found, isEmpty);
  return new AgentError(code, `${message}\n${unlistedText(found.problem)}`, { cause, details });
}

function withFetchProposal(
  cause: AgentError,
  found: Exclude<NewestCopy, { problem: string }>,
  isEmpty: boolean,
): AgentError {
  const { code, message, details } = cause;
  if (found.newest === undefined) return cause;
  if (isEmpty && revisionOf(found.newest, found.log) <= 1) return cause;
  const others = Array.isArray(details['proposals']) ? (details['proposals'] as readonly string[]) : [];
  const discard = isEmpty && { '--discard-current': true };
  const planCommand = found.planCommand && planWith({ ...found.planCommand.options, ...discard });
  const proposals = [
    ...others,
    adviceSentence(fetchProposal({ ...found, newest: found.newest, planCommand })),
  ];
  return new AgentError(code, message, { cause, details: { ...details, proposals } });
}

/** What the store has for hosts without data. */
export interface CopyForEmptyHosts {
  /** The time of its newest copy. New hosts have no record of it. */
  readonly dataAt?: string;
  readonly advice?: Advice;
  readonly doubt?: string;
}

/**
 * Returns the way to an off-site copy if no host has data: all are new, and at most serve an empty cluster. Returns
 * nothing if the store has no data either, and a doubt if it cannot be read.
 */
export async function proposeCopyForEmptyHosts(
  { store, archive }: Pick<Sources, 'store' | 'archive'>,
  evidence: ClusterEvidence,
  signal: AbortSignal,
): Promise<CopyForEmptyHosts> {
  if (store === undefined || !needsOffsiteCopy(evidence)) return {};
  const view = await viewStore({ store, identities: [], signal }, { by: 'now' });
  const found = await newestCopyIn(view, store, planCommandForCopy.bind(undefined, evidence));
  if ('problem' in found) return { doubt: unlistedText(found.problem) };
  if (found.newest === undefined) return {};
  const { id, takenAt: dataAt } = found.newest;
  const revision = revisionOf(found.newest, found.log);
  if (revision <= 1) return {};
  const stored = evidence.hosts
    .flatMap(({ snapshots }) => snapshots)
    .filter((one) => one.id !== id && isVerified(one));
  // No copy is proposed if a host has a snapshot that is as new: the usual advice covers that.
  if (stored.some((one) => one.revision >= revision)) return { dataAt };
  if ((await revisionOfOwnLog(archive, evidence, found.newest, signal)) >= revision) return { dataAt };
  const fetch = fetchProposal({ ...found, newest: found.newest });
  return { dataAt, advice: { ...fetch, condition: 'no member has data' } };
}

/** Returns how far this host's pieces lead in the history of a copy. They need no secret key. */
async function revisionOfOwnLog(
  archive: Sources['archive'],
  { hosts }: ClusterEvidence,
  copy: SnapshotManifest,
  signal: AbortSignal,
): Promise<number> {
  const pieces = (await archive?.source.list({}, signal).catch(() => [])) ?? [];
  const snapshots = hosts
    .flatMap((host) => host.snapshots)
    .filter((one) => compareHistories(one, copy) !== 'other');
  const chains = chainsOf({ snapshots, pieces });
  return chooseNewest({ chains, snapshots }, copy.clusterId)?.route?.revisionAtMost ?? 0;
}

function unlistedText(problem: string): string {
  return `It is unknown whether an off-site copy has data (${problem}). Run \`lifeboat snapshot list --offsite\`.`;
}

function revisionOf({ revision }: SnapshotManifest, log: LogAfterCopy | undefined): number {
  return log?.revisionAtMost ?? revision;
}
