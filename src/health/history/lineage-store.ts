import { join } from 'node:path';
import type { Lineage } from '../../backup/catalog/ranking/ranking.ts';
import { snapshotRelation, type SnapshotPosition } from '../../backup/histories/ancestry.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { copyFromPeer, requireStateFile, setAsideCommand } from '../../base/files/state-file.ts';
import {
  lineageRecord,
  type Generation,
  type KnownMember,
  type LineageRecord,
  type MemberIdentity,
} from '../../formats/cluster/generation.ts';
import { openHistories, type EndedHistory, type KnownHistories } from '../../formats/cluster/history.ts';
import type { UndoDecision } from '../../formats/recovery/plan.ts';
import { mergeGenerations, withoutOperations } from './merge-generations.ts';

/** A generation whose parent cluster is known. */
export type RevocableGeneration = UndoDecision['undoes'];

/**
 * The restore history and the last known members of this host's cluster, in
 * `<stateDir>/lineage.json`.
 */
export class LineageStore {
  readonly #path: string;
  readonly #listeners = new Set<() => void>();
  #record: LineageRecord;
  #changes: Promise<void> = Promise.resolve();

  private constructor(path: string, record: LineageRecord) {
    this.#path = path;
    this.#record = record;
  }

  /** @throws {AgentError} `STATE_DAMAGED` as `requireStateFile`. */
  static async open(stateDir: string): Promise<LineageStore> {
    const path = join(stateDir, 'lineage.json');
    // Without the history, the agent would lift the fence of a superseded member.
    const wayOut = `${copyFromPeer(path)}. If there is no other host, run ${setAsideCommand(path)}, and name the snapshot in the next restore`;
    const record = await requireStateFile(path, lineageRecord, wayOut);
    return new LineageStore(path, record ?? { version: 1, generations: [] });
  }

  get record(): LineageRecord {
    return this.#record;
  }

  /** Returns the relation of a snapshot to this host's cluster. */
  relationOf(manifest: SnapshotPosition): Lineage {
    const { clusterId, generations, histories } = this.#record;
    return snapshotRelation(manifest, clusterId, generations, histories?.ended);
  }

  /** The ended histories about which the operator must decide. A restore is such a decision. */
  get openHistories(): EndedHistory[] {
    const { clusterId, generations, histories } = this.#record;
    const isRestored = generations.some(
      (each) => each.clusterId === clusterId && each.parentClusterId === histories?.present.clusterId,
    );
    return isRestored ? [] : openHistories(histories);
  }

  async recordHistories(histories: KnownHistories): Promise<void> {
    await this.#change((record) =>
      JSON.stringify(record.histories) === JSON.stringify(histories) ? record : { ...record, histories },
    );
  }

  async recordDisputes(disputes: LineageRecord['disputes']): Promise<void> {
    await this.#change((record) => ({ ...record, disputes }));
  }

  /** Stores the cluster of the running member, for use when etcd is stopped. */
  async recordCluster(clusterId: string, members: readonly KnownMember[]): Promise<void> {
    const seen = members.map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
      ...(id === undefined ? {} : { id }),
      name,
      peerUrls,
      clientUrls,
      ...(isLearner === undefined ? {} : { isLearner }),
    }));
    await this.#change((record) => {
      const isKnown = JSON.stringify(record.members) === JSON.stringify(seen);
      return record.clusterId === clusterId && isKnown ? record : { ...record, clusterId, members: seen };
    });
  }

  /** Stores the beginning of the running member's log, to tell it from a new log with the same IDs. */
  async recordLog(log: NonNullable<LineageRecord['log']>): Promise<void> {
    await this.#change((record) =>
      JSON.stringify(record.log) === JSON.stringify(log) ? record : { ...record, log },
    );
  }

  /**
   * Stores the start of the member's log, to tell it from one that a leader filled after a loss.
   */
  async recordLogStart(logStart: LineageRecord['logStart']): Promise<void> {
    await this.#change((record) =>
      JSON.stringify(record.logStart) === JSON.stringify(logStart) ? record : { ...record, logStart },
    );
  }

  /** Stores the member on the host of another agent, for use when that agent is unreachable. */
  async recordPeer(agent: string, identity: MemberIdentity): Promise<void> {
    await this.#change((record) => {
      const known = record.peers?.[agent];
      const isKnown = known?.clusterId === identity.clusterId && known.memberId === identity.memberId;
      return isKnown ? record : { ...record, peers: { ...record.peers, [agent]: identity } };
    });
  }

  /**
   * Calls `listener` after each change of the generations. Returns a function that removes the
   * listener.
   */
  onGenerationsChanged(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  /**
   * Adds a finished operation. Keeps a known revocation, because other hosts may have undone the
   * operation already.
   */
  async add(generation: Generation): Promise<void> {
    await this.#change((record) => {
      const { operation, clusterId } = generation;
      const known = record.generations.find((one) => one.operation === operation);
      const kept =
        known?.revokedBy === undefined ? generation : { ...generation, revokedBy: known.revokedBy };
      return { ...record, clusterId, generations: [...others(record, operation), kept] };
    });
    this.#notify();
  }

  /**
   * Records that the undo `by` returned this host to the parent cluster. Members of the undone
   * cluster are superseded.
   */
  async revoke(generation: RevocableGeneration, by: string): Promise<void> {
    await this.#change((record) => {
      const { operation, parentClusterId } = generation;
      const known = record.generations.find((one) => one.operation === operation) ?? generation;
      const revoked = { ...known, revokedBy: by };
      return { ...record, clusterId: parentClusterId, generations: [...others(record, operation), revoked] };
    });
    this.#notify();
  }

  /**
   * Adds generations from a peer. Of a known operation, only the revocation is added.
   *
   * @returns The changed generations, after they are on disk.
   */
  async learn(generations: readonly Generation[]): Promise<readonly Generation[]> {
    let added: readonly Generation[] = [];
    await this.#change((record) => {
      const credible = withoutOperations(generations, record.rejected ?? []);
      const merged = mergeGenerations(record.generations, credible);
      added = merged.changed;
      return added.length === 0 ? record : { ...record, generations: merged.generations };
    });
    if (added.length > 0) this.#notify();
    return added;
  }

  /**
   * Removes an operation from the history, and ignores later reports about it. For an operation that
   * never took place.
   */
  async reject(operation: string): Promise<void> {
    await this.#change((record) => {
      const rejected = [...new Set([...(record.rejected ?? []), operation])];
      return { ...record, rejected, generations: withoutOperations(record.generations, rejected) };
    });
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Runs changes one after the other, because a peer can send generations during a write. */
  async #change(change: (record: LineageRecord) => LineageRecord): Promise<void> {
    const changed = this.#changes.then(async () => {
      const record = change(this.#record);
      if (record === this.#record) return;
      await writeTextDurably(this.#path, `${JSON.stringify(record, undefined, 2)}\n`);
      this.#record = record;
    });
    this.#changes = changed.catch(() => undefined);
    await changed;
  }
}

function others({ generations }: LineageRecord, operation: string): Generation[] {
  return generations.filter((one) => one.operation !== operation);
}
