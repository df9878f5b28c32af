import type { Archive } from '../../backup/archive/archive.ts';
import { findDamagedPiece } from '../../backup/archive/check-pieces.ts';
import { lastBaseOf } from '../../backup/archive/find-hole.ts';
import type { CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import { pushCopy } from '../../backup/offsite/copy-upload/push-copy.ts';
import { placeAmong } from '../../backup/offsite/copy-upload/upload-time.ts';
import type { LogUploads } from '../../backup/offsite/log-upload/log-upload-state.ts';
import { knowsRightToWrite } from '../../backup/offsite/owner/look-at-store.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import {
  StoreCheck,
  type CheckedStore,
  type StoreBelief,
} from '../../backup/offsite/stored-copies/store-check.ts';
import type { PointContext } from '../../backup/points/point-context.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import { formatBytes, formatDuration } from '../../base/text/units.ts';
import { backoffMs } from '../../base/time/backoff.ts';
import { withTimeLimit } from '../../base/time/time-limit.ts';
import { noAnswerText, withinTime } from '../../base/time/within-time.ts';
import { withoutEnded } from '../../formats/cluster/history.ts';
import type { BackupFindings } from '../../formats/log/log-status.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { findPrograms } from '../../host/temporary-etcd/find-programs.ts';
import { MAX_CHECK_AGE_MS } from '../advice/problems/why-no-heartbeat.ts';
import type { HistoryWatch } from '../forks/history-watch.ts';

interface Parts {
  readonly config: Pick<Config, 'agent' | 'mesh' | 'snapshots'>;
  readonly points: PointContext;
  readonly archive: Archive | undefined;
  readonly histories: Pick<HistoryWatch, 'known'>;
  readonly offsite: { context: OffsiteContext; state: CopyState; lookNow: () => void } | undefined;
  readonly logUploads: LogUploads | undefined;
  readonly operations: { readonly active: unknown };
  /** Takes a snapshot as a base of the log. Returns nothing if a restore or another snapshot came first. */
  readonly saveBase: (signal: AbortSignal) => Promise<SnapshotManifest | undefined>;
}

const STEP_MS = 1000;
const LONGEST_INTERVAL_MS = 5 * 60_000;
/** The longest time between two checks, as a multiple of `snapshots.log.everySeconds`. */
const UPLOADS_PER_CHECK = 30;
const TIMEOUT_MS = { regular: 120_000, asked: 45_000 };
const FAILED_RETRY = { firstMs: 2000, longestMs: 60_000 };
/** Each repair can take a snapshot. So the wait grows if the store loses data again and again. */
const MEND_RETRY = { firstMs: 5000, longestMs: 30 * 60_000 };
/** `doctor --all` lets all hosts find a hole at once. Each waits this long for the one before it. */
const TURN_MS = 5000;

