import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { databaseIn, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { canonicalSha256 } from '../../formats/fields/canonical-json.ts';
import type { HostRelease, ReleaseRecord } from '../../formats/recovery/host-release.ts';
import type { KnownOutcome } from '../../formats/recovery/messages.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { isUndo, type OperationPlan } from '../../formats/recovery/plan.ts';
import type { LineageStore } from '../../health/history/lineage-store.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import { hasProcess, type Supervisor } from '../../host/supervisor/supervisor.ts';
import type { JoinRunner } from '../rejoin/join-runner.ts';
import { layoutOf } from '../restore/operation/layout.ts';
import type { Operations } from '../restore/runner/operations.ts';
import type { StartMarks } from '../start-guard/start-marks.ts';
import { decideRelease, type FoundData, type ReleaseSubject } from './decide-release.ts';

interface ReleaseOptions extends Searched {
  readonly startMarks: Pick<StartMarks, 'guardStart'>;
  readonly directories: DataDirectories;
  readonly operations: Pick<Operations, 'known' | 'views' | 'outcomeOf' | 'release'>;
  readonly joins: Pick<JoinRunner, 'unfinished' | 'giveUp'>;
  readonly supervisor: Supervisor;
  readonly history: LineageStore;
  readonly audit: Pick<AuditLog, 'append' | 'appendFirst'>;
  readonly clock: Clock;
  readonly log: Log;
}

interface ReleaseRequest {
  /** Default: what holds this host. */
  readonly operation?: string | undefined;
  /** Do not start etcd. */
  readonly keepStopped: boolean;
}

interface PlannedRelease {
  readonly release: HostRelease;
  /** The operator confirms this hash. */
  readonly hash: string;
}

/**
 * Releases this host from a restore, a rejoin or a hold. Works alone: no other host is asked, and no
 * journal must be readable. Each step can be repeated, so a repeated call completes a release that a
 * crash interrupted.
 */
export class HostReleases {
  readonly #options: ReleaseOptions;
  readonly #turns = new OneAtATime();

  constructor(options: ReleaseOptions) {
    this.#options = options;
  }

  /**
   * Finds out what a release would do now. Changes nothing.
   *
   * @throws {AgentError} `OPERATION_UNKNOWN` or `OPERATION_ENDED` if there is nothing to release.
   */
  async plan(request: ReleaseRequest, signal: AbortSignal): Promise<PlannedRelease> {
    return await this.#planFor(await findSubject(this.#options, request.operation), request, signal);
  }

  /**
   * Releases the host, as planned. Continues if the caller disconnects.
   *
   * @returns The result, and the reason why etcd could not be started, if there is one.
   * @throws {AgentError} `OPERATION_REFUSED` if the host has changed since the plan.
   *   `AUDIT_UNWRITABLE`; nothing was changed then. The errors of the supervisor; the call can be
   *   repeated then.
   */
  async run(
    request: ReleaseRequest & { readonly confirmed: string; readonly requestedBy: string },
  ): Promise<{ readonly release: HostRelease; readonly startProblem?: string }> {
    return await this.#turns.run(async () => {
      const signal = new AbortController().signal;
      const subject = await findSubject(this.#options, request.operation);
      const { release, hash } = await this.#planFor(subject, request, signal);
      if (hash !== request.confirmed) {
        throw new AgentError(
          'OPERATION_REFUSED',
          `${this.#options.agent} has changed since you confirmed the release of ${release.operation}`,
        );
      }
      const event = { event: 'host-released', operation: release.operation } as const;
      const { requestedBy } = request;
      await this.#options.audit.appendFirst({ ...event, stage: 'begun', requestedBy });
      try {
        const released = await this.#release(subject, request, signal);
        await this.#options.audit.append({ ...event, stage: 'done', requestedBy });
        return released;
      } catch (error) {
        const reason = messageOf(error).slice(0, 8192);
        await this.#options.audit.append({ ...event, stage: 'failed', requestedBy, reason });
        throw error;
      }
    });
  }

  async #planFor(
    subject: FoundSubject,
    { keepStopped }: ReleaseRequest,
    signal: AbortSignal,
  ): Promise<PlannedRelease> {
    const { supervisor, directories } = this.#options;
    const data = await findData(directories, subject, signal);
    const fence = await supervisor.fencedBy();
    const release = decideRelease(subject, data, {
      isRunning: hasProcess(await supervisor.state(signal)),
      // The release of a rejoin also removes its fence.
      fencedBy: subject.kind === 'rejoin' ? undefined : fence?.by,
      keepStopped,
    });
    const { operation, left, etcd } = release;
    // An etcd that exits again and again is running at one moment and stopped at the next.
    const confirmed = { operation, data: release.data, left, startsEtcd: etcd !== 'stays stopped' };
    return { release, hash: canonicalSha256(confirmed) };
  }

  async #release(
    subject: FoundSubject,
    request: ReleaseRequest & { readonly requestedBy: string },
    signal: AbortSignal,
  ): Promise<{ readonly release: HostRelease; readonly startProblem?: string }> {
    const { operations, joins, supervisor, history, log, clock } = this.#options;
    const { release: planned } = await this.#planFor(subject, request, signal);
    const releasedAt = new Date(clock.now()).toISOString();
    const note = { requestedBy: request.requestedBy, releasedAt };
    await this.#options.startMarks.guardStart();
    if (subject.kind === 'restore')
      await operations.release(recordOf(subject, planned, { ...note, isDone: false }));
    if (subject.kind === 'rejoin') await joins.giveUp(request.requestedBy);
    // All work on this host has ended, so the data does not change any more.
    const { release } = await this.#planFor(subject, request, signal);
    const { clusterId } = release.data;
    // The agent starts etcd only on the data of a known cluster.
    if (clusterId !== undefined) await history.recordCluster(clusterId, history.record.members ?? []);
    await supervisor.release(signal);
    const startProblem = release.etcd === 'starts' ? await this.#start(signal) : undefined;
    if (subject.kind === 'restore')
      await operations.release(recordOf(subject, release, { ...note, isDone: true }));
    log.warn({ ...release, ...note }, 'the operator released this host');
    return { release, ...(startProblem === undefined ? {} : { startProblem }) };
  }

  /** The host is released also if etcd fails. Its supervisor then retries as usual. */
  async #start(signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.#options.supervisor.start(signal);
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }
}

