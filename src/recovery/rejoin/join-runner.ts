import { EventEmitter } from 'node:events';
import { join } from 'node:path';
import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import type { Log } from '../../base/log/log.ts';
import { completeStep, type RecordStep } from '../../base/tasks/repeatable-step.ts';
import { compactTime } from '../../base/text/units.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { memberDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { hasWalEntries } from '../../etcd/wal/records/wal-entries.ts';
import { canonicalSha256 } from '../../formats/fields/canonical-json.ts';
import type { AuditEvent } from '../../formats/host/audit-record.ts';
import type { JoinPlan, JoinRecord } from '../../formats/recovery/membership.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { JoinInput } from './decide-join.ts';
import type { JoinEtcdOptions } from './join-etcd.ts';
import { joinSteps, type FormerAgents, type JoinContext } from './join-steps.ts';
import type { JoinStore } from './join-store.ts';
import { factsOfPeers, type PlannedJoin } from './plan-join.ts';
import { requireRoom } from './require-room.ts';
import { targetCluster } from './target-cluster.ts';

export interface JoinRunnerOptions {
  readonly store: JoinStore;
  readonly directories: DataDirectories;
  readonly supervisor: Supervisor;
  readonly etcd: EtcdClient;
  /**
   * Decides how this host joins, from the facts of all hosts. Throws the errors of `decideJoin`.
   */
  readonly decide: (input: JoinInput, signal: AbortSignal) => Promise<PlannedJoin>;
  /** The command that starts a stopped etcd, and the one that shows why etcd failed. */
  readonly insteadOfJoin: Readonly<Record<'stopped' | 'failed', string>>;
  /** @throws {AgentError} `JOIN_UNSUPPORTED` if the agent cannot start etcd itself. */
  readonly joinEtcd: (signal: AbortSignal) => Promise<JoinEtcdOptions>;
  /** The ID of the restore that is running on this host, if any. */
  readonly boundBy: () => string | undefined;
  /** Called after the host has become a member of the cluster. */
  readonly joined: (clusterId: string) => Promise<void>;
  readonly formerAgents: FormerAgents;
  readonly call: CallAgent;
  readonly audit: Pick<AuditLog, 'append'>;
  readonly clock: Clock;
  readonly log: Log;
}

type MemberEvent = Extract<AuditEvent, { event: 'member' }>;

/** The current step, for progress output. */
export interface JoinProgress {
  readonly step: string;
  readonly message?: string;
}

/**
 * Plans and runs `member rejoin` and `member replace` on this host, one at a time. Continues after
 * a crash.
 */
export class JoinRunner {
  readonly #options: JoinRunnerOptions;
  readonly #changed = new EventEmitter();
  readonly #closing = new AbortController();
  /** Aborted when the operator gives up the join. */
  #givingUp = new AbortController();
  #planned: JoinPlan | undefined;
  #running: Promise<JoinRecord> | undefined;

  constructor(options: JoinRunnerOptions) {
    this.#options = options;
    this.#changed.setMaxListeners(0);
  }

  /** The join that has not ended. It is running, or it stopped at a failed step. */
  get unfinished(): JoinRecord | undefined {
    return this.#options.store.unfinished;
  }

