import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import { repeat, type LoopTools } from '../../base/tasks/repeat.ts';
import { withinTime } from '../../base/time/within-time.ts';
import { withoutEnded, type HistoryClaim } from '../../formats/cluster/history.ts';
import type { AtRisk, LogStatus } from '../../formats/log/log-status.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { describeLog, type LogFacts } from '../../health/assessment/protection/describe-log.ts';
import {
  isResuming,
  storeUpdateOf,
  TAKE_OVER_SECONDS,
} from '../../health/assessment/protection/store-update.ts';
import {
  checkedRisk,
  writesAtRisk,
  type RiskFacts,
} from '../../health/assessment/protection/writes-at-risk.ts';
import { readMember, type MemberReading, type OwnMember } from '../../health/survey/read-member.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { voterOf, type LearnerParts } from '../parts/learner.ts';
import { staleAfterSeconds } from '../parts/stale-snapshot.ts';

export type ProtectionParts = Pick<
  AgentParts,
  | 'archive'
  | 'backupCheck'
  | 'catalog'
  | 'config'
  | 'etcd'
  | 'histories'
  | 'logUploads'
  | 'offsite'
  | 'operations'
  | 'schedule'
> &
  LearnerParts &
  LoopTools;

/** How long the status waits for a look at the log, because a disk can hang. */
const DISK_TIMEOUT_MS = 1000;
const VOTER_TIMEOUT_MS = 3000;
const WATCH_INTERVAL_MS = 15_000;

/** Tells how well the store and the log protect the data of this host. */
export class Protection {
  readonly #parts: ProtectionParts;
  readonly #signal: AbortSignal;
  readonly #startedAtMs: number;
  /** The last time at which nothing would have been lost. */
  #completeAtMs: number | undefined;
  #copyTakenAt = '';
  /** See `UpdateFacts`. */
  #updateSinceMs: number | undefined;
  /** See `LogFacts`. */
  #blockedAtMs: number | undefined;

