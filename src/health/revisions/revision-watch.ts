import type { LogArchive } from '../../backup/archive/log-archive.ts';
import { RevisionTrail, type RevisionSample } from '../../backup/archive/revision-trail.ts';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import type { Peers } from '../../backup/take/ask-members.ts';
import { contradictionText } from '../../backup/take/compare-hashes.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { readLinearizably } from '../../etcd/client/cluster-reads.ts';
import type {
  MemberDispute,
  MemberRevision,
  RevisionAnswer,
  RevisionQuestion,
} from '../../formats/cluster/member-agreement.ts';
import { disputeOfSnapshot } from '../../formats/snapshot/member-dispute.ts';
import { contradictionOf } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { LineageStore } from '../history/lineage-store.ts';
import {
  areComparable,
  differs,
  disputesAfter,
  disputesAmong,
  isEqual,
  isOutvoted,
  type AgentRevision,
  type RevisionComparison,
} from './compare-revisions.ts';

interface WatchParts {
  readonly agent: string;
  readonly etcd: Pick<EtcdClient, 'status' | 'range' | 'members'>;
  readonly archive: LogArchive | undefined;
  readonly catalog: Catalog;
  readonly history: LineageStore;
  readonly clock: Clock;
  readonly log: Log;
}

type Sample = RevisionSample & Omit<RevisionQuestion, 'index'>;

const MEMBER_TIMEOUT_MS = 2000;
const PEER_TIMEOUT_MS = 5000;
/** Two looks at the log of a busy member, which give it a checkpoint after the entry of a peer. */
const NEXT_CHECKPOINT_MS = 1200;
/** A tie disputes both sides, so a member that could decide it is asked again. */
const TIE_ATTEMPTS = 3;

/** Finds the members that have another revision than the others after the same entry. */
export class RevisionWatch {
  /**
   * The members whose revision the last comparison found equal to that of this one, and this one.
   */
  equalIds: readonly string[] = [];
  /** Set when the mesh is open. */
  peers: Peers | undefined;
  readonly #parts: WatchParts;
  readonly #comparisons = new OneAtATime();
  /** The last entry at which each member was confirmed, by cluster ID and member ID. */
  readonly #agreed = new Map<string, number>();

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** Answers `member.revision`. */
  async answer(question: RevisionQuestion, signal: AbortSignal): Promise<RevisionAnswer> {
    const { clusterId, memberId, leaderId, term, index } = question;
    const own = await this.#sample(signal);
    if (own?.clusterId !== clusterId || own.leaderId !== leaderId || own.term !== term) return {};
    return {
      found: await this.#revisionAt(index, own, signal),
      agreedIndex: this.#agreed.get(clusterId + memberId),
    };
  }

