// What etcd told its clients, and the state at each revision that follows from it. Pure.

export interface Key {
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
}

export interface State {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, Key>;
  /** `lease 12` and `user name`. */
  readonly names: ReadonlySet<string>;
}

/** Leases and users raise no revision. etcd applied such a change while it had one of these revisions. */
export interface Span {
  readonly from: number;
  /** `Infinity` if the client got no answer. */
  readonly to: number;
}

/** An acknowledged write that raised the revision. The times are from `Date.now()`. */
export interface Acknowledged {
  readonly revision: number;
  readonly sentMs: number;
  readonly answeredMs: number;
}

const NEVER: Span = { from: Infinity, to: Infinity };
const MOST_DIFFERENCES = 5;

/** Leases with an odd ID expire after this time. The others last. */
export const SHORT_TTL_SECONDS = 3;

function isShortLease(id: number): boolean {
  return id % 2 === 1;
}

/** The only key of a lease, which nothing but its end deletes. */
export function keyOfLease(id: number): string {
  return `/leased/${id}`;
}

export class WriteRecord {
  readonly first: State;
  readonly acknowledged: Acknowledged[] = [];
  /** No name is added or removed twice. */
  readonly added = new Map<string, Span>();
  readonly removed = new Map<string, Span>();
  /** From a watch, which also has the writes whose clients got no answer. */
  readonly #events: { revision: number; name: string; key: Key | undefined }[] = [];

  constructor(first: State) {
    this.first = first;
    for (const name of first.names) this.added.set(name, { from: 0, to: 0 });
  }

  /** The keys are known up to this revision. */
  get revision(): number {
    return this.#events.at(-1)?.revision ?? this.first.revision;
  }

  /** @param key - `undefined` for a deletion. */
  addEvent(revision: number, name: string, key: Key | undefined): void {
    this.#events.push({ revision, name, key });
  }

  /**
   * Returns the first differences between a state and the record at `state.revision`.
   *
   * @param mayHaveExpired - The state is from a cluster that ran long enough to end its short leases.
   */
  differences(state: State, mayHaveExpired = false): string[] {
    const { revision } = state;
    if (revision < this.first.revision || revision > this.revision)
      return [`revision ${revision} is not between ${this.first.revision} and ${this.revision}`];
    const { keys, deleted } = this.#keysAt(revision);
    const isExcused = (name: string): boolean =>
      mayHaveExpired && !state.keys.has(name) && isShortLease(keys.get(name)?.lease ?? 0);
    const ofKeys = [...new Set([...keys.keys(), ...state.keys.keys()])].flatMap((name) => {
      const [expected, found] = [keyText(keys.get(name)), keyText(state.keys.get(name))];
      return expected === found || isExcused(name)
        ? []
        : [`key ${name}: expected ${expected}, found ${found}`];
    });
    const ofNames = [...new Set([...this.added.keys(), ...state.names])].flatMap((name) => {
      const id = Number(/^lease (\d+)$/.exec(name)?.[1] ?? 0);
      const isThere = state.names.has(name);
      let must = this.#mustExist(name, revision);
      if (isShortLease(id) && must === true) must = undefined;
      if (deleted.has(keyOfLease(id))) must = false;
      if (keys.has(keyOfLease(id)) && !isExcused(keyOfLease(id))) must = true;
      return must === !isThere ? [`${name} ${isThere ? 'must not exist' : 'is missing'}`] : [];
    });
    return [...ofKeys.slice(0, MOST_DIFFERENCES), ...ofNames.slice(0, MOST_DIFFERENCES)];
  }

  /** Returns how long before `endMs` etcd acknowledged the first write that a revision lacks, in seconds. */
  lossSeconds(revision: number, endMs: number): number {
    const lost = this.acknowledged.filter((write) => write.revision > revision);
    return (endMs - lost.reduce((first, { answeredMs }) => Math.min(first, answeredMs), endMs)) / 1000;
  }

  /** Returns a write in a revision that its client sent only after a time. */
  writeAfter(revision: number, timeMs: number): Acknowledged | undefined {
    return this.acknowledged.find((write) => write.revision <= revision && write.sentMs > timeMs);
  }

  /** Returns `undefined` if both answers are right: the change came during this revision, or had no answer. */
  #mustExist(name: string, revision: number): boolean | undefined {
    const [added, removed] = [this.added.get(name) ?? NEVER, this.removed.get(name) ?? NEVER];
    if (added.from > revision || removed.to < revision) return false;
    return added.to < revision && removed.from > revision ? true : undefined;
  }

  #keysAt(revision: number): { keys: Map<string, Key>; deleted: Set<string> } {
    const [keys, deleted] = [new Map(this.first.keys), new Set<string>()];
    for (const { name, key, revision: at } of this.#events) {
      if (at > revision) break;
      if (key !== undefined) keys.set(name, key);
      else if (keys.delete(name)) deleted.add(name);
    }
    return { keys, deleted };
  }
}

function keyText(key: Key | undefined): string {
  if (key === undefined) return 'nothing';
  const { value, createRevision, modRevision, version, lease } = key;
  return `"${value}" (revisions ${createRevision} to ${modRevision}, version ${version}, lease ${lease})`;
}
