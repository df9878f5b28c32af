import { asAgentError } from '../../base/errors/agent-error.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { repeat } from '../../base/tasks/repeat.ts';
import { LATE, unlessLate, withinTime } from '../../base/time/within-time.ts';
import type { MemberList } from '../../etcd/client/grpc-calls/cluster.ts';
import type { Disagreement } from '../../formats/cluster/member-agreement.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import { CONFIRMED, contradictionOf, withContradiction } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { isReceived } from '../catalog/ranking/ranking.ts';
import { canBeLatest, withVerification } from '../catalog/verify/grade.ts';
import { answerTimeoutMs, askMembers, type Peers } from './ask-members.ts';
import type { BackupContext, SnapshotJudge } from './backup-context.ts';
import {
  describeContradiction,
  describeHashes,
  disagreementAfter,
  disagreementAmong,
  hashOfSnapshot,
  hasScope,
  isContradictedAmong,
  isDoubted,
  prevailingHash,
  type Comparison,
  type ScopedHash,
} from './compare-hashes.ts';
import { answerHash, hashMember, type HashContext } from './hash-member.ts';

/** What the agent knows about the agreement of the members. */
export interface AgreementState {
  /** Missing if the members agreed, or were not compared yet. */
  disagreement?: Disagreement;
}

