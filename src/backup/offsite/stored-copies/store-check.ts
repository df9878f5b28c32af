import type { ChainId } from '../../../formats/log/log-piece.ts';
import type { BackupFindings } from '../../../formats/log/log-status.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { continuationOf, holeText, lastBaseOf, withinReadLimit, type Hole } from '../../archive/find-hole.ts';
import { logStartOf } from '../../catalog/ranking/base-index.ts';
import { undatedKind } from '../../catalog/ranking/dates.ts';
import type { InSession } from '../../stores/thread/kept-session.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import { readTrustInStore } from '../signatures/copy-trust.ts';
import { canBeOf, type OffsiteContext } from '../store/offsite-context.ts';
import { listPieces, type StoredPiece } from '../stored-log/list-pieces.ts';
import { parsePieceName } from '../stored-log/piece-names.ts';
import { windowFor } from '../stored-log/stored-window.ts';
import { hasAllDataOf } from './choose-copy.ts';
import { isTrusted, isUsable, listLiveCopies, type OffsiteCopies } from './list-copies.ts';

/** What this host believes that the store has. */
export interface StoreBelief {
  readonly copy: SnapshotManifest | undefined;
  /** A base of this chain, and all entries from there to `lastIndex`. */
  readonly log: { readonly chain: ChainId; readonly lastIndex: number } | undefined;
}

export interface StoreLoss {
  /** The store has all writes up to this time. `undefined` if it has no usable copy. */
  readonly untilMs: number | undefined;
  /** Empty if only a new copy helps. */
  readonly holes: readonly Hole[];
}

export interface CheckedStore extends Pick<BackupFindings, 'lostCopy' | 'holeInStore' | 'unreadPieces'> {
  readonly loss?: StoreLoss;
}

interface Look {
  readonly session: StoreSession;
  readonly readsPieces: boolean;
  readonly signal: AbortSignal;
}

/** How long a check reads pieces. It checks the remaining pieces only by their names. */
const READ_MS = 8000;

/** Compares the list of the store with what the hosts have stored there. Needs no secret key. */
export class StoreCheck {
  readonly #context: OffsiteContext;
  readonly #inSession: InSession;
  /** The size and the time of each piece in the last list. A refused piece has an empty text. */
  #stamps = new Map<string, string>();

  constructor(context: OffsiteContext, inSession: InSession | undefined) {
    this.#context = context;
    // At a low priority, the check would time out on a busy host.
    this.#inSession =
      inSession ?? ((signal, work) => context.store.inSession(signal, work, { keepsPriority: true }));
  }

  /**
   * @param readsPieces - Otherwise only reads the pieces at the ends, and those that have changed.
   * @throws {AgentError} The errors of `listLiveCopies` and `listPieces`.
   */
  async run(belief: StoreBelief, readsPieces: boolean, signal: AbortSignal): Promise<CheckedStore> {
    if ((belief.copy ?? belief.log) === undefined) return {};
    return await this.#inSession(signal, (session) => this.#check(belief, { session, readsPieces, signal }));
  }

