import { MAX_SIGNERS, type Distrust, type Signers } from '../../formats/agents/signers.ts';

/** A host, and its key if the agents know each other by their keys. */
export type Signer = Pick<Distrust, 'name' | 'certificateSha256'>;

export const NO_SIGNERS: Signers = { names: [], distrusted: [] };

/** A peer must not use up the places or the serial numbers, because an operator needs more of both. */
const MAX_LEARNED = MAX_SIGNERS / 2;
const MAX_SERIAL_STEP = 1000;

/** Merges another list into the own one. Of two entries with the same serial number, the earlier time stays. */
export function mergeSigners(own: Signers, offered: Signers): Signers {
  const names = new Set(own.names);
  for (const name of offered.names) if (names.size < MAX_LEARNED) names.add(name);
  const entries = new Map(own.distrusted.map((entry) => [keyOf(entry), entry]));
  for (const offer of offered.distrusted) {
    const known = entries.get(keyOf(offer));
    if (offer.serial > (known?.serial ?? 0) + MAX_SERIAL_STEP) continue;
    if (known === undefined ? entries.size < MAX_LEARNED : replaces(offer, known))
      entries.set(keyOf(offer), offer);
  }
  return { names: [...names].sort(), distrusted: sorted(entries) };
}

function replaces(offer: Distrust, known: Distrust): boolean {
  return offer.serial === known.serial ? endMs(offer) < endMs(known) : offer.serial > known.serial;
}

/**
 * Records the decision of an operator. It corrects the last one for this host. An earlier key that lost its trust at
 * another, earlier time does not get it back.
 *
 * @param keys - Of one host, the newest first.
 * @param after - `undefined` trusts all of them again.
 */
export function withDistrust(own: Signers, keys: readonly Signer[], after: string | undefined): Signers {
  const entries = new Map(own.distrusted.map((entry) => [keyOf(entry), entry]));
  const [corrected] = keys.map((key) => entries.get(keyOf(key))?.after);
  for (const key of keys) {
    const known = entries.get(keyOf(key));
    const serial = (known?.serial ?? 0) + 1;
    if (after === undefined) entries.set(keyOf(key), { ...key, serial });
    else if (known === undefined || known.after === corrected || Date.parse(after) < endMs(known))
      entries.set(keyOf(key), { ...key, after, serial });
  }
  return { names: own.names, distrusted: sorted(entries) };
}

/** Whether the entry is about this signer. If the key of the signer is unknown, each entry with its name is. */
export function isAbout(entry: Signer, { name, certificateSha256 }: Signer): boolean {
  if (entry.certificateSha256 !== undefined && certificateSha256 !== undefined)
    return entry.certificateSha256 === certificateSha256;
  // Certificates do not distinguish upper and lower case.
  return entry.name.toLowerCase() === name.toLowerCase();
}

/** Returns the time after which nothing that this signer stored is trusted. */
export function endOfTrust({ distrusted }: Signers, signer: Signer): string | undefined {
  const times = distrusted.flatMap((entry) => (isAbout(entry, signer) ? (entry.after ?? []) : []));
  return times.sort((one, other) => Date.parse(one) - Date.parse(other))[0];
}

/** Returns the entries of `wanted` for which the other list has another time, or none. */
export function missingIn({ distrusted }: Signers, wanted: Signers): Distrust[] {
  const times = new Map(distrusted.map((entry) => [keyOf(entry), entry.after]));
  return wanted.distrusted.filter((entry) => times.get(keyOf(entry)) !== entry.after);
}

function endMs({ after }: Distrust): number {
  return after === undefined ? Infinity : Date.parse(after);
}

function keyOf({ name, certificateSha256 = '' }: Signer): string {
  return `${name} ${certificateSha256}`;
}

function sorted(entries: ReadonlyMap<string, Distrust>): Distrust[] {
  return [...entries.values()].sort((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1));
}
