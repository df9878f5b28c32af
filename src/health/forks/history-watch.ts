import { chainOfLog } from '../../backup/archive/choose-start.ts';
import { compareEnd } from '../../backup/archive/compare-end.ts';
import type { LogArchive } from '../../backup/archive/log-archive.ts';
import { chainOf, hasSameName, madeUpOrigin } from '../../backup/archive/piece-names.ts';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import { isEtcd34, logStartOf } from '../../backup/catalog/ranking/base-index.ts';
import { isReceived } from '../../backup/catalog/ranking/ranking.ts';
import { canBeLatest } from '../../backup/catalog/verify/grade.ts';
import type { AppliedEntries } from '../../backup/take/backup-context.ts';
import { lookAt } from '../../base/disks/directory-access.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { readOrigin } from '../../etcd/wal/read/read-beginning.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import {
  compareHistories,
  historyIdOf,
  withoutEnded,
  type CommittedEnd,
  type EndComparison,
  type EndedHistory,
  type HistoryAnnouncement,
  type KnownHistories,
  type SnapshotHistory,
} from '../../formats/cluster/history.ts';
import type { ChainId } from '../../formats/log/log-piece.ts';
import { isPointSnapshot } from '../../formats/snapshot/point-snapshot.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { quorumOfMember } from '../assessment/members/member-quorum.ts';
import { historiesAfter, mergeEnded, originToAdopt, recordOfEnd } from '../history/ended-histories.ts';
import type { LineageStore } from '../history/lineage-store.ts';
import { readMember } from '../survey/read-member.ts';

interface WatchParts {
  readonly walDir: string;
  readonly archive: LogArchive | undefined;
  readonly catalog: Catalog;
  readonly history: LineageStore;
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  readonly stray: { isStray(signal: AbortSignal): Promise<boolean> };
  readonly clock: Clock;
  readonly log: Log;
}

const LOOK_TIMEOUT_MS = 5000;

/** Records which history the member is in and which ones have ended, and tells new snapshots. */
export class HistoryWatch {
  /** Returns the work that can replace the files of the member now. */
  runningWork: () => 'start' | 'restore' | 'rejoin' | undefined = () => 'start';
  readonly #parts: WatchParts;
  readonly #changes = new OneAtATime();
  #hasRejoined = false;

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  get known(): KnownHistories | undefined {
    return this.#parts.history.record.histories;
  }

