import { AgentError } from '../base/errors/agent-error.ts';
import { mismatchOf, type KeyMismatch } from '../base/errors/key-mismatch.ts';
import type { Log } from '../base/log/log.ts';
import type { Clock } from '../base/time/clock.ts';
import type { Link } from './link/link.ts';

/** The state of the connection to one peer. */
export interface LinkState {
  readonly peer: string;
  /**
   * `refused`: the peer is reachable, but one side rejected the other. The agent keeps trying to
   * connect.
   */
  readonly state: 'connected' | 'connecting' | 'refused';
  /** Start of this state, in milliseconds since the Unix epoch. */
  readonly since: number;
  readonly release?: string;
  readonly protocol?: number;
  readonly journalId?: string;
  readonly roundTripMs?: number;
  /** Why there is no link, or why the last link ended. */
  readonly lastError?: string;
  /** Set if a new key on one side prevents the link. */
  readonly mismatch?: KeyMismatch;
}

interface Entry {
  links: Link[];
  state: LinkState['state'];
  since: number;
  refused: boolean;
  lastError: string | undefined;
  mismatch?: KeyMismatch | undefined;
}

/**
 * The links to all peers. Each peer has at most one link per direction. A new link replaces the old
 * one.
 */
export class LinkTable {
  readonly #entries: Map<string, Entry>;
  readonly #clock: Clock;
  readonly #log: Log | undefined;
  readonly #listeners = new Set<() => void>();

  constructor(peers: readonly string[], clock: Clock, log: Log | undefined) {
    this.#clock = clock;
    this.#log = log;
    const since = clock.now();
    this.#entries = new Map(
      peers.map((peer) => [
        peer,
        { links: [], state: 'connecting', since, refused: false, lastError: undefined },
      ]),
    );
  }

  /**
   * Rejects a second agent that uses the name of a connected peer.
   *
   * @throws {AgentError} `PEER_REFUSED`.
   */
  checkJournal(peer: string, journalId: string): void {
    const other = this.#open(peer).find((link) => link.party.journalId !== journalId);
    if (other === undefined) return;
    throw new AgentError(
      'PEER_REFUSED',
      `two agents use the name ${peer}: journal ${other.party.journalId} is connected, and journal ${journalId} tried to connect`,
    );
  }

  add(link: Link): void {
    const entry = this.#entry(link.party.name);
    const older = entry.links.filter(({ direction }) => direction === link.direction);
    entry.links.push(link);
    entry.refused = false;
    entry.mismatch = undefined;
    this.#update(link.party.name, entry);
    for (const old of older) old.close(`${link.party.name} opened another link`);
  }

  remove(link: Link, reason: string): void {
    const entry = this.#entry(link.party.name);
    entry.links = entry.links.filter((other) => other !== link);
    entry.lastError = reason;
    entry.mismatch = undefined;
    this.#update(link.party.name, entry);
  }

  noteFailure(peer: string, error: AgentError): void {
    const entry = this.#entry(peer);
    entry.refused = error.code === 'PEER_REFUSED' || error.code === 'PROTOCOL_MISMATCH';
    entry.lastError = error.message;
    entry.mismatch = mismatchOf(error);
    this.#update(peer, entry);
  }

  /**
   * Returns the link for requests to `peer`. Prefers the link that this agent dialled.
   *
   * @throws {AgentError} `PEER_UNKNOWN`, or `PEER_UNREACHABLE` if there is no link.
   */
  choose(peer: string): Link {
    const entry = this.#entry(peer);
    const open = this.#open(peer);
    const link = open.find(({ direction }) => direction === 'dialled') ?? open[0];
    if (link !== undefined) return link;
    const reason = entry.lastError ?? 'the first connection is not established yet';
    const { mismatch } = entry;
    const message = mismatch === undefined ? `not connected to ${peer}: ${reason}` : reason;
    throw new AgentError('PEER_UNREACHABLE', message, { details: { peer, ...mismatch } });
  }

  states(): LinkState[] {
    return [...this.#entries].map(([peer, entry]) => {
      const [link] = this.#open(peer);
      const party = link?.party;
      return {
        peer,
        state: entry.state,
        since: entry.since,
        ...(party && { release: party.release, protocol: party.protocol, journalId: party.journalId }),
        ...(link?.roundTripMs === undefined ? {} : { roundTripMs: link.roundTripMs }),
        ...(entry.lastError === undefined ? {} : { lastError: entry.lastError }),
        ...(entry.mismatch === undefined ? {} : { mismatch: entry.mismatch }),
      };
    });
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
    };
  }

  all(): Link[] {
    return [...this.#entries.values()].flatMap(({ links }) => links);
  }

  #entry(peer: string): Entry {
    const entry = this.#entries.get(peer);
    if (entry !== undefined) return entry;
    throw new AgentError('PEER_UNKNOWN', `${peer} is not a peer of this agent`, {
      details: { peer },
    });
  }

  #open(peer: string): Link[] {
    return this.#entry(peer).links.filter(({ isOpen }) => isOpen);
  }

  #update(peer: string, entry: Entry): void {
    const fallback = entry.refused ? 'refused' : 'connecting';
    const state = entry.links.length > 0 ? 'connected' : fallback;
    if (state === entry.state) return;
    entry.state = state;
    entry.since = this.#clock.now();
    if (state === 'connected') entry.lastError = undefined;
    this.#log?.info({ peer, state, lastError: entry.lastError }, 'peer connection changed');
    for (const listener of this.#listeners) listener();
  }
}
