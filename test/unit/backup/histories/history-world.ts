import { createHash } from 'node:crypto';
import { snapshotRelation } from '../../../../src/backup/histories/ancestry.ts';
import type { HistoryFacts } from '../../../../src/backup/histories/map-histories.ts';
import type { OffsiteCopy } from '../../../../src/backup/offsite/store/offsite-copy.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import type { Generation, LineageRecord } from '../../../../src/formats/cluster/generation.ts';
import {
  ENDED_WITHOUT_ORIGIN,
  historyIdOf,
  MADE_UP_ORIGIN,
} from '../../../../src/formats/cluster/history.ts';
import { REVISION_STEP } from '../../../../src/formats/cluster/revision-step.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { historiesAfter } from '../../../../src/health/history/ended-histories.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

// A cluster of one host with a store, without etcd. It knows which history each file is from.

/** 0.1.0 keeps no log. 0.2.0 names the history of a piece, and 0.3.0 also that of a snapshot. */
export const RELEASES = ['0.1.0', '0.2.0', '0.3.0', '0.4.0'] as const;
export const EVENTS = [
  'upgrade',
  'restore',
  'undo',
  'by hand',
  'accept',
  'return',
  'put back',
  'take-over',
  'run',
] as const;

export interface Step {
  readonly event: (typeof EVENTS)[number];
  /** Chooses among the snapshots or histories that the event can use. */
  readonly choice: number;
  readonly writes: number;
  readonly seconds: number;
}

/** The entries of one founding or one restore. */
export interface Line {
  readonly clusterId: string;
  /** The name under which the agent stores its files. */
  origin: string | undefined;
  /** Whether etcd has purged the beginning of its log. */
  readonly isOld: boolean;
  revision: number;
  index: number;
  /** When the agent last looked at its log. */
  lookedMs?: number;
}

const SOURCE = { name: 'store', list: () => Promise.resolve([]), read: () => [] as never };
export const START_MS = Date.parse('2026-01-01T00:00:00Z');

export class World {
  line: Line;
  record: LineageRecord;
  /** Whether a fault by hand has happened since the last accept. */
  needsChoice = false;
  nowMs = START_MS;
  readonly snapshots: SnapshotManifest[] = [];
  readonly copies: OffsiteCopy[] = [];
  hostPieces: Piece[] = [];
  readonly storedPieces: Piece[] = [];
  /** By the ID of a snapshot, or the name of a piece. */
  readonly lineOf = new Map<string, Line>();
  /** Times at which a line served, and had a base in the store. */
  readonly served: { readonly atMs: number; readonly line: Line }[] = [];
  #release: number;
  #count = 0;
  #second: Line | undefined;
  #ended: Line[] = [];
  #undoable: { readonly line: Line; readonly ended: Line[] } | undefined;

  constructor(release: number, isOld: boolean) {
    this.#release = release;
    const origin = isOld ? undefined : this.#hex(64);
    this.line = { clusterId: this.#hex(16), origin, isOld, revision: 50, index: 500 };
    this.record = { version: 1, clusterId: this.line.clusterId, generations: [] };
    this.#observe();
    this.#serve(5, 30);
  }

  play({ event, choice, writes, seconds }: Step): void {
    // An earlier release does not notice a fault by hand.
    const isSkipped =
      ['by hand', 'return', 'put back'].includes(event) && this.#release < RELEASES.indexOf('0.3.0');
    this.nowMs += 10_000;
    if (!isSkipped) this.#happen(event, choice);
    this.#observe();
    // Without a write, nothing tells the store that an earlier history goes on.
    this.#serve(Math.max(writes, ['undo', 'return', 'take-over'].includes(event) ? 1 : 0), seconds);
  }

  #happen(event: Step['event'], choice: number): void {
    if (event === 'upgrade') this.#release = Math.min(RELEASES.length - 1, this.#release + 1);
    if (event === 'restore') this.#restore(this.#ownSnapshot(choice));
    if (event === 'undo') this.#undo();
    if (event === 'by hand') this.#restoreByHand(this.#ownSnapshot(choice));
    if (event === 'return') this.#return(choice);
    if (event === 'put back') this.#putBack(this.#ownSnapshot(choice), choice);
    if (event === 'accept') this.#accept();
    if (event === 'take-over') this.#takeOver(choice);
  }