interface Connection {
  readonly peers: Peers;
  /** Runs `work` with a signal that aborts when a restore begins. Does not run it during one. */
  readonly unlessRestoring: <T>(
    work: (signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ) => Promise<T | undefined>;
  /** Compares the revisions of the members. Never rejects. */
  readonly compareRevisions?: () => Promise<void>;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

type Context = HashContext &
  Pick<BackupContext, 'catalog'> & {
    /**
     * Tells whether the member of a snapshot had another revision. No equal hash ends that dispute.
     */
    readonly revisions?: { contradictionOf(manifest: SnapshotManifest): Contradiction };
  };
type Contradiction = Parameters<typeof withContradiction>[1];

const CONFIRMATION = { grade: 'hashed', by: CONFIRMED } as const;
/** How long a new snapshot waits for the other members. A later answer changes its stored manifest. */
const SNAPSHOT_WAIT_MS = 3000;
/** Pauses after the start, until a comparison had all members. Peers and etcd can start later. */
const FIRST_PAUSES_MS = [3000, 7000, 20_000, 60_000, 240_000];
/** While members disagree. Each member reads its whole database, so a larger one waits longer. */
const REPEAT_MS = 20_000;
const REPEAT_BYTES_PER_MS = 2000;
const TELL_TIMEOUT_MS = 5000;
/** The copy of a member that hangs waits this long. */
const MEMBERS_TIMEOUT_MS = 3000;

/**
 * Compares the keys of the members: for each snapshot, after the start of the agent, and regularly while
 * they disagree. Records in the manifests of this host which snapshots the other members contradict.
 */
export class MemberAgreement implements SnapshotJudge {
  readonly state: AgreementState = {};
  readonly #context: Context;
  readonly #answers = new OneAtATime();
  #lateResults: Promise<unknown> = Promise.resolve();
  #connection: Connection | undefined;
  #wake = new AbortController();
  #sizeBytes = 0;
  #hasComparedAll = false;

  constructor(context: Context) {
    this.#context = context;
  }

  readonly handlers: Pick<PeerHandlers, 'member.compare' | 'member.hash'> = {
    'member.compare': () => {
      this.compareSoon();
      return Promise.resolve({});
    },
    'member.hash': async (_peer, scope, signal) => {
      const answer = this.#connection?.unlessRestoring(
        (allowed) => this.#answers.run(() => answerHash(this.#context, scope, allowed)),
        signal,
      );
      return (await answer) ?? {};
    },
  };

  /** Compares in the background, until the signal of the connection aborts. */
  async run(connection: Connection): Promise<void> {
    const { peers, signal } = connection;
    if (peers.names.length === 0) return;
    this.#connection = connection;
    const watching = this.#watchMembers(connection);
    for (let look = 0; !signal.aborted; look += 1) {
      const wake = this.#wake.signal;
      const pauseMs = this.#pauseMs(look);
      await this.#context.clock
        .sleep(pauseMs ?? REPEAT_MS, AbortSignal.any([signal, wake]))
        .catch(() => undefined);
      if (wake.aborted) this.#wake = new AbortController();
      if (wake.aborted || pauseMs !== undefined) await this.#compare((allowed) => this.#hashNow(allowed));
    }
    await Promise.all([watching, this.#lateResults]);
  }

  compareSoon(): void {
    this.#wake.abort();
  }

  async publish(
    taken: SnapshotManifest,
    store: (manifest: SnapshotManifest) => Promise<void>,
  ): Promise<SnapshotManifest> {
    // A copy without etcd's help is often from a host that is cut off, and somebody waits for it.
    const own = taken.hasTrailer ? hashOfSnapshot(taken) : undefined;
    this.#sizeBytes = taken.sizeBytes;
    const comparing = Promise.all([
      this.#compare(() => Promise.resolve(own)),
      taken.hasTrailer ? this.#connection?.compareRevisions?.() : undefined,
    ]).then(([ofHashes]) => ofHashes);
    const comparison = await unlessLate(comparing, this.#context.clock, SNAPSHOT_WAIT_MS);
    const stored = await this.#context.catalog.list();
    const contradiction =
      comparison === undefined || comparison === LATE
        ? await this.#inheritedContradiction(taken, stored)
        : this.#contradictionIn(comparison, taken);
    const judged = withContradiction(taken, contradiction ?? this.#context.revisions?.contradictionOf(taken));
    const manifest = this.#withConfirmation(judged, taken, comparison);
    const storing = store(manifest);
    // In the same turn, so that nobody finds the snapshot before it is held back.
    if (comparison === LATE)
      this.#recordLate(
        storing.then(
          () => comparing,
          () => undefined,
        ),
        manifest,
        stored,
      );
    await storing;
    return manifest;
  }

  #pauseMs(look: number): number | undefined {
    if (this.state.disagreement !== undefined)
      return Math.max(REPEAT_MS, this.#sizeBytes / REPEAT_BYTES_PER_MS);
    return this.#hasComparedAll ? undefined : FIRST_PAUSES_MS[look];
  }

  /** Until the result is known, holds the snapshot back, and keeps the newest undisputed one from retention. */
  #recordLate(
    comparing: Promise<Comparison | undefined>,
    taken: SnapshotManifest,
    earlier: readonly SnapshotManifest[],
  ): void {
    const { catalog, clock, log } = this.#context;
    const sound = earlier.find((each) => canBeLatest(each) && !isReceived(each));
    const record = async (): Promise<void> => {
      using _lock = sound === undefined ? undefined : catalog.use(sound.id);
      const comparison = await comparing;
      if (comparison !== undefined) await this.#mark(taken, this.#contradictionIn(comparison, taken));
      else if (contradictionOf(taken) === undefined) await this.#mark(taken, undefined);
      if (comparison !== undefined && this.#confirms(comparison, taken))
        await catalog.recordVerification(taken.id, CONFIRMATION);
    };
    const recording = record().catch((error: unknown) => {
      log.warn({ id: taken.id, err: error }, 'cannot record the comparison with the other members');
    });
    // `askMembers` asks twice at most, and hashes the local member in between.
    const limit = { clock, timeoutMs: 3 * answerTimeoutMs(taken.sizeBytes), what: 'the comparison' };
    const ended = withinTime(recording, limit).catch((error: unknown) => {
      log.warn(
        { id: taken.id, err: error },
        'the snapshot is used without the comparison with the other members',
      );
    });
    catalog.heldBack.hold(taken.id, ended);
    this.#lateResults = this.#lateResults.then(() => recording);
  }

  /** The member list costs little, and the next comparison of a large database can be an hour away. */
  async #watchMembers({ unlessRestoring, signal }: Connection): Promise<void> {
    const step = async (): Promise<void> => {
      if (this.state.disagreement !== undefined)
        await unlessRestoring((allowed) => this.#forgetFormerMembers(allowed), signal);
    };
    await repeat({ what: 'check which members have left', everyMs: REPEAT_MS, step }, this.#context, signal)
      .ended;
  }

  /** No comparison can end a disagreement with a member that has left. */
  async #forgetFormerMembers(signal: AbortSignal): Promise<void> {
    const known = this.state.disagreement;
    if (known === undefined) return;
    const list = await this.#members(signal);
    if (list === undefined || this.state.disagreement !== known) return;
    const remaining = disagreementAmong(known, list);
    if (remaining !== undefined) {
      this.state.disagreement = remaining;
      return;
    }
    delete this.state.disagreement;
    this.#context.log.info({ found: describeHashes(known) }, 'the members that disagreed have left');
    this.compareSoon();
  }

  /** Returns `undefined` if the local member does not answer. */
  async #members(signal = new AbortController().signal): Promise<MemberList | undefined> {
    const { etcd, clock } = this.#context;
    const limit = { clock, timeoutMs: MEMBERS_TIMEOUT_MS, what: 'the member list' };
    return await withinTime(etcd.members(signal), limit).catch(() => undefined);
  }

  async #hashNow(signal: AbortSignal): Promise<ScopedHash | undefined> {
    const status = await this.#context.etcd.status(signal);
    this.#sizeBytes = status.dbSizeBytes;
    return await hashMember(this.#context, status, { revision: status.revision }, signal);
  }

  /** Never rejects. Returns `undefined` if there was nothing to compare with. */
  async #compare(
    ownHash: (signal: AbortSignal) => Promise<ScopedHash | undefined>,
  ): Promise<Comparison | undefined> {
    if (this.#connection === undefined) return undefined;
    const { peers, unlessRestoring, signal: closing } = this.#connection;
    try {
      return await unlessRestoring(async (signal) => {
        const own = await ownHash(signal);
        if (own !== undefined) await this.#forgetFormerMembers(signal);
        const sizeBytes = this.#sizeBytes;
        const comparison = own && (await askMembers(this.#context, { own, peers, sizeBytes, signal }));
        if (comparison === undefined) return undefined;
        this.#note(comparison, peers, closing);
        await this.#markStored(comparison);
        return comparison;
      }, closing);
    } catch (error) {
      const { code, message } = asAgentError(error);
      this.#context.log.debug({ code, problem: message }, 'cannot compare the members');
      return undefined;
    }
  }

  /** Tells the peers about a change, so that they need not wait for their next snapshot. */
  #note(comparison: Comparison, peers: Peers, signal: AbortSignal): void {
    const { log } = this.#context;
    const before = this.state.disagreement;
    const after = disagreementAfter(comparison, before);
    if (after === undefined) delete this.state.disagreement;
    else this.state.disagreement = after;
    this.#hasComparedAll ||= comparison.hashes.length > peers.names.length;
    if ((before === undefined) === (after === undefined)) return;
    if (after === undefined) log.info({ revision: comparison.revision }, 'the members agree again');
    else log.error({ found: describeHashes(after), minority: after.minority }, 'the members disagree');
    for (const name of peers.names)
      peers.call(name, 'member.compare', {}, { timeoutMs: TELL_TIMEOUT_MS, signal }).catch(() => undefined);
  }

  /**
   * Clears the stored snapshots with the hash of the majority, and marks those with a hash of the minority.
   * Any other one can be from an earlier cluster with the same ID.
   */
  async #markStored(comparison: Comparison): Promise<void> {
    if (prevailingHash(comparison, this.state.disagreement) === undefined) return;
    for (const manifest of await this.#context.catalog.list()) {
      const hashed = hashOfSnapshot(manifest);
      if (hashed === undefined || !hasScope(hashed, comparison)) continue;
      if (comparison.hashes.some(({ hash }) => hash === hashed.hash))
        await this.#mark(manifest, this.#contradictionIn(comparison, manifest));
    }
  }

  async #mark(manifest: SnapshotManifest, ofHashes: Contradiction): Promise<void> {
    const contradiction = ofHashes ?? this.#context.revisions?.contradictionOf(manifest);
    if ((contradiction === undefined) === (contradictionOf(manifest) === undefined)) return;
    await this.#context.catalog.recordContradiction(manifest.id, contradiction);
  }

  #withConfirmation(
    judged: SnapshotManifest,
    taken: SnapshotManifest,
    comparison: Comparison | typeof LATE | undefined,
  ): SnapshotManifest {
    return comparison !== LATE && comparison !== undefined && this.#confirms(comparison, taken)
      ? withVerification(judged, { ...CONFIRMATION, at: comparison.at })
      : judged;
  }

  #confirms(comparison: Comparison, taken: SnapshotManifest): boolean {
    const prevailing = prevailingHash(comparison, this.state.disagreement);
    const equal = comparison.hashes.filter(({ hash }) => hash === prevailing);
    return equal.length > 1 && this.#contradictionIn(comparison, taken) === undefined;
  }