  constructor(parts: ProtectionParts, signal: AbortSignal) {
    this.#parts = parts;
    this.#signal = signal;
    this.#startedAtMs = parts.clock.now();
    const job = {
      what: 'measure the writes at risk',
      firstWaitMs: WATCH_INTERVAL_MS,
      everyMs: WATCH_INTERVAL_MS,
    };
    if (parts.offsite !== undefined) repeat({ ...job, step: () => this.#watch() }, parts, signal);
  }

  /** Returns the writes at risk and the log's status. */
  async read({
    reading,
    isLearner,
  }: OwnMember): Promise<Pick<HostVitals, 'atRisk' | 'backups' | 'log' | 'storeUpdate'>> {
    const [stored, ofVoter] = await Promise.all([
      this.#readStored(),
      isLearner ? this.#askVoter() : undefined,
      this.#catchUp(reading),
    ]);
    const { found } = this.#parts.backupCheck;
    const { loss: _, ...backups } = found;
    const atRisk = checkedRisk(
      ofVoter ?? this.#measure(reading),
      { ...found, areUploadsFailing: this.#areUploadsFailing() },
      this.#parts.clock.now(),
    );
    const canFollow = isServed(reading, ofVoter) && this.#parts.operations.active === undefined;
    if (!canFollow) this.#blockedAtMs = this.#parts.clock.now();
    const log = this.#describe(stored, canFollow);
    return {
      backups,
      storeUpdate: await this.#storeUpdate(reading),
      atRisk: { ...atRisk, limitSeconds: this.#limitSeconds() },
      // Some learners cannot take a base. The voting members have one for the same entries.
      log: isLearner && log !== undefined ? { ...log, lacksBase: undefined } : log,
    };
  }

  /** A learner cannot prove that it has all writes. The host of a voting member measures the same loss. */
  async #askVoter(): Promise<AtRisk | undefined> {
    const { call, offsite } = this.#parts;
    if (offsite === undefined) return undefined;
    const limits = { timeoutMs: VOTER_TIMEOUT_MS, signal: AbortSignal.timeout(VOTER_TIMEOUT_MS) };
    const voter = await voterOf(this.#parts, limits.signal);
    const told = voter && (await call(voter.agent, 'host.fingerprint', {}, limits).catch(() => undefined));
    return told?.atRisk?.seconds === undefined ? undefined : told.atRisk;
  }

  /** Measures the risk if no log is stored. Else a write after idle hours would seem hours old. */
  async #watch(): Promise<void> {
    if (this.#storedLog() !== undefined) {
      this.#updateSinceMs = undefined;
      return;
    }
    const timeout = AbortSignal.timeout(WATCH_INTERVAL_MS);
    const reading = await readMember(this.#parts.etcd, timeout).catch(() => undefined);
    this.#measure(reading);
    await this.#storeUpdate(reading);
  }

  async #storeUpdate(reading: MemberReading | undefined): Promise<HostVitals['storeUpdate']> {
    const nowMs = this.#parts.clock.now();
    const sinceMs = (await this.#awaitsStore(reading)) ? (this.#updateSinceMs ?? nowMs) : undefined;
    this.#updateSinceMs = sinceMs;
    const hasFailed = this.#areUploadsFailing() || this.#parts.logUploads?.state.hasFailedBase === true;
    return storeUpdateOf({ sinceMs, hasFailed, sizeBytes: reading?.status.dbSizeBytes ?? 0 }, nowMs);
  }

  /** Whether this agent will look at the store or upload a copy, without a command. */
  async #awaitsStore(reading: MemberReading | undefined): Promise<boolean> {
    const { offsite } = this.#parts;
    const found = offsite?.context.findings.current;
    if (offsite === undefined || found?.isReadOnly === true) return false;
    if (serves(reading) && this.#uploadsLog())
      return this.#storedLog() === undefined || this.#resumesUploads();
    if (offsite.state.newest !== undefined) return false;
    return found === undefined || (await this.#hasSnapshot());
  }

  #areUploadsFailing(): boolean {
    const { logUploads, offsite } = this.#parts;
    return (logUploads?.state.problem ?? offsite?.state.waiting) !== undefined;
  }

  #uploadsLog(): boolean {
    const { logUploads } = this.#parts;
    return logUploads !== undefined && logUploads.state.withheld === undefined;
  }

  async #hasSnapshot(): Promise<boolean> {
    return (await this.#parts.catalog.list().catch(() => [])).some(canBeLatest);
  }

  #measure(reading: MemberReading | undefined): AtRisk {
    this.#forgetLostCopy();
    const facts = this.#factsWith(reading);
    const { sinceMs = this.#completeAtMs, ...atRisk } = writesAtRisk(facts, this.#parts.clock.now());
    this.#completeAtMs = sinceMs;
    return atRisk.what === 'writes' && this.#awaitsUploads(reading) ? { what: 'unknown' } : atRisk;
  }

  /** If the newest copy is an older one than before, the store no longer has what it had. */
  #forgetLostCopy(): void {
    const takenAt = this.#parts.offsite?.state.newest?.takenAt ?? '';
    if (takenAt < this.#copyTakenAt) this.#completeAtMs = undefined;
    this.#copyTakenAt = takenAt;
  }

  #factsWith(reading: MemberReading | undefined): RiskFacts {
    const { offsite, logUploads } = this.#parts;
    const { newest, dataAt } = offsite?.state ?? {};
    const { completeAtMs, withheld } = logUploads?.state ?? {};
    const log = this.#storedLog();
    return {
      hasStore: offsite !== undefined,
      member: withheld?.reason === 'stray' ? undefined : memberOf(reading),
      copy: this.#ofPresentHistory(newest),
      log,
      completeAtMs: [this.#completeAtMs, log && completeAtMs, timeOf(dataAt)],
    };
  }

  /** The index and the revision of a copy from an ended history say nothing about the member. */
  #ofPresentHistory<S extends HistoryClaim>(copy: S | undefined): S | undefined {
    return copy && withoutEnded([copy], this.#parts.histories.known?.ended ?? [])[0];
  }

  /**
   * Whether the uploader is still starting. The risk is unknown then, not the age of the copy. Without
   * quorum, it never learns how far the store has the log.
   */
  #awaitsUploads(reading: MemberReading | undefined): boolean {
    const { clock, logUploads } = this.#parts;
    if (logUploads === undefined) return false;
    if (serves(reading) && this.#resumesUploads()) return true;
    const { hasBase, problem, withheld } = logUploads.state;
    const isNew = clock.now() - this.#startedAtMs < TAKE_OVER_SECONDS * 1000;
    return (hasBase ?? problem ?? withheld) === undefined && (isNew || !serves(reading));
  }

  #resumesUploads(): boolean {
    const { clock, logUploads } = this.#parts;
    if (this.#storedLog() === undefined || this.#areUploadsFailing()) return false;
    const resumedAtMs = Math.max(logUploads?.state.beganAtMs ?? 0, this.#blockedAtMs ?? 0);
    return isResuming({ resumedAtMs, completeAtMs: this.#completeAtMs }, clock.now());
  }

  #storedLog(): RiskFacts['log'] {
    const { archive, logUploads } = this.#parts;
    const { hasBase, safeIndex: index = 0 } = logUploads?.state ?? {};
    const clusterId = archive?.state.chain?.clusterId;
    return hasBase === true && clusterId !== undefined ? { clusterId, index } : undefined;
  }

  /** Looks at the log if needed: new entries may be no writes, and an old problem may be over. */
  async #catchUp(reading: MemberReading | undefined): Promise<void> {
    const { archive, clock, logUploads } = this.#parts;
    if (archive === undefined || reading === undefined || !serves(reading)) return;
    const isAhead = reading.status.raftIndex > (this.#storedLog()?.index ?? Infinity);
    if (!isAhead && archive.state.problem === undefined) return;
    const limit = { clock, timeoutMs: DISK_TIMEOUT_MS, what: 'a look at the log' };
    await withinTime((logUploads ?? archive).lookNow(this.#signal), limit).catch(() => undefined);
  }

  /** Lists the local pieces and snapshots. Each access to the directory has its own time limit. */
  async #readStored(): Promise<LogFacts['stored']> {
    const { archive, catalog } = this.#parts;
    if (archive === undefined) return undefined;
    const lists = Promise.all([archive.source.list({}, this.#signal), catalog.list()]);
    return await lists.then(
      ([pieces, manifests]) => ({ pieces, manifests }),
      () => undefined,
    );
  }

  #describe(stored: LogFacts['stored'], canFollow: boolean): LogStatus | undefined {
    const { archive, clock, logUploads } = this.#parts;
    if (archive === undefined) return undefined;
    const { hasBase, uploader, problem, withheld } = logUploads?.state ?? {};
    const facts = {
      archive: archive.state,
      startedAtMs: this.#startedAtMs,
      blockedAtMs: this.#blockedAtMs,
      stored,
      canFollow,
    };
    return {
      ...describeLog(facts, clock.now()),
      uploader,
      storeLacksBase: hasBase === false,
      uploadProblem: problem?.message.slice(0, 2048),
      ...(withheld?.reason === 'passwords' ? { staysOnHosts: true } : {}),
      ...(withheld?.reason === 'unsigned' ? { staysOnHosts: true, cannotSign: true } : {}),
    };
  }

  #limitSeconds(): number | undefined {
    const { config, offsite, schedule } = this.#parts;
    if (offsite === undefined || offsite.context.findings.current?.isReadOnly === true) return undefined;
    const { log } = config.snapshots;
    if (log !== undefined && this.#uploadsLog()) return 3 * log.everySeconds + TAKE_OVER_SECONDS;
    return offsite.staleAfterSeconds + (staleAfterSeconds(config, schedule) ?? 0);
  }
}

function serves(reading: MemberReading | undefined): boolean {
  return quorumOfMember(reading?.member) === 'yes';
}

/** Whether the member responds, and its cluster is proven to have quorum. */
function isServed(reading: MemberReading | undefined, ofVoter: AtRisk | undefined): boolean {
  return serves(reading) || (reading !== undefined && ofVoter !== undefined);
}

function memberOf(reading: MemberReading | undefined): RiskFacts['member'] {
  if (reading === undefined) return undefined;
  const { clusterId, revision, raftIndex: index } = reading.status;
  return { clusterId, revision, index, hasQuorum: serves(reading) };
}

function timeOf(isoTime: string | undefined): number | undefined {
  return isoTime === undefined ? undefined : Date.parse(isoTime);
}
