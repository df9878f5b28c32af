import type { ChainId } from '../../formats/log-piece.ts';
import type { BackupFindings } from '../../formats/log-status.ts';
import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { logStartOf } from '../catalog/base-index.ts';
import { undatedKind } from '../catalog/dates.ts';
import { isSameChain } from '../pieces/coverage.ts';
import { continuationOf, holeText, lastBaseOf, withinReadLimit, type Hole } from '../archive/find-hole.ts';
import { hasAllDataOf } from './choose-copy.ts';
import { readTrustInStore } from './copy-trust.ts';
import { isUsable, listLiveCopies, type OffsiteCopies } from './list-copies.ts';
import { listPieces, type StoredPiece } from './log/list-pieces.ts';
import { parsePieceName } from './log/piece-names.ts';
import type { OffsiteContext } from './offsite-context.ts';
import { windowFor } from './stored-window.ts';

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

/** Compares the list of the store with what the hosts have stored there. Needs no secret key. */
export class StoreCheck {
  readonly #context: OffsiteContext;
  /** The size and the time of each piece in the last list. A refused piece has an empty text. */
  #stamps = new Map<string, string>();

  constructor(context: OffsiteContext) {
    this.#context = context;
  }

  /**
   * @param readsPieces - Otherwise only reads the pieces at the ends, and those that have changed.
   * @throws {AgentError} The errors of `listLiveCopies` and `listPieces`.
   */
  async run({ copy, log }: StoreBelief, readsPieces: boolean, signal: AbortSignal): Promise<CheckedStore> {
    if (copy === undefined && log === undefined) return {};
    const listed = await listLiveCopies(this.#context, signal);
    const sound = listed.copies
      .filter((each) => isUsable(each) && !each.isRewritten)
      .map(({ manifest }) => manifest);
    const base = log && lastBaseOf(sound, log.chain);
    const isLost = copy !== undefined && !sound.some((each) => replaces(each, copy));
    const lostCopy = lostCopyText(listed, copy);
    if (log !== undefined && base !== undefined)
      return {
        ...(await this.#checkLog(base, { ...log, readsPieces }, signal)),
        ...(isLost && { lostCopy }),
      };
    return isLost || log !== undefined
      ? { lostCopy, loss: { untilMs: this.#newestTimeIn(sound), holes: [] } }
      : {};
  }

  #newestTimeIn(copies: readonly SnapshotManifest[]): number | undefined {
    const own = copies.find(
      (each) => this.#context.lineage(each) === 'own' && undatedKind(each) === undefined,
    );
    return own && Date.parse(own.takenAt);
  }

  async #checkLog(
    base: SnapshotManifest,
    { chain, lastIndex, readsPieces }: NonNullable<StoreBelief['log']> & { readonly readsPieces: boolean },
    signal: AbortSignal,
  ): Promise<CheckedStore> {
    const { afterIndex } = logStartOf(base);
    if (lastIndex <= afterIndex) return {};
    const hasChanged = (piece: StoredPiece): boolean =>
      (this.#stamps.get(piece.name) ?? stampOf(piece)) !== stampOf(piece);
    const selection = {
      // Later pieces are being uploaded, and a list can have only some of them.
      isWanted: (piece: StoredPiece) =>
        isSameChain(piece, chain) && piece.lastIndex > afterIndex && piece.firstIndex <= lastIndex,
      alsoCheck: (all: readonly StoredPiece[]) => [
        ...new Set([...all.filter(hasChanged), ...(readsPieces ? withinReadLimit(all) : [])]),
      ],
    };
    const { pieces, seals, refused } = await this.#context.store.inSession(signal, async (session) => {
      const store = { session, trust: await readTrustInStore(this.#context, session) };
      const near = await listPieces(store, { ...selection, ...windowFor({ by: 'now' }, [base]) });
      // The name of a piece has the time of another clock than the copy.
      return continuationOf(base, near.pieces, lastIndex).holes.length === 0
        ? near
        : await listPieces(store, selection);
    });
    const damaged = [...refused].filter(([name]) => parsePieceName(name) !== undefined);
    this.#stamps = new Map([
      ...pieces.map((piece) => [piece.name, stampOf(piece)] as const),
      ...damaged.map(([name]) => [name, ''] as const),
    ]);
    const loss = continuationOf(base, pieces, lastIndex);
    if (loss.holes.length === 0) return { unreadPieces: pieces.length - seals.size };
    const [problem] = damaged.map(([, why]) => `a piece cannot be used, because ${why}`);
    return { holeInStore: holeText(loss, problem), loss };
  }
}

function stampOf({ sizeBytes, storedAtMs }: StoredPiece): string {
  return `${sizeBytes} ${storedAtMs}`;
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