  #hex(length: number): string {
    return `0${createHash('sha256')
      .update(`${(this.#count += 1)}`)
      .digest('hex')}`.slice(0, length);
  }

  get #at(): string {
    return new Date(this.nowMs).toISOString();
  }

  #ownSnapshot(choice: number): SnapshotManifest {
    const own = this.snapshots.filter(({ id }) => this.lineOf.get(id) === this.line);
    return own[choice % own.length] ?? sampleManifest();
  }

  #restore({ id: snapshotId, revision, history }: SnapshotManifest): void {
    const raised = Math.max(...this.snapshots.map((each) => each.revision)) + REVISION_STEP;
    const next = {
      clusterId: this.#hex(16),
      origin: this.#hex(64),
      isOld: false,
      revision: raised,
      index: 3,
    };
    const generation: Generation = {
      operation: this.#operation(),
      clusterId: next.clusterId,
      parentClusterId: this.line.clusterId,
      source: this.line.clusterId,
      sourceOrigin: history?.origin,
      restoredRevision: revision,
      revisionBump: raised - revision,
      snapshotId,
      finishedAt: this.#at,
    };
    this.record = { ...this.record, generations: [...this.record.generations, generation] };
    this.#undoable = { line: this.line, ended: this.#ended };
    [this.line, this.#ended] = [next, []];
  }

  #operation(): string {
    return `${this.#at.replaceAll(/[-:]|\.\d+/g, '')}-${this.#hex(6)}`;
  }

  #undo(): void {
    const last = this.record.generations.at(-1);
    if (this.#undoable === undefined || last === undefined) return;
    const generations = [...this.record.generations.slice(0, -1), { ...last, revokedBy: this.#operation() }];
    this.record = { ...this.record, generations };
    ({ line: this.line, ended: this.#ended } = this.#undoable);
    this.#undoable = undefined;
  }

  #restoreByHand({ revision }: SnapshotManifest): void {
    this.#leave();
    this.line = { clusterId: this.line.clusterId, origin: this.#hex(64), isOld: false, revision, index: 3 };
  }

  /** Older disks come back. Clients can pass the end of the lost history before the agent stores a file. */
  #putBack({ revision, consistentIndex = 0 }: SnapshotManifest, choice: number): void {
    const { line } = this;
    this.#leave();
    const start =
      choice % 2 === 0
        ? { revision: line.revision + 1, index: line.index + 1 }
        : { revision, index: consistentIndex };
    this.line = {
      clusterId: line.clusterId,
      isOld: line.isOld,
      origin: MADE_UP_ORIGIN + this.#hex(48),
      ...start,
    };
  }

  #return(choice: number): void {
    const back = this.#ended[choice % this.#ended.length];
    if (back === undefined) return;
    this.#leave();
    this.#ended = this.#ended.filter((line) => line !== back);
    // Its log has no origin, so the agent cannot tell that it has seen this history.
    if (back.isOld) back.origin = MADE_UP_ORIGIN + this.#hex(48);
    this.line = back;
  }

  #leave(): void {
    this.needsChoice = true;
    this.#ended.push(this.line);
    this.#undoable = undefined;
    const beginning = RELEASES[this.#release] === '0.3.0' ? `${MADE_UP_ORIGIN}1` : ENDED_WITHOUT_ORIGIN;
    const origin = beginning + this.#hex(64 - beginning.length);
    this.hostPieces = this.hostPieces.map((piece) =>
      piece.clusterId === this.line.clusterId && piece.origin === undefined ? { ...piece, origin } : piece,
    );
  }

  #accept(): void {
    const { histories } = this.record;
    if (histories === undefined) return;
    this.needsChoice = false;
    const ended = histories.ended.map((each) => ({ ...each, isAccepted: true }));
    this.record = { ...this.record, histories: { ...histories, ended } };
  }

  /** A second cluster, new or from a practice restore, stores its files in the same place. */
  #takeOver(choice: number): void {
    if (this.#second !== undefined) return;
    const revision = choice % 2 === 0 ? 1 : this.line.revision + REVISION_STEP;
    this.#second = { clusterId: this.#hex(16), origin: this.#hex(64), isOld: false, revision, index: 3 };
    this.#store(this.#second, this.#snapshotOf(this.#second));
    this.nowMs += 1000;
  }

  #observe(): void {
    const { clusterId, origin } = this.line;
    const { generations, histories: known } = this.record;
    this.record = { ...this.record, clusterId };
    if (this.#release < RELEASES.indexOf('0.3.0')) return;
    if (known?.present.clusterId === clusterId && known.present.origin === origin) return;
    const files = { pieces: this.hostPieces, snapshots: this.snapshots };
    const change = {
      ...files,
      known,
      present: { clusterId, origin },
      generations,
      hasRejoined: false,
      at: this.#at,
    };
    this.record = { ...this.record, histories: historiesAfter(change) };
  }

  /** The cluster runs between two snapshots. */
  #serve(writes: number, seconds: number): void {
    const { line } = this;
    this.nowMs += 1000;
    this.#save();
    const pieces = [line, ...(this.#second === undefined ? [] : [this.#second])].map((each) => {
      const piece = this.#write(each, each === line ? writes : 3, seconds);
      if (this.#release > 0) this.storedPieces.push(piece);
      return piece;
    });
    if (this.#release > 0) this.hostPieces.push(...pieces.slice(0, 1));
    if (this.#release > 0) this.served.push({ atMs: this.nowMs + 2000, line });
    this.nowMs += seconds * 1000;
    if (this.#second !== undefined) this.#store(this.#second, this.#snapshotOf(this.#second));
    this.#save();
  }

  #write(line: Line, writes: number, seconds: number): Piece {
    const { clusterId, origin, index } = line;
    line.revision += writes;
    line.index += writes + 1;
    const name = this.#hex(8);
    this.lineOf.set(name, line);
    const times = { afterMs: line.lookedMs, firstMs: this.nowMs, lastMs: this.nowMs + seconds * 1000 };
    line.lookedMs = times.lastMs;
    const entries = { firstIndex: index + 1, lastIndex: line.index, revisionAtMost: line.revision };
    return { clusterId, origin, name, ...times, ...entries, sizeBytes: 1, source: SOURCE };
  }

  #save(): void {
    const accepted = this.record.histories?.ended.filter(({ isAccepted }) => isAccepted) ?? [];
    const manifest = this.#snapshotOf(this.line, accepted.map(historyIdOf));
    this.snapshots.push(manifest);
    this.#store(this.line, manifest);
  }

  #snapshotOf(line: Line, replaces: string[] = []): SnapshotManifest {
    const { clusterId, origin, revision, index } = line;
    const id = `${this.#operation()}-r${revision}-${this.#hex(6)}`;
    this.lineOf.set(id, line);
    const history = { origin, index, link: `${index}-00000000`, ...(replaces.length > 0 && { replaces }) };
    return sampleManifest({
      id,
      clusterId,
      revision,
      compactRevision: revision,
      consistentIndex: index,
      takenAt: this.#at,
      ...(this.#release >= RELEASES.indexOf('0.3.0') && { history }),
    });
  }

  #store({ clusterId }: Line, manifest: SnapshotManifest): void {
    const stored = { sizeBytes: 1, sha256: '', encoding: ['zstd'] as ['zstd'], by: 'h1', at: this.#at };
    const upload = this.#release > 0 && { upload: { recipients: [], clusterId } };
    this.copies.push({ manifest: { ...manifest, stored }, storedAtMs: this.nowMs, ...upload });
  }
}

export function lineageOf({ clusterId, generations }: LineageRecord): HistoryFacts['lineage'] {
  return (position) => snapshotRelation(position, clusterId, generations);
}
