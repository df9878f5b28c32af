import { AgentError, messageOf } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import type { DataDirectories } from '../../etcd/data-directory/paths.ts';
import { canonicalSha256 } from '../../formats/canonical-json.ts';
import type { HostRelease, ReleaseRecord } from '../../formats/host-release.ts';
import type { LineageStore } from '../../health/history/lineage-store.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import { hasProcess, type Supervisor } from '../../host/supervisor/supervisor.ts';
import type { JoinRunner } from '../rejoin/join-runner.ts';
import type { Operations } from '../restore/operations.ts';
import type { StartMarks } from '../start-guard/start-marks.ts';
import { decideRelease } from './decide-release.ts';
import { findData } from './find-data.ts';
import { findSubject, type FoundSubject, type Searched } from './find-subject.ts';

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