  /** Whether a join was ever started on this host. */
  get wasBegun(): boolean {
    return this.#options.store.wasBegun;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Checks whether `plan` would accept this join now. Changes nothing, also not the plan that the operator may confirm.
   *
   * @throws {AgentError} The errors of `plan`.
   */
  async check(input: JoinInput, signal: AbortSignal): Promise<void> {
    this.#refuseDuringRestore();
    if (this.unfinished !== undefined) return;
    await this.#options.joinEtcd(signal);
    await this.#options.decide(input, signal);
  }

  /**
   * Plans a join. If an earlier join has not ended, returns its plan instead.
   *
   * @throws {AgentError} `OPERATION_IN_PROGRESS`, `JOIN_UNSUPPORTED`, and the errors of
   *   `decideJoin`.
   */
  async plan(
    input: JoinInput,
    signal: AbortSignal,
  ): Promise<{ readonly plan: JoinPlan; readonly begun?: JoinRecord }> {
    this.#refuseDuringRestore();
    const begun = this.unfinished;
    if (begun !== undefined) return { plan: begun.plan, begun };
    await this.#options.joinEtcd(signal);
    const { decided, localEtcd } = await this.#options.decide(input, signal);
    const id = `${decided.kind}-${compactTime(this.#options.clock.now())}`;
    const { etcdIs } = decided;
    const plan = {
      id,
      hash: canonicalSha256(decided),
      decided,
      setAside: await this.#planSetAside(id),
      ...(etcdIs === undefined
        ? {}
        : { etcd: { evidence: localEtcd.evidence, instead: this.#options.insteadOfJoin[etcdIs] } }),
    };
    this.#planned = plan;
    return { plan };
  }

  /**
   * Runs the plan with this hash, or continues the join that has not ended. The join also continues
   * if the caller disconnects.
   *
   * @throws {AgentError} `PLAN_UNKNOWN`. `GUARD_CHANGED` if the cluster has changed since the plan.
   *   The code of the step that failed; the next call continues with that step.
   */
  async run(
    { planHash, requestedBy }: { readonly planHash: string; readonly requestedBy: string },
    onProgress: (progress: JoinProgress) => void,
  ): Promise<JoinRecord> {
    this.#changed.on('progress', onProgress);
    try {
      this.#running ??= this.#begin(planHash, requestedBy).finally(() => {
        this.#running = undefined;
        this.#changed.emit('ended');
      });
      return await this.#running;
    } finally {
      this.#changed.off('progress', onProgress);
    }
  }

  /** Continues a join that a crash interrupted. The log and `unfinished` show the result. */
  resume(): void {
    const begun = this.unfinished;
    if (begun === undefined || begun.failure !== undefined || this.#options.boundBy() !== undefined) return;
    const { plan, requestedBy } = begun;
    this.#options.log.info({ join: plan.id, done: begun.done }, 'continuing an interrupted rejoin');
    this.run({ planHash: plan.hash, requestedBy }, () => undefined).catch(() => undefined);
  }

  /** Gives up an unfinished join, because a restore is running on this host. */
  async abandon(): Promise<void> {
    const begun = this.unfinished;
    if (begun === undefined || this.isRunning) return;
    await this.#options.store.save({ ...begun, abandoned: true, endedAt: this.#now() });
    await this.#audit(begun, { stage: 'failed', reason: 'a restore is running on this host' });
    this.#options.log.warn(
      { join: begun.plan.id },
      'the rejoin was abandoned, because a restore is running on this host',
    );
  }

  /**
   * Ends an unfinished join on request of the operator. Stops its running step first, then removes
   * the fence. All data stays. Does not start etcd.
   *
   * @throws {AgentError} The errors of the supervisor. The call can be repeated.
   */
  async giveUp(requestedBy: string): Promise<void> {
    this.#givingUp.abort(new AgentError('CANCELLED', `${requestedBy} gave up the join`));
    await this.#running?.catch(() => undefined);
    this.#givingUp = new AbortController();
    const begun = this.unfinished;
    if (begun !== undefined) {
      await this.#options.store.save({ ...begun, abandoned: true, endedAt: this.#now() });
      await this.#audit(begun, { stage: 'failed', requestedBy, reason: 'the operator released this host' });
    }
    await this.#options.supervisor.liftFence(new AbortController().signal);
    this.#changed.emit('ended');
  }

  /** Calls `listener` when a join has ended. */
  onEnded(listener: () => void): void {
    this.#changed.on('ended', listener);
  }

  /** Cancels the running step. The next start of the agent continues with it. */
  async close(): Promise<void> {
    this.#closing.abort(new AgentError('CANCELLED', 'the agent stops'));
    await this.#running?.catch(() => undefined);
  }

  async #begin(planHash: string, requestedBy: string): Promise<JoinRecord> {
    this.#refuseDuringRestore();
    const record = this.unfinished ?? (await this.#open(planHash, requestedBy));
    if (record.plan.hash !== planHash) {
      throw new AgentError('JOIN_IN_PROGRESS', `${record.plan.id} has not ended and has another plan`);
    }
    const { log, clock } = this.#options;
    const startedMs = clock.now();
    log.info(
      { join: record.plan.id, requestedBy, clusterId: record.plan.decided.clusterId },
      'this host joins a cluster',
    );
    await this.#audit(record, { stage: 'begun', requestedBy });
    try {
      const ended = await this.#carryOut(withoutFailure(record));
      await this.#audit(ended, { stage: 'done', requestedBy });
      log.info({ join: record.plan.id, durationMs: clock.now() - startedMs }, 'this host is a voting member');
      return ended;
    } catch (error) {
      const { code, message } = asAgentError(error, 'JOIN_FAILED');
      log.error({ join: record.plan.id, err: error }, 'this host could not join the cluster');
      const failed = this.unfinished;
      if (failed !== undefined && code !== 'CANCELLED') {
        await this.#audit(failed, { stage: 'failed', requestedBy, reason: `${code}: ${message}` });
        await this.#keepFailure({ ...failed, failure: { code, message } });
      }
      throw error;
    }
  }

  /** Records the failure. Ends the join if it has not moved any data yet. */
  async #keepFailure(failed: JoinRecord): Promise<void> {
    const { store, log } = this.#options;
    if (!(await isHostUnchanged(failed.plan))) {
      await store.save(failed);
      return;
    }
    // If the release fails, the next attempt must fence and stop etcd again.
    await store.save({ ...failed, done: [] });
    try {
      await releaseHost(failed.plan, this.#options, this.#closing.signal);
      await store.save({ ...failed, endedAt: this.#now() });
    } catch (error) {
      log.error({ join: failed.plan.id, err: error }, 'cannot release this host; the rejoin can be repeated');
    }
  }

  async #open(planHash: string, requestedBy: string): Promise<JoinRecord> {
    const planned = this.#planned;
    if (planned?.hash !== planHash)
      throw new AgentError('PLAN_UNKNOWN', `this agent has no join plan ${planHash}`);
    const { kind, remove, stopsEtcd: stopEtcd = false } = planned.decided;
    const input: JoinInput =
      kind === 'rejoin' ? { kind, stopEtcd, enlarge: true } : { kind, stopEtcd, name: remove[0]?.id ?? '' };
    const now = canonicalSha256((await this.#options.decide(input, this.#closing.signal)).decided);
    if (now !== planHash)
      throw new AgentError('GUARD_CHANGED', 'the members or the hosts have changed since the plan was made');
    this.#planned = undefined;
    const record: JoinRecord = { version: 1, plan: planned, requestedBy, startedAt: this.#now(), done: [] };
    await this.#options.store.save(record);
    return record;
  }

  async #carryOut(begun: JoinRecord): Promise<JoinRecord> {
    const { store, joined } = this.#options;
    const signal = AbortSignal.any([this.#closing.signal, this.#givingUp.signal]);
    await store.save(begun);
    const record = (): JoinRecord => store.unfinished ?? begun;
    const recordStep: RecordStep = async (step, outcome) => {
      const { started: _started, ...rest } = record();
      if (outcome === 'started') await store.save({ ...rest, started: step });
      if (outcome === 'done') await store.save({ ...rest, done: [...rest.done, step] });
    };
    for (const step of joinSteps(this.#contextOf(record))) {
      if (record().done.includes(step.name)) continue;
      this.#reportProgress({ step: step.name });
      await completeStep(step, { record: recordStep, failureCode: 'JOIN_FAILED' }, signal);
    }
    await joined(record().plan.decided.clusterId);
    const ended = { ...record(), endedAt: this.#now() };
    await store.save(ended);
    return ended;
  }

  #contextOf(record: () => JoinRecord): JoinContext {
    const { store, directories: places, supervisor, etcd, joinEtcd, call, clock, log } = this.#options;
    const { decided } = record().plan;
    const { clusterId, through } = decided;
    return {
      record,
      save: (learned) => store.save({ ...record(), ...learned }),
      directories: places,
      supervisor,
      etcd,
      cluster: targetCluster({ clusterId, through, call, clock }),
      requireRoom: async (signal) => {
        await requireRoom(call, decided, await factsOfPeers({ peers: through, call, log }, signal), signal);
      },
      joinEtcd,
      formerAgents: this.#options.formerAgents,
      clock,
      report: (words) => {
        this.#reportProgress({ step: record().started ?? '', message: words });
      },
    };
  }

  /** Writes an event to the audit log. */
  async #audit(
    { plan, memberId }: JoinRecord,
    outcome: Pick<MemberEvent, 'stage' | 'requestedBy' | 'reason'>,
  ): Promise<void> {
    const { reason } = outcome;
    await this.#options.audit.append({
      event: 'member',
      action: 'join',
      ...outcome,
      operation: plan.id,
      clusterId: plan.decided.clusterId,
      ...(memberId === undefined ? {} : { memberId }),
      ...(reason === undefined ? {} : { reason: reason.slice(0, 8192) }),
    });
  }

  #reportProgress(progress: JoinProgress): void {
    this.#changed.emit('progress', progress);
  }

  async #planSetAside(id: string): Promise<JoinPlan['setAside']> {
    const { dataDir, walDir } = this.#options.directories;
    const member = memberDirOf(dataDir);
    return [
      ...((await pathExists(member)) ? [{ from: member, to: join(dataDir, `member.before-${id}`) }] : []),
      ...(walDir !== undefined && (await hasWalEntries(walDir))
        ? [{ from: walDir, to: join(walDir, `wal.before-${id}`) }]
        : []),
    ];
  }

  #refuseDuringRestore(): void {
    const bound = this.#options.boundBy();
    if (bound !== undefined)
      throw new AgentError('OPERATION_IN_PROGRESS', `this host takes part in operation ${bound}`);
  }

  #now(): string {
    return new Date(this.#options.clock.now()).toISOString();
  }
}

function withoutFailure({ failure: _failure, ...record }: JoinRecord): JoinRecord {
  return record;
}

interface Releasing {
  readonly supervisor: Pick<Supervisor, 'liftFence' | 'start'>;
  readonly log: Log;
}

/**
 * Whether a failed join can simply end: the data on this host may be good, and no step has moved it
 * yet.
 */
async function isHostUnchanged({ decided, setAside }: JoinPlan): Promise<boolean> {
  if (decided.etcdIs === undefined) return false;
  for (const { to } of setAside) if (await pathExists(to)) return false;
  return true;
}

/**
 * Returns this host to its state from before the join: removes the fence, and starts etcd unless it
 * was stopped before.
 *
 * @throws {AgentError} The errors of the supervisor.
 */
async function releaseHost(
  { id, decided }: JoinPlan,
  { supervisor, log }: Releasing,
  signal: AbortSignal,
): Promise<void> {
  await supervisor.liftFence(signal);
  log.warn({ join: id }, 'the rejoin ended before it changed the data of this host');
  if (decided.etcdIs === 'stopped') return;
  // This etcd failed before the join too. Its supervisor retries as before.
  await supervisor.start(signal).catch((error: unknown) => {
    log.warn({ join: id, reason: messageOf(error) }, 'etcd has failed again');
  });
}