  /** Whether `observe` can find a change. Reads no file. */
  hasNews(): boolean {
    const { archive, history } = this.#parts;
    this.#hasRejoined ||= this.runningWork() === 'rejoin';
    if (archive !== undefined) {
      const { chain, isCurrent = false } = archive.state;
      return isCurrent && chain !== undefined && (this.#hasRejoined || !this.#isRecorded(chain));
    }
    const { log } = history.record;
    if (log === undefined) return false;
    const origin = log.origin === 'removed' ? undefined : log.origin;
    return this.#hasRejoined || !this.#isRecorded(chainOfLog({ ...log, origin }, this.known));
  }

  /** Records the history of the member. Returns false if it has no quorum, and so proves nothing. */
  async observe(signal: AbortSignal): Promise<boolean> {
    return await this.#changes.run(() => this.#observe(orTimeout(signal, LOOK_TIMEOUT_MS)));
  }

  /** Returns the snapshots, except those of histories that the operator has given up. */
  async wantedSnapshots(): Promise<SnapshotManifest[]> {
    return withoutEnded(await this.#parts.catalog.list(), this.#accepted);
  }

  async isPresent(manifest: SnapshotManifest): Promise<boolean> {
    await this.observe(AbortSignal.timeout(LOOK_TIMEOUT_MS)).catch(() => false);
    return withoutEnded([manifest], this.known?.ended ?? []).length > 0;
  }

  async historyOf(
    taken: SnapshotManifest,
    applied: AppliedEntries | undefined,
  ): Promise<SnapshotHistory | undefined> {
    const signal = AbortSignal.timeout(2 * LOOK_TIMEOUT_MS);
    try {
      // A member without a status would only delay the copy that a restore waits for.
      if (applied !== undefined) await this.observe(signal).catch(() => false);
      const placed = applied && (await this.#placeInLog(taken, applied, signal));
      const { clusterId, ...history } = placed ?? chainOfLog(await this.#readLog(signal), this.known);
      const replaces = this.#accepted.map(historyIdOf);
      return clusterId === taken.clusterId
        ? { ...history, ...(replaces.length > 0 && { replaces }) }
        : undefined;
    } catch (error) {
      this.#parts.log.warn(
        { id: taken.id, problem: messageOf(error) },
        'cannot find the history of a snapshot',
      );
      return undefined;
    }
  }

  /** Returns what to tell the peers. `undefined` without quorum. */
  async announcement(signal: AbortSignal): Promise<HistoryAnnouncement | undefined> {
    if (!(await this.observe(signal))) return undefined;
    const { leaderId, raftTerm: term } = await this.#parts.etcd.status(signal);
    return leaderId === undefined ? undefined : this.known && { ...this.known, leaderId, term };
  }

  /** Takes over what a peer knows, if its member has the same leader. */
  async learn(peer: HistoryAnnouncement, signal: AbortSignal): Promise<void> {
    const own = await this.announcement(signal);
    if (
      own?.leaderId !== peer.leaderId ||
      own.term !== peer.term ||
      own.present.clusterId !== peer.present.clusterId
    )
      return;
    await this.#change(async (known) => {
      const origin = originToAdopt(known, peer);
      if (origin === undefined) return { ...known, ended: mergeEnded(known.ended, peer.ended) };
      // Other hosts and the store can have files with the former name. They are no other history.
      const isAlias =
        known.present.origin !== undefined && !peer.ended.some((each) => hasSameName(each, known.present));
      const former = isAlias
        ? [{ ...this.#endOf(known.present, 0), sinceAt: this.#now, isAccepted: true }]
        : [];
      return {
        present: await this.#rename(known, origin),
        ended: mergeEnded(known.ended, peer.ended, former),
      };
    });
  }

  /** Compares the member's log with an entry that another source has, and records a fork. */
  async compare(end: CommittedEnd, signal: AbortSignal): Promise<EndComparison> {
    const { archive } = this.#parts;
    const found = archive === undefined ? 'unknown' : await compareEnd(archive, end, signal);
    if (found === 'forked') await this.#fork(end);
    if (found !== 'unknown') return found;
    // Another comparison can have found the fork meanwhile.
    await this.observe(signal);
    return this.known?.ended.some((each) => hasSameName(each, end)) === true ? 'forked' : found;
  }

  /** Begins a new history, because the cluster lacks an entry that the store or a peer has. */
  async #fork(end: CommittedEnd): Promise<void> {
    await this.observe(AbortSignal.timeout(LOOK_TIMEOUT_MS));
    await this.#change(async (known) => {
      const { present } = known;
      if (compareHistories(present, end) === 'other') return known;
      const ended = mergeEnded(known.ended, [this.#endOf(end, end.revision)]);
      const hasOwnName = present.origin !== undefined && end.origin === undefined;
      return { present: hasOwnName ? present : await this.#rename(known, madeUpOrigin()), ended };
    });
  }

  /** Gives up all ended histories, and these ones. */
  async accept(others: readonly EndedHistory[]): Promise<void> {
    await this.#change((known) => ({
      ...known,
      ended: mergeEnded(known.ended, others).map((each) => ({ ...each, isAccepted: true })),
    }));
  }