/** Returns the durable record of a release, with the decisions that other hosts may still ask for. */
function recordOf(
  { operation, view, outcome }: FoundSubject,
  release: HostRelease,
  note: Pick<ReleaseRecord, 'requestedBy' | 'releasedAt' | 'isDone'>,
): ReleaseRecord {
  const { coordinator, planHash, startedAt = note.releasedAt } = view ?? {};
  const { epoch, commit, acceptance } = outcome ?? {};
  return {
    version: 1,
    operation,
    startedAt,
    ...note,
    ...(coordinator === undefined ? {} : { coordinator }),
    ...(planHash === undefined ? {} : { planHash }),
    ...(epoch === undefined ? {} : { epoch }),
    ...(commit === undefined ? {} : { commit }),
    ...(acceptance === undefined ? {} : { acceptance }),
    release,
  };
}

type Left = HostRelease['left'][number];

/**
 * Finds the data of an operation on this host. Needs no journal, because the names of the
 * directories contain the ID of the operation. Read-only.
 */
async function findData(
  directories: DataDirectories,
  { operation, plan, left: earlier = [] }: Pick<FoundSubject, 'operation' | 'plan' | 'left'>,
  signal: AbortSignal,
): Promise<FoundData> {
  const layout = layoutOf(directories, plan?.decided ?? { operation });
  const known = [...ownPaths(directories, operation), ...undonePaths(directories, plan)];
  const more = earlier.filter(({ path }) => !known.some((one) => one.path === path));
  const left: Left[] = [];
  for (const one of [...known, ...more]) if (await pathExists(one.path)) left.push(one);
  const isComplete = await pathExists(databaseIn(layout.member));
  return {
    path: layout.member,
    isComplete,
    identity: isComplete ? await localIdentity(directories, signal) : undefined,
    isSetAside: await pathExists(layout.setAsideMember),
    isInstalled: (await pathExists(layout.stagedMarker)) && !(await pathExists(layout.stagedMember)),
    left,
  };
}

function ownPaths(directories: DataDirectories, operation: string): Left[] {
  const { setAsideMember, withdrawnMember, staging, wal } = layoutOf(directories, { operation });
  const wals = wal === undefined ? [] : [wal];
  return [
    { path: setAsideMember, holds: 'before' },
    { path: withdrawnMember, holds: 'new' },
    { path: staging, holds: 'staged' },
    ...wals.map(({ setAside }) => ({ path: setAside, holds: 'before' }) as const),
    ...wals.map(({ withdrawn }) => ({ path: withdrawn, holds: 'new' }) as const),
    ...wals.map((one) => ({ path: one.staging, holds: 'staged' }) as const),
  ];
}

