import type { Distrust, Signers } from '../../../formats/agents/signers.ts';
import { endOfTrust, isAbout, mergeSigners, NO_SIGNERS } from '../../../host/identity/signers.ts';

/** The key of an agent. */
export interface AgentKey {
  readonly name: string;
  readonly certificateSha256: string;
  /** PEM */
  readonly certificate: string;
}

/** What an agent has signed about the others. Its signature is valid, but the agent can be a stranger. */
export interface Endorsement {
  readonly by: AgentKey;
  readonly keys: readonly AgentKey[];
  readonly distrusted: readonly Distrust[];
  /** By the clock of the store. */
  readonly storedAtMs: number;
}

/** What this host knows without the store. */
export interface OwnTrust {
  readonly keys: readonly AgentKey[];
  readonly signers: Signers;
  /** The SHA-256 of the keys of its peers. They tell this host themselves whom to distrust. */
  readonly peerKeys: readonly string[];
}

/** What the endorsements add. */
export interface AddedTrust {
  readonly keys: readonly AgentKey[];
  readonly distrusted: readonly Distrust[];
}

/** The keys that a chain leads to, by their SHA-256, with the time until which the best chain holds. */
type Reached = ReadonlyMap<string, { readonly key: AgentKey; readonly untilMs: number }>;

/**
 * Follows the endorsements from the own keys. Pure. A distrust wins:
 *
 * - What a key stored after the end of its trust does not count.
 * - A key that only a host endorses which this host distrusts shares its end. A thief can have made it in advance.
 * - A distrust in an endorsement applies, and only its author or this host can take it back. If two hosts accuse each
 *   other, neither is trusted.
 */
export function extendTrust(own: OwnTrust, endorsements: readonly Endorsement[]): AddedTrust {
  const possible = reach(own, endorsements, NO_SIGNERS);
  const trusted = endorsements.filter(({ by }) => possible.get(by.certificateSha256)?.untilMs === Infinity);
  const reported = distrustIn(trusted).filter((entry) => !isDecidedHere(own, entry));
  const reached = reach(own, endorsements, { names: [], distrusted: reported });
  const added = [...reached.values()].filter(({ key }) => !own.keys.some((known) => isAbout(known, key)));
  const inherited = added
    .filter(({ untilMs }) => untilMs !== Infinity)
    .map(({ key: { name, certificateSha256 }, untilMs }) => ({
      name,
      certificateSha256,
      serial: 1,
      after: new Date(untilMs).toISOString(),
    }));
  return { keys: added.map(({ key }) => key), distrusted: [...reported, ...inherited] };
}

function reach(
  { keys, signers }: OwnTrust,
  endorsements: readonly Endorsement[],
  reported: Signers,
): Reached {
  const reached = new Map(keys.map((key) => [key.certificateSha256, { key, untilMs: endMs(signers, key) }]));
  for (let isChanged = true; isChanged;) {
    isChanged = false;
    for (const { by, keys: endorsed, storedAtMs } of endorsements) {
      const limitMs = reached.get(by.certificateSha256)?.untilMs ?? -Infinity;
      if (storedAtMs > Math.min(limitMs, endMs(reported, by))) continue;
      for (const key of endorsed) {
        const untilMs = Math.min(limitMs, endMs(signers, key));
        if (untilMs <= (reached.get(key.certificateSha256)?.untilMs ?? -Infinity)) continue;
        reached.set(key.certificateSha256, { key, untilMs });
        isChanged = true;
      }
    }
  }
  return reached;
}

/** Returns the last word of each author about each other key. */
function distrustIn(endorsements: readonly Endorsement[]): Distrust[] {
  const byAuthor = new Map<string, Signers>();
  for (const { by, distrusted } of endorsements) {
    const others = distrusted.filter((entry) => entry.certificateSha256 !== undefined && !isAbout(entry, by));
    const before = byAuthor.get(by.certificateSha256) ?? NO_SIGNERS;
    byAuthor.set(by.certificateSha256, mergeSigners(before, { names: [], distrusted: others }));
  }
  return [...byAuthor.values()].flatMap(({ distrusted }) => distrusted);
}

function isDecidedHere({ signers, peerKeys }: OwnTrust, entry: Distrust): boolean {
  if (peerKeys.includes(entry.certificateSha256 ?? '')) return true;
  return signers.distrusted.some((known) => isAbout(known, entry) && known.serial >= entry.serial);
}

function endMs(signers: Signers, key: AgentKey): number {
  const after = endOfTrust(signers, key);
  return after === undefined ? Infinity : Date.parse(after);
}