  get #accepted(): EndedHistory[] {
    return (this.known?.ended ?? []).filter(({ isAccepted }) => isAccepted);
  }

  get #now(): string {
    return new Date(this.#parts.clock.now()).toISOString();
  }

  #endOf(present: ChainId, revision: number): EndedHistory {
    return recordOfEnd({ ...present, revision }, present, this.#now);
  }

  #isRecorded(chain: ChainId): boolean {
    return hasSameName(chain, this.known?.present);
  }

  async #observe(signal: AbortSignal): Promise<boolean> {
    const { archive, catalog, history } = this.#parts;
    const chain = this.runningWork() === undefined ? await this.#currentChain(signal) : undefined;
    if (chain === undefined || this.runningWork() !== undefined) return false;
    if (!this.#isRecorded(chain)) {
      const present = { ...chain, logOrigin: (await this.#readLog(signal)).origin };
      const files = {
        pieces: (await archive?.source.list({}, signal)) ?? [],
        snapshots: await catalog.list(),
      };
      const { generations, histories: known } = history.record;
      await this.#record(
        historiesAfter({
          ...files,
          known,
          present,
          generations,
          hasRejoined: this.#hasRejoined,
          at: this.#now,
        }),
      );
    }
    this.#hasRejoined = false;
    return true;
  }

  async #currentChain(signal: AbortSignal): Promise<ChainId | undefined> {
    const { archive, etcd, stray } = this.#parts;
    if (archive !== undefined) {
      await archive.lookNow(signal);
      return archive.state.isCurrent === true ? archive.state.chain : undefined;
    }
    const { status, member } = (await readMember(etcd, signal).catch(() => undefined)) ?? {};
    if (status === undefined || quorumOfMember(member) !== 'yes') return undefined;
    const log = await this.#readLog(signal, status.raftAppliedIndex);
    if (log.clusterId !== status.clusterId || (await stray.isStray(signal))) return undefined;
    return chainOfLog(log, this.known);
  }

  async #readLog(signal: AbortSignal, appliedIndex = Infinity): Promise<ChainId> {
    const { walDir } = this.#parts;
    const { clusterId } = await readLogIdentity(walDir, signal);
    const beginning = await lookAt(walDir, () => readOrigin(walDir, appliedIndex, signal));
    if (beginning === undefined) throw new Error('the log of the member has no committed request yet');
    return chainOf({ clusterId, ...beginning });
  }

  async #placeInLog(
    taken: SnapshotManifest,
    { first, last }: AppliedEntries,
    signal: AbortSignal,
  ): Promise<(ChainId & SnapshotHistory) | undefined> {
    const { archive } = this.#parts;
    const chain = archive?.state.isContinued === true ? archive.state.chain : undefined;
    if (archive === undefined || chain === undefined) return undefined;
    if (isEtcd34(taken) && last === undefined) return chain;
    const index = Math.max(logStartOf(taken).afterIndex, first);
    const link = await archive.linkAt(index, signal);
    return { ...chain, index, link, ...((last ?? 0) > index && { lastIndex: last }) };
  }

  async #change(change: (known: KnownHistories) => KnownHistories | Promise<KnownHistories>): Promise<void> {
    await this.#changes.run(async () => {
      if (this.known !== undefined) await this.#record(await change(this.known));
    });
  }

  /** Gives the files of the member's history another origin. They are all part of the new one. */
  async #rename({ present, ended }: KnownHistories, origin: string): Promise<KnownHistories['present']> {
    const { archive, catalog } = this.#parts;
    // Only the pieces prove that the member continues the snapshots of this host.
    for (const manifest of archive === undefined ? [] : withoutEnded(await catalog.list(), ended)) {
      const { id, clusterId, history } = manifest;
      const isOwn = clusterId === present.clusterId && history?.index !== undefined && !isReceived(manifest);
      if (isOwn && history.origin === present.origin)
        await catalog.recordHistory(id, { history: { ...history, origin } });
    }
    await archive?.rename(origin);
    return { ...present, origin };
  }

  /** Marks the last snapshots of each new ended history first, so that retention keeps them. */
  async #record({ present, ended: all }: KnownHistories): Promise<void> {
    const { catalog, history, log } = this.#parts;
    const ended = all.filter((each) => !hasSameName(each, present));
    const isNew = (one: EndedHistory): boolean => !this.known?.ended.some((each) => hasSameName(each, one));
    for (const one of ended.filter((each) => each.revision > 1 && isNew(each))) {
      const own = (await catalog.list()).filter(
        (each) => !isPointSnapshot(each) && each.grade !== 'failed' && compareHistories(each, one) === 'same',
      );
      for (const last of new Set([own[0], own.find(canBeLatest)]))
        if (last !== undefined) await catalog.recordHistory(last.id, { endsHistory: true });
      log.warn(
        { history: historyIdOf(one), revision: one.revision },
        'the cluster does not continue a history',
      );
    }
    await history.recordHistories({ present, ended });
  }
}
