import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../base/errors/agent-error.ts';
import type { Log } from '../base/log/log.ts';
import { OneAtATime } from '../base/tasks/one-at-a-time.ts';
import type { Signers } from '../formats/agents/signers.ts';
import { parseAuditEvent } from '../formats/host/audit-record.ts';
import type { AuditLog } from '../host/audit/audit-log.ts';
import { readSigners, writeSigners } from '../host/identity/signers-file.ts';
import {
  endOfTrust,
  isAbout,
  mergeSigners,
  missingIn,
  NO_SIGNERS,
  withDistrust,
  type Signer,
} from '../host/identity/signers.ts';

interface SignerListOptions {
  readonly stateDir: string;
  /** This agent and its peers, if the configuration names them. */
  readonly names: readonly string[];
  /** From the recovery file, if the configuration is one. */
  readonly recovered: Signers | undefined;
  readonly audit: Pick<AuditLog, 'append' | 'find'>;
  readonly log: Log;
}

/** The hosts that this cluster ever had, and those that an operator no longer trusts. It gives nobody access to the mesh. */
export class SignerList {
  readonly #options: SignerListOptions;
  readonly #changes = new OneAtATime();
  #signers: Signers;
  #isBehind = false;

  private constructor(options: SignerListOptions, signers: Signers) {
    this.#options = options;
    this.#signers = signers;
  }

  /** @throws {AgentError} The errors of `readSigners`. */
  static async open(options: SignerListOptions): Promise<SignerList> {
    const { stateDir, names, recovered = NO_SIGNERS, audit, log } = options;
    const stored = await readSigners(stateDir);
    // 0.1.0 kept no list, so only its audit log has the peers that have left.
    const callers = stored === undefined && names.length > 0 ? await findCallers(audit) : [];
    const known = mergeSigners(stored ?? NO_SIGNERS, recovered);
    const signers = mergeSigners(known, { names: [...names, ...callers], distrusted: [] });
    const list = new SignerList(options, signers);
    if (!isDeepStrictEqual(signers, stored ?? NO_SIGNERS)) {
      // The agent must start on a full disk.
      await writeSigners(stateDir, signers).catch((error: unknown) => {
        list.#isBehind = true;
        log.warn({ error: messageOf(error) }, 'cannot store the names of the peers');
      });
    }
    return list;
  }

  get signers(): Signers {
    return this.#signers;
  }

  /** See `withDistrust`. @throws {Error} The errors of `writeSigners`. */
  async distrust(keys: readonly Signer[], after: string | undefined, requestedBy: string): Promise<void> {
    await this.#changes.run(() =>
      this.#replace(withDistrust(this.#signers, keys, after), { action: 'forgotten', by: requestedBy }),
    );
  }

  /**
   * Merges the list of an authenticated peer into the own one. A peer has no say about itself, and none at all once it is
   * distrusted: it stays connected until it leaves the configuration.
   *
   * @throws {Error} The errors of `writeSigners`.
   */
  async learn(peer: Signer, { names, distrusted }: Signers): Promise<void> {
    await this.#changes.run(async () => {
      if (endOfTrust(this.#signers, peer) !== undefined) return;
      const offered = { names, distrusted: distrusted.filter((entry) => !isAbout(entry, peer)) };
      await this.#replace(mergeSigners(this.#signers, offered), { action: 'learned', by: peer.name });
    });
  }

  /** Repeats the write of `open`, if that failed. */
  async writeIfBehind(): Promise<void> {
    await this.#changes.run(async () => {
      if (this.#isBehind) await writeSigners(this.#options.stateDir, this.#signers);
      this.#isBehind = false;
    });
  }

  async close(): Promise<void> {
    await this.#changes.idle();
  }

  async #replace(
    signers: Signers,
    cause: { readonly action: 'forgotten' | 'learned'; readonly by: string },
  ): Promise<void> {
    const before = this.#signers;
    if (isDeepStrictEqual(signers, before)) return;
    const { stateDir, names, audit } = this.#options;
    await writeSigners(stateDir, signers);
    this.#signers = signers;
    // 0.1.0 knows this event and these actions, so the new facts are in the reason.
    const event = { event: 'agent-key', ...cause } as const;
    for (const agent of signers.names.filter((name) => ![...before.names, ...names].includes(name)))
      await audit.append({ ...event, agent, reason: 'it is or was a host of this cluster' });
    for (const { name, after, serial: _, ...key } of missingIn(before, signers)) {
      const reason =
        after === undefined
          ? 'all that it stored is trusted again'
          : `distrust what it stored after ${after}`;
      await audit.append({ ...event, agent: name, ...key, reason });
    }
  }
}

/** Returns the agents that called this one. The mesh has authenticated each of them as a peer. */
async function findCallers(audit: SignerListOptions['audit']): Promise<string[]> {
  const names = new Set<string>();
  await audit.find((found) => {
    const event = found.event === 'peer-call' ? parseAuditEvent(found) : undefined;
    if (event?.event === 'peer-call') names.add(event.peer);
    // A log of years has too many of these events to collect them.
    return false;
  });
  return [...names];
}
