import { isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { canBeLatest, isVerified } from '../verify/grade.ts';

/**
 * Which snapshots to keep, in restic's terms. A snapshot stays if at least one rule keeps it. The
 * slots of the calendar are in UTC, and weeks begin on Monday.
 */
export interface KeepPolicy {
  /** Keeps the newest snapshots, as many as this number. */
  readonly last?: number | undefined;
  /** Keeps the newest snapshot of each of the last hours that have one, as many as this number. */
  readonly hourly?: number | undefined;
  readonly daily?: number | undefined;
  readonly weekly?: number | undefined;
  readonly monthly?: number | undefined;
  /** Keeps all snapshots that are at most this many milliseconds older than the newest one. */
  readonly withinMs?: number | undefined;
}

/** Whether retention keeps a snapshot, and why. */
export interface KeepDecision {
  readonly manifest: SnapshotManifest;
  readonly isKept: boolean;
  /** For a kept snapshot, all rules that keep it, such as `last` or `newest verified`. */
  readonly reasons: readonly string[];
}

interface Exceptions {
  /** Reasons to keep snapshots in any case, by ID. Such snapshots take no slot. */
  readonly uncounted: ReadonlyMap<string, string>;
  /** Reasons to keep snapshots that also take a slot, by ID. */
  readonly counted: ReadonlyMap<string, string>;
}

export const NEWEST_VERIFIED = 'newest verified';
export const NEWEST_BOOTED = 'newest booted';

const WEEK_DAYS = 7;
/** 1970-01-01 was a Thursday. */
const FIRST_DAY_OF_WEEK = 3;
const DAY_MS = 86_400_000;

/** The rules that keep one snapshot for each slot. */
const SLOT_OF = {
  last: ({ id }) => id,
  hourly: ({ takenAt }) => isoTime(takenAt).slice(0, 13),
  daily: ({ takenAt }) => isoTime(takenAt).slice(0, 10),
  weekly: ({ takenAt }) => String(Math.floor((Date.parse(takenAt) / DAY_MS + FIRST_DAY_OF_WEEK) / WEEK_DAYS)),
  monthly: ({ takenAt }) => isoTime(takenAt).slice(0, 7),
} as const satisfies Record<Exclude<keyof KeepPolicy, 'withinMs'>, (manifest: SnapshotManifest) => string>;

type SlotRule = keyof typeof SLOT_OF;
const SLOT_RULES = Object.keys(SLOT_OF) as SlotRule[];

/**
 * Decides for each snapshot whether to keep it. The order of the list decides which snapshot is
 * newer, and no clock is read. So a wrong clock does not remove more, and several hosts that prune
 * the same store remove the same snapshots.
 *
 * - Verified snapshots (`hashed`, `booted`) and unverified ones (`raw`) are counted separately by
 *   the same rules. Unverified ones are useful if the verified ones turn out to be damaged.
 * - A `failed` snapshot takes no slot. It stays as long as a verified one in its place would stay,
 *   because an operator may need it for a manual repair.
 * - So does a disputed one. The rules also limit their number, because a member can stay disputed.
 * - The newest verified and the newest booted snapshot always stay.
 *
 * @param newestFirst - As `newestFirst` sorts them. If several hosts prune the same store, without
 *   `nowMs`.
 */
export function applyKeepRules(
  newestFirst: readonly SnapshotManifest[],
  policy: KeepPolicy,
  { uncounted, counted }: Exceptions = { uncounted: new Map(), counted: new Map() },
): KeepDecision[] {
  const isCounted = ({ id }: SnapshotManifest): boolean => !uncounted.has(id);
  const counting = newestFirst.filter(isCounted);
  const verified = new SlotCounter(policy, counting.filter(canBeLatest));
  const disputed = new SlotCounter(
    policy,
    counting.filter((each) => isVerified(each) && isDisputed(each)),
  );
  const unverified = new SlotCounter(
    policy,
    counting.filter(({ grade }) => grade === 'raw'),
  );
  const newest = newestOfGrades(newestFirst);
  const rulesFor = (manifest: SnapshotManifest): string[] => {
    if (!isCounted(manifest)) return [];
    if (canBeLatest(manifest)) return verified.take(manifest);
    if (manifest.grade === 'raw') return unverified.take(manifest);
    if (isVerified(manifest) && disputed.take(manifest).length === 0) return [];
    return verified.rulesFor(manifest).length > 0 ? ['too few newer verified ones'] : [];
  };
  return newestFirst.map((manifest) => {
    const always = [uncounted.get(manifest.id), ...newest(manifest), counted.get(manifest.id)];
    const reasons = [...always, ...rulesFor(manifest)].filter((reason) => reason !== undefined);
    return { manifest, isKept: reasons.length > 0, reasons };
  });
}

/** Returns a function with the reasons that keep the newest verified and the newest booted snapshot. */
function newestOfGrades(newestFirst: readonly SnapshotManifest[]): (manifest: SnapshotManifest) => string[] {
  const verified = newestFirst.find(canBeLatest);
  const booted = newestFirst.find((manifest) => manifest.grade === 'booted' && canBeLatest(manifest));
  return (manifest) => [
    ...(manifest === verified ? [NEWEST_VERIFIED] : []),
    ...(manifest === booted ? [NEWEST_BOOTED] : []),
  ];
}

/** Counts the slots that the snapshots of one class take, from the newest to the oldest. */
class SlotCounter {
  readonly #policy: KeepPolicy;
  readonly #taken = new Map<SlotRule, Set<string>>(SLOT_RULES.map((rule) => [rule, new Set()]));
  readonly #withinFromMs: number;

  constructor(policy: KeepPolicy, newestFirst: readonly SnapshotManifest[]) {
    this.#policy = policy;
    const { withinMs } = policy;
    this.#withinFromMs = withinMs === undefined ? Infinity : withinEndsAtMs(newestFirst, withinMs) - withinMs;
  }

  /** Returns the rules that keep a snapshot at this place, without taking its slots. */
  rulesFor(manifest: SnapshotManifest): string[] {
    const rules = SLOT_RULES.filter((rule) => {
      const taken = this.#taken.get(rule) ?? new Set();
      return taken.size < (this.#policy[rule] ?? 0) && !taken.has(SLOT_OF[rule](manifest));
    });
    return Date.parse(manifest.takenAt) >= this.#withinFromMs ? [...rules, 'within'] : rules;
  }

  /** Like `rulesFor`, and takes the slots. */
  take(manifest: SnapshotManifest): string[] {
    const rules = this.rulesFor(manifest);
    for (const rule of SLOT_RULES) {
      if (rules.includes(rule)) this.#taken.get(rule)?.add(SLOT_OF[rule](manifest));
    }
    return rules;
  }
}

/**
 * Returns the date from which `within` counts: that of the newest snapshot. If it is much later than
 * the ones before, a wrong clock is likely, and the middle one of the newest three counts. So one
 * wrong date does not end the time span for all others.
 */
function withinEndsAtMs(newestFirst: readonly SnapshotManifest[], withinMs: number): number {
  const dates = newestFirst.slice(0, 3).map(({ takenAt }) => Date.parse(takenAt));
  const middle = [...dates].sort((a, b) => a - b)[Math.floor((dates.length - 1) / 2)] ?? 0;
  const newest = dates[0] ?? 0;
  return newest - middle > withinMs ? middle : newest;
}

function isoTime(takenAt: string): string {
  return new Date(takenAt).toISOString();
}