  async #check({ copy: believed, log }: StoreBelief, look: Look): Promise<CheckedStore> {
    const listed = await listLiveCopies(this.#context, look.signal, look.session);
    const sound = listed.copies
      .filter((each) => isUsable(each) && !each.isRewritten)
      .map(({ manifest }) => manifest);
    const base =
      log &&
      lastBaseOf(
        sound.filter((each) => canBeOf(this.#context, each, log.chain)),
        log.chain,
      );
    const broken = await this.#findBrokenNewest(listed, sound);
    const copy = broken ?? believed;
    const isLost = broken !== undefined || isGone(believed, sound, listed);
    const lostCopy = lostCopyText(listed, copy);
    if (log !== undefined && base !== undefined)
      return {
        ...(await this.#checkLog(base, log, look)),
        ...(isLost && { lostCopy }),
      };
    return isLost || log !== undefined
      ? { lostCopy, loss: { untilMs: this.#newestTimeIn(sound), holes: [] } }
      : {};
  }

  /**
   * Returns a snapshot of this host whose copy is damaged and newer than all sound ones. `kit check`
   * fails on it, also if an older copy and the log have all writes.
   */
  async #findBrokenNewest(
    { copies, unusable }: OffsiteCopies,
    sound: readonly SnapshotManifest[],
  ): Promise<SnapshotManifest | undefined> {
    // IDs sort by time.
    const ids = [
      ...unusable.filter(({ state }) => state === 'damaged'),
      ...copies.filter((each) => !isTrusted(each) || each.isRewritten).map(({ manifest }) => manifest),
    ]
      .map(({ id }) => id)
      .filter((id) => sound.every((each) => each.id < id));
    return ids.length === 0
      ? undefined
      : (await this.#context.catalog.list()).find(({ id }) => ids.includes(id));
  }

  #newestTimeIn(copies: readonly SnapshotManifest[]): number | undefined {
    const own = copies.find(
      (each) => this.#context.lineage(each) === 'own' && undatedKind(each) === undefined,
    );
    return own && Date.parse(own.takenAt);
  }

  *#piecesToRead(all: readonly StoredPiece[], readsPieces: boolean): Generator<StoredPiece> {
    const { clock } = this.#context;
    const hasChanged = (piece: StoredPiece): boolean =>
      (this.#stamps.get(piece.name) ?? stampOf(piece)) !== stampOf(piece);
    yield* all.filter(hasChanged);
    const endMs = clock.now() + READ_MS;
    for (const piece of readsPieces ? withinReadLimit(all) : [])
      if (clock.now() < endMs && !hasChanged(piece)) yield piece;
  }

  async #checkLog(
    base: SnapshotManifest,
    { chain, lastIndex }: NonNullable<StoreBelief['log']>,
    { session, readsPieces }: Look,
  ): Promise<CheckedStore> {
    const { afterIndex } = logStartOf(base);
    if (lastIndex <= afterIndex) return {};
    const selection = {
      // Later pieces are being uploaded, and a list can have only some of them.
      isWanted: (piece: StoredPiece) =>
        canBeOf(this.#context, piece, chain) && piece.lastIndex > afterIndex && piece.firstIndex <= lastIndex,
      alsoCheck: (all: readonly StoredPiece[]) => this.#piecesToRead(all, readsPieces),
    };
    const store = { session, trust: await readTrustInStore(this.#context, session) };
    const near = await listPieces(store, { ...selection, ...windowFor({ by: 'now' }, [base]) });
    // A piece can be outside of that window, because its name has the time of another clock.
    const isSettled =
      near.refused.size > 0 || continuationOf(base, near.pieces, lastIndex).holes.length === 0;
    const { pieces, seals, refused } = isSettled ? near : await listPieces(store, selection);
    const damaged = [...refused].filter(([name]) => parsePieceName(name) !== undefined);
    this.#stamps = new Map([
      ...pieces.map((piece) => [piece.name, stampOf(piece)] as const),
      ...damaged.map(([name]) => [name, ''] as const),
    ]);
    const loss = continuationOf(base, pieces, lastIndex);
    if (loss.holes.length === 0) return { unreadPieces: pieces.length - seals.size };
    const [problem] = damaged.map(([, why]) => `a file of the log cannot be used, because ${why}`);
    return { holeInStore: holeText(loss, problem), loss };
  }
}

function stampOf({ sizeBytes, storedAtMs }: StoredPiece): string {
  return `${sizeBytes} ${storedAtMs}`;
}

/** A copy in a newer format needs an upgrade, not another upload. */
function isGone(
  copy: SnapshotManifest | undefined,
  sound: readonly SnapshotManifest[],
  { unusable }: OffsiteCopies,
): boolean {
  return (
    copy !== undefined &&
    !sound.some((each) => replaces(each, copy)) &&
    !unusable.some(({ id, state }) => id === copy.id && state === 'newer')
  );
}

/** A copy leaves the list when it expires, which needs a later one. */
function replaces(one: SnapshotManifest, copy: SnapshotManifest): boolean {
  return one.takenAt >= copy.takenAt || hasAllDataOf(one, copy);
}

function lostCopyText({ copies, unusable }: OffsiteCopies, copy: SnapshotManifest | undefined): string {
  if (copy === undefined) return 'no usable copy fits the log';
  const listed = copies.find(({ manifest }) => manifest.id === copy.id);
  const problem =
    listed?.isRewritten === true
      ? 'its file was changed after the upload'
      : (listed?.signatureProblem ?? unusable.find(({ id }) => id === copy.id)?.problem);
  return `the copy ${copy.id} ${problem === undefined ? 'is gone' : `cannot be used: ${problem}`}`;
}