  /** A comparison at an earlier revision says something about the member, and so about its snapshot. */
  #contradictionIn(comparison: Comparison, manifest: SnapshotManifest): Contradiction {
    const hashed = hashOfSnapshot(manifest);
    const { hash } =
      hashed !== undefined && hasScope(hashed, comparison)
        ? hashed
        : (comparison.hashes.find(({ memberId }) => memberId === manifest.memberId) ?? {});
    if (hash === prevailingHash(comparison, this.state.disagreement)) return undefined;
    return { found: describeContradiction(comparison, hash), at: comparison.at };
  }

  /** A contradiction passes to a new snapshot, until the members that made it have left the cluster. */
  async #inheritedContradiction(
    taken: SnapshotManifest,
    stored: readonly SnapshotManifest[],
  ): Promise<Contradiction> {
    const known = this.#knownContradiction(taken, stored);
    if (known === undefined) return undefined;
    const list = await this.#members();
    if (list === undefined || list.clusterId !== taken.clusterId) return known;
    return isContradictedAmong(known.found, list) ? known : undefined;
  }

  /** A member that was contradicted stays so while the other hosts are gone, also after a restart. */
  #knownContradiction(taken: SnapshotManifest, stored: readonly SnapshotManifest[]): Contradiction {
    const { clusterId, memberId, takenAt } = taken;
    if (memberId === undefined) return undefined;
    const known = this.state.disagreement;
    if (known !== undefined && known.clusterId === clusterId && isDoubted(known, memberId)) {
      const own = known.hashes.find((each) => each.memberId === memberId);
      return { found: describeContradiction(known, own?.hash), at: known.at };
    }
    const previous = stored.find((each) => each.clusterId === clusterId && each.memberId === memberId);
    const found = previous && contradictionOf(previous);
    return found === undefined ? undefined : { found, at: takenAt };
  }
}