  /** Compares the members, and records the disputes. A member that cannot tell changes nothing. */
  async compare(signal: AbortSignal): Promise<void> {
    const { peers } = this;
    if (peers === undefined || peers.names.length === 0) return;
    await this.#comparisons.run(async () => {
      let comparison = await this.#ask(peers, signal);
      for (let count = 1; count < TIE_ATTEMPTS && this.#isNewTie(comparison); count += 1) {
        await this.#parts.clock.sleep(NEXT_CHECKPOINT_MS, signal);
        comparison = (await this.#ask(peers, signal)) ?? comparison;
      }
      if (comparison !== undefined) await this.#record(await this.#judge(comparison, signal));
      await this.#markStored();
    });
  }

  /** Returns what the manifest of a snapshot must record, if its member is disputed. */
  contradictionOf(manifest: SnapshotManifest): { readonly found: string; readonly at: string } | undefined {
    const dispute = disputeOfSnapshot([this.#parts.history.record], manifest);
    return dispute && { found: contradictionText(dispute.found, dispute.against), at: dispute.at };
  }

  get #known(): readonly MemberDispute[] {
    return this.#parts.history.record.disputes ?? [];
  }

  /**
   * After a linearizable read, a member has applied all that it had committed before. The applied
   * index would not do: it is too low after a start, and after a snapshot from the leader. A
   * learner and a member that is slow or has no quorum give no sample.
   */
  async #sample(closing: AbortSignal): Promise<Sample | undefined> {
    const { etcd } = this.#parts;
    const signal = orTimeout(closing, MEMBER_TIMEOUT_MS);
    try {
      const before = await etcd.status(signal);
      if (before.isLearner || before.leaderId === undefined) return undefined;
      await readLinearizably(etcd, signal);
      // etcd reads the revision of a status before its indices.
      const {
        clusterId,
        memberId,
        leaderId,
        raftTerm: term,
        raftIndex,
        revision,
      } = await etcd.status(signal);
      if (clusterId !== before.clusterId || leaderId !== before.leaderId || raftIndex < before.raftIndex)
        return undefined;
      return {
        clusterId,
        memberId,
        leaderId,
        term,
        revision,
        fromIndex: before.raftIndex,
        toIndex: raftIndex,
      };
    } catch {
      closing.throwIfAborted();
      return undefined;
    }
  }

  #trailOf({ clusterId }: Sample): RevisionTrail | undefined {
    const { isCurrent, chain, trail } = this.#parts.archive?.state ?? {};
    return isCurrent === true && chain?.clusterId === clusterId ? trail : undefined;
  }

  async #revisionAt(index: number, own: Sample, signal: AbortSignal): Promise<MemberRevision | undefined> {
    const trail = this.#trailOf(own);
    let bounds = (trail ?? new RevisionTrail()).boundsAt(index, own);
    if (trail !== undefined && bounds?.atLeast !== bounds?.atMost) {
      await this.#parts.clock.sleep(NEXT_CHECKPOINT_MS, signal);
      bounds = trail.boundsAt(index, own);
    }
    return bounds && { ...bounds, memberId: own.memberId, origin: this.#originOf(own) };
  }

  #originOf({ clusterId }: Sample): string | undefined {
    const { archive, history } = this.#parts;
    const chain = archive?.state.chain ?? history.record.histories?.present;
    return chain?.clusterId === clusterId ? chain.origin : undefined;
  }

  async #ask({ names, call }: Peers, signal: AbortSignal): Promise<RevisionComparison | undefined> {
    const sample = await this.#sample(signal);
    if (sample === undefined) this.equalIds = [];
    if (sample === undefined) return undefined;
    const { clusterId, memberId, leaderId, term, fromIndex, toIndex } = sample;
    const index = (fromIndex === toIndex ? undefined : this.#trailOf(sample)?.last?.index) ?? toIndex;
    const question = { clusterId, memberId, leaderId, term, index };
    const askPeer = async (agent: string): Promise<AgentRevision[]> => {
      const answer = call(agent, 'member.revision', question, { timeoutMs: PEER_TIMEOUT_MS, signal });
      const { found, agreedIndex = 0 } = await answer.catch((): RevisionAnswer => ({}));
      // The agent of a member has often started again together with it.
      if (agreedIndex > (this.#agreed.get(clusterId + memberId) ?? 0))
        this.#agreed.set(clusterId + memberId, agreedIndex);
      return found === undefined ? [] : [{ ...found, agent }];
    };
    const [own, ...answers] = await Promise.all([
      this.#revisionAt(index, sample, signal),
      ...names.map(askPeer),
    ]);
    signal.throwIfAborted();
    const others = answers.flat().filter((each) => own !== undefined && areComparable(own, each));
    const all = own === undefined ? [] : [{ ...own, agent: this.#parts.agent }, ...others];
    this.equalIds = [
      memberId,
      ...others.filter((each) => own && isEqual(own, each)).map((each) => each.memberId),
    ];
    // Two agents can be configured for the same member.
    const revisions = all
      .filter((each, place) => all.findIndex((other) => other.memberId === each.memberId) === place)
      .sort((a, b) => (a.agent < b.agent ? -1 : 1));
    return { clusterId, index, at: new Date(this.#parts.clock.now()).toISOString(), revisions };
  }

  #isNewTie(comparison: RevisionComparison | undefined): boolean {
    if (comparison === undefined || this.#isOpenIn(comparison.clusterId)) return false;
    const { revisions } = comparison;
    const isTie = revisions.every((each) => !isOutvoted(each, revisions));
    return isTie && revisions.some((one) => revisions.some((other) => differs(one, other)));
  }

  #isOpenIn(clusterId: string): boolean {
    return this.#known.some((each) => each.clusterId === clusterId && each.endedAt === undefined);
  }

  async #judge(comparison: RevisionComparison, signal: AbortSignal): Promise<MemberDispute[]> {
    const { clusterId, index, at } = comparison;
    const agreedIndexOf = (id: string): number => this.#agreed.get(clusterId + id) ?? 0;
    const { disputes, confirmed } = disputesAfter(comparison, this.#known, agreedIndexOf);
    for (const id of confirmed) this.#agreed.set(clusterId + id, index);
    if (!this.#isOpenIn(clusterId)) return disputes;
    const list = await this.#parts.etcd.members(orTimeout(signal, MEMBER_TIMEOUT_MS)).catch(() => undefined);
    return list
      ? disputesAmong(disputes, { ...list, memberIds: list.members.map(({ id }) => id) }, at)
      : disputes;
  }

  async #record(disputes: MemberDispute[]): Promise<void> {
    const { history, archive, log } = this.#parts;
    const known = this.#known.map((each) => JSON.stringify(each));
    const changed = disputes.filter((each) => !known.includes(JSON.stringify(each)));
    if (changed.length === 0 && disputes.length === known.length) return;
    await history.recordDisputes(disputes);
    for (const { agent, found, endedAt } of changed) {
      if (endedAt === undefined) log.error({ found, disputed: agent }, 'the members disagree');
      else log.info({ disputed: agent }, 'the dispute about a member has ended');
    }
    // The store can have wrong checkpoints from before, and the only base can be disputed.
    if (changed.some(({ agent, isOutvoted: isLost }) => isLost && agent !== this.#parts.agent))
      archive?.doubt(archive.state.lastIndex ?? 0);
  }

  /** A mark stays with each copy, and cannot be taken back. So a tie marks only new snapshots. */
  async #markStored(): Promise<void> {
    const { catalog, history } = this.#parts;
    const { clusterId = '' } = history.record;
    if (!this.#isOpenIn(clusterId)) return;
    for (const manifest of await catalog.list()) {
      if (
        contradictionOf(manifest) === undefined &&
        disputeOfSnapshot([history.record], manifest)?.isOutvoted
      )
        await catalog.recordContradiction(manifest.id, this.contradictionOf(manifest));
    }
  }
}