/** Returns where an undo takes its data from. */
function undonePaths(directories: DataDirectories, plan: FoundSubject['plan']): Left[] {
  if (plan === undefined || !isUndo(plan)) return [];
  const { stagedMember, wal } = layoutOf(directories, plan.decided);
  const paths = [stagedMember, ...(wal === undefined ? [] : [wal.staged])];
  return paths.map((path) => ({ path, holds: 'returned' }));
}

interface FoundSubject extends ReleaseSubject {
  /** Of a restore or an undo, if its journal can be read. */
  readonly plan: OperationPlan | undefined;
  /** Data that an earlier release found. */
  readonly left?: HostRelease['left'];
  /** Of a restore or an undo. */
  readonly view?: OperationView;
  /** What other hosts may still ask for. */
  readonly outcome?: KnownOutcome;
}

/** Where the reason for a hold or a fence can be found. */
interface Searched {
  readonly agent: string;
  readonly operations: Pick<Operations, 'known' | 'views' | 'outcomeOf'>;
  readonly joins: Pick<JoinRunner, 'unfinished'>;
  readonly supervisor: Pick<Supervisor, 'heldBy' | 'fencedBy'>;
}

const FOUND = { running: 'ran', restarting: 'ran', stopped: 'stopped', absent: 'had no data' } as const;

/**
 * Finds what to release this host from. Without an ID: the restore that has not ended, else the
 * rejoin that has not ended, else the hold.
 *
 * @throws {AgentError} `OPERATION_UNKNOWN`; `OPERATION_ENDED`.
 */
async function findSubject(host: Searched, id: string | undefined): Promise<FoundSubject> {
  const { operations, supervisor, agent } = host;
  const heldBy = await supervisor.heldBy();
  const rejoin = host.joins.unfinished?.plan.id ?? (await fencingRejoin(host));
  const wanted = id ?? operations.known.unsettled ?? rejoin ?? heldBy;
  if (wanted === undefined)
    throw new AgentError('OPERATION_UNKNOWN', `no restore, rejoin or hold blocks ${agent}`);
  const view = operations.views().find(({ operation }) => operation === wanted);
  if (view !== undefined) return findRestore(host, view);
  if (wanted === rejoin) return { operation: wanted, kind: 'rejoin', plan: undefined, ...stateOf(host) };
  if (wanted === heldBy) return { operation: wanted, kind: 'hold', plan: undefined };
  throw new AgentError('OPERATION_UNKNOWN', `operation ${wanted} is unknown on ${agent}`);
}

/** A crash can leave the fence of a rejoin that has ended. */
async function fencingRejoin({ supervisor }: Searched): Promise<string | undefined> {
  const by = (await supervisor.fencedBy())?.by;
  return by !== undefined && /^(rejoin|replace)-/.test(by) ? by : undefined;
}

/** The rejoin stopped etcd, unless etcd was stopped before. */
function stateOf({ joins }: Searched): Pick<ReleaseSubject, 'found' | 'phase' | 'failure'> {
  const begun = joins.unfinished;
  if (begun === undefined) return {};
  const { plan, failure, started } = begun;
  const isStopped = plan.decided.etcdIs === 'stopped';
  return {
    found: plan.setAside.length === 0 ? 'had no data' : isStopped ? 'stopped' : 'ran',
    ...(started === undefined ? {} : { phase: started }),
    ...(failure === undefined ? {} : { failure }),
  };
}

function findRestore({ operations, agent }: Searched, view: OperationView): FoundSubject {
  const { known } = operations;
  const { operation, phase } = view;
  const local = known.find(operation);
  if (local?.isSettled === true)
    throw new AgentError('OPERATION_ENDED', `${operation} is ${phase} on ${agent}`);
  const released = known.released(operation)?.record.release;
  return {
    operation,
    kind: 'restore',
    phase,
    ...(view.failure === undefined ? {} : { failure: view.failure }),
    ...planFacts(agent, local ?? known.unreadable(operation)),
    isRepeated: released !== undefined,
    outcome: operations.outcomeOf(operation),
    ...(released === undefined ? {} : { left: released.left }),
    view,
  };
}

function planFacts(
  agent: string,
  operation: { readonly plan: OperationPlan | undefined } | undefined,
): Pick<FoundSubject, 'plan' | 'found'> {
  const plan = operation?.plan;
  const host = plan?.decided.hosts.find((one) => one.agent === agent);
  return { plan, found: host === undefined ? undefined : FOUND[host.found] };
}
