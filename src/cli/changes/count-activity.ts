import type { TimeRange } from '../../backup/pieces/coverage.ts';
import type { KeyChange } from '../../formats/log/changes.ts';
import { BurstFinder, type Burst } from './find-bursts.ts';

// Counts changes by time and by prefix. Pure. Keys are Latin-1 text.

export interface ChangeCounts {
  putCount: number;
  deleteCount: number;
}

export interface PrefixCounts extends ChangeCounts {
  readonly prefix: string;
  lastMs: number | undefined;
}

export interface Chart {
  readonly fromMs: number;
  readonly columnMs: number;
  readonly columns: readonly ChangeCounts[];
}

export interface WriteActivity {
  /** Where the list begins: at `--since`, or at a later restore. */
  readonly fromMs: number;
  /** Missing if no write has a time. */
  readonly chart: Chart | undefined;
  /** The busiest first. */
  readonly prefixes: readonly PrefixCounts[];
  /** The newest first. */
  readonly bursts: readonly Burst[];
}

interface Group extends PrefixCounts {
  readonly bursts: BurstFinder;
  /** The groups with one more part of the key. `undefined` if there are too many to tell anything. */
  parts: Map<string, Group> | undefined;
}

const COLUMNS = 48;
const DEPTH = 2;
const MAX_PARTS = 100;
const MAX_PREFIXES = 5;
const MAX_BURSTS = 3;

export class ActivityCounter {
  readonly #all: Group;
  readonly #times: TimeRange;
  #chart: Chart | undefined;
  /** Whether writes without a time come before the first one that has a time. */
  #beginsUndated = false;

  /** @param prefix - What all keys begin with. */
  constructor(prefix: string, times: TimeRange) {
    this.#all = newGroup(prefix, true);
    this.#times = times;
  }

  add(change: KeyChange, atMs: number | undefined): void {
    const [, kind, key] = change;
    if (kind === 'expire') return;
    const field = kind === 'put' || kind === 'doom' ? 'putCount' : 'deleteCount';
    const column = this.#columnAt(atMs);
    if (column !== undefined) column[field] += 1;
    else this.addUndated();
    for (let group: Group | undefined = this.#all, depth = 1; group !== undefined; depth += 1) {
      group[field] += 1;
      group.lastMs = atMs;
      if (atMs !== undefined) group.bursts.add(change, atMs);
      group = partOf(group, key, depth < DEPTH);
    }
  }

  /** Notes writes whose time is unknown, such as those of a gap. */
  addUndated(): void {
    this.#beginsUndated ||= this.#chart === undefined;
  }

  /** @param restoredAtMs - When a restore made the cluster. Clients can have written just before. */
  finish(restoredAtMs = 0): WriteActivity {
    const firstMs = this.#chart?.fromMs ?? this.#times.toMs;
    const fromMs = Math.max(this.#times.fromMs, Math.min(restoredAtMs, firstMs));
    const groups = leavesOf(this.#all).sort(
      (a, b) => b.putCount + b.deleteCount - a.putCount - a.deleteCount,
    );
    // A time whose writes are unknown is not a quiet time. A steady client would look like a burst.
    const spanMs = this.#times.toMs - (this.#beginsUndated ? firstMs : fromMs);
    const bursts = groups
      .flatMap((group) => group.bursts.finish(spanMs))
      .sort((a, b) => b.firstRevision - a.firstRevision);
    return {
      fromMs,
      chart: this.#chart,
      prefixes: groups.slice(0, MAX_PREFIXES).map(({ bursts: _, parts: __, ...counts }) => counts),
      bursts: bursts.slice(0, MAX_BURSTS),
    };
  }

  /** The chart begins with the first write, because the log can be younger than `--since`. */
  #columnAt(atMs: number | undefined): ChangeCounts | undefined {
    if (atMs === undefined) return undefined;
    const { fromMs, columnMs, columns } = (this.#chart ??= emptyChart({ ...this.#times, fromMs: atMs }));
    return columns[Math.max(0, Math.min(columns.length - 1, Math.floor((atMs - fromMs) / columnMs)))];
  }
}

function emptyChart({ fromMs, toMs }: TimeRange): Chart {
  const spanMs = Math.max(1, toMs - fromMs);
  const columnMs = 1000 * Math.ceil(spanMs / COLUMNS / 1000);
  const columns = Array.from({ length: Math.ceil(spanMs / columnMs) }, () => ({
    putCount: 0,
    deleteCount: 0,
  }));
  return { fromMs, columnMs, columns };
}

function newGroup(prefix: string, hasParts: boolean): Group {
  return {
    prefix,
    putCount: 0,
    deleteCount: 0,
    lastMs: undefined,
    bursts: new BurstFinder(),
    parts: hasParts ? new Map() : undefined,
  };
}

function partOf(group: Group, key: string, hasParts: boolean): Group | undefined {
  const { parts, prefix } = group;
  if (parts === undefined) return undefined;
  const name = key.slice(0, Math.max(prefix.length, key.indexOf('/', prefix.length + 1) + 1));
  if (!parts.has(name)) parts.set(name, newGroup(name, hasParts));
  if (parts.size > MAX_PARTS) group.parts = undefined;
  return parts.get(name);
}

function leavesOf(group: Group): Group[] {
  return group.parts === undefined ? [group] : [...group.parts.values()].flatMap(leavesOf);
}