/** Checks whether the files that a recovery needs are still there, and mends what is not. */
export class BackupCheck {
  readonly #parts: Parts;
  readonly #store: StoreCheck | undefined;
  readonly #looks = new OneAtATime();
  #found: BackupFindings & CheckedStore = {};
  #last = { atMs: 0, subject: '', failures: 0 };
  #mends = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#store = parts.offsite && new StoreCheck(parts.offsite.context, parts.logUploads?.inSession);
  }

  get found(): BackupFindings & CheckedStore {
    const ageMs = this.#parts.points.clock.now() - Date.parse(this.#found.checkedAt ?? '');
    const isOld = ageMs > MAX_CHECK_AGE_MS && !this.#isDamaged;
    return isOld
      ? { unchecked: `the last check was ${formatDuration(ageMs)} ago`, ...this.#found }
      : this.#found;
  }

  /** Checks again, and also reads the pieces. A failure sets `found.unchecked`. */
  async lookNow(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts.points;
    this.#parts.archive?.keeper.makeDue();
    const limit = { clock, timeoutMs: TIMEOUT_MS.asked, what: 'the check' };
    await withinTime(this.#look(true, signal), limit).catch((error: unknown) => {
      signal.throwIfAborted();
      this.#found = { ...this.#found, unchecked: messageOf(error) };
    });
  }

  readonly job: RepeatedJob = {
    what: 'mend the backups',
    everyMs: STEP_MS,
    givesWay: true,
    step: async (signal) => {
      const { clock } = this.#parts.points;
      const isDue =
        this.#last.subject !== this.#subject || Math.abs(clock.now() - this.#last.atMs) >= this.#waitMs;
      if (!isDue || this.#parts.operations.active !== undefined) return 'skipped';
      await this.#look(false, signal);
      if (this.#isDamaged && this.#found.unchecked === undefined) {
        this.#mends += 1;
        await this.#mend(signal);
        await this.#look(false, signal);
      }
      return STEP_MS;
    },
  };

  get #isDamaged(): boolean {
    const { lostCopy, holeInStore, holeOnHost } = this.#found;
    return (lostCopy ?? holeInStore ?? holeOnHost) !== undefined;
  }

  get #belief(): StoreBelief {
    const { offsite, logUploads } = this.#parts;
    return { copy: offsite?.state.newest, log: logUploads?.uploaded };
  }

  /** A text that changes when the last check no longer applies. */
  get #subject(): string {
    const { copy, log } = this.#belief;
    return JSON.stringify([
      this.#parts.archive?.state.chain,
      log?.chain ?? copy?.clusterId,
      this.#isDamaged && copy?.id,
    ]);
  }

  get #waitMs(): number {
    const { agent, mesh, snapshots } = this.#parts.config;
    if (this.#last.failures > 0) return backoffMs(this.#last.failures - 1, FAILED_RETRY);
    if (!this.#isDamaged)
      return Math.min(
        LONGEST_INTERVAL_MS,
        UPLOADS_PER_CHECK * 1000 * (snapshots.log?.everySeconds ?? Infinity),
      );
    return this.#mends > 0
      ? backoffMs(this.#mends - 1, MEND_RETRY)
      : TURN_MS * placeAmong(agent.name, mesh.peers);
  }

  async #look(readsPieces: boolean, closing: AbortSignal): Promise<void> {
    const { clock } = this.#parts.points;
    const timeoutMs = TIMEOUT_MS.regular;
    const limit = {
      clock,
      timeoutMs,
      signal: closing,
      late: () => new AgentError('TIMED_OUT', noAnswerText(timeoutMs)),
    };
    await this.#looks.run(async () => {
      const [belief, subject] = [this.#belief, this.#subject];
      const checkedAt = new Date(clock.now()).toISOString();
      try {
        this.#found = await withTimeLimit(limit, async (signal) => ({
          ...(await this.#lookAtHost(readsPieces || this.#found.holeOnHost !== undefined, signal)),
          ...(await this.#store?.run(belief, readsPieces, signal)),
          checkedAt,
        }));
      } catch (error) {
        closing.throwIfAborted();
        this.#found = { ...this.#found, unchecked: messageOf(error).slice(0, 2048) };
      }
      const hasFailed = (this.#found.unchecked ?? this.#found.noReplay) !== undefined && this.#mends === 0;
      this.#last = {
        atMs: clock.now(),
        subject: this.#isDamaged ? this.#subject : subject,
        failures: hasFailed ? this.#last.failures + 1 : 0,
      };
      if (!this.#isDamaged) this.#mends = 0;
    });
  }

  async #lookAtHost(readsPieces: boolean, signal: AbortSignal): Promise<BackupFindings> {
    const { archive, points, histories } = this.#parts;
    const chain = archive?.state.chain;
    if (archive === undefined || chain === undefined) return {};
    const base = lastBaseOf(withoutEnded(await points.catalog.list(), histories.known?.ended ?? []), chain);
    return {
      holeOnHost: base && (await findDamagedPiece(archive.source, { chain, base, readsPieces }, signal)),
      noReplay: await this.#whyNoReplay(archive, signal),
    };
  }

  async #whyNoReplay({ keeper, state }: Archive, signal: AbortSignal): Promise<string | undefined> {
    const { catalog, launch } = this.#parts.points;
    const missingBytes = await keeper.missingForRecovery();
    if (missingBytes > 0) return `${catalog.directory} needs ${formatBytes(missingBytes)} more free space`;
    return await findPrograms(launch, state.etcdVersion, signal).then(() => undefined, messageOf);
  }

  async #mend(signal: AbortSignal): Promise<void> {
    const { archive, offsite, points, saveBase } = this.#parts;
    const { lostCopy, holeInStore, holeOnHost } = this.#found;
    points.log.warn({ lostCopy, holeInStore, holeOnHost }, 'mending the backups');
    const needsCopy = offsite !== undefined && (await this.#needsCopy(offsite.context, signal));
    if (holeOnHost !== undefined) await archive?.closePiece();
    else if (!needsCopy) return;
    const saved = await saveBase(signal);
    if (saved === undefined || !needsCopy) return;
    await pushCopy(offsite.context, saved.id, { signal, onProgress: () => undefined });
    offsite.lookNow();
  }

  /** Fills the holes in the store from this host. Returns whether it must also store a new copy. */
  async #needsCopy(context: OffsiteContext, signal: AbortSignal): Promise<boolean> {
    if (!knowsRightToWrite(context) || context.cluster().isSuperseded) return false;
    if (this.#found.lostCopy !== undefined) return true;
    for (const hole of this.#found.loss?.holes ?? [])
      if ((await this.#parts.logUploads?.refill(hole, signal)) !== true) return true;
    return false;
  }
}
