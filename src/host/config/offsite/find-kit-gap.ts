import { messageOf } from '../../../base/errors/agent-error.ts';
import type { Signers } from '../../../formats/agents/signers.ts';
import { missingIn } from '../../identity/signers.ts';
import type { Config } from '../sections/config-schema.ts';
import { differentSettings } from './compare-offsite.ts';
import type { OffsiteConfig } from './offsite-text.ts';
import { parseKit, signatureKindOf, type Kit } from './parse-kit.ts';

/** What a recovery file must lead to today. */
export interface PresentHost {
  readonly mesh: Config['mesh'];
  readonly offsite: OffsiteConfig;
  /** From `readBucketCa`. */
  readonly ca: string | undefined;
  /** Its own, if the agents know each other by their keys. */
  readonly certificate: string | undefined;
  readonly signers: Signers;
}

/** With the others out of date, new hosts still find the copies, and store new ones for the right keys. */
const NEEDED = /^(s3\.|directory$|encryptTo$)/;

/**
 * Returns why a recovery with this file would fail, as a clause. Pure. Later hosts are no reason: this host endorses them
 * in the store.
 */
export function findKitGap(text: string, host: PresentHost): string | undefined {
  let kit: Kit;
  try {
    kit = parseKit(text, 'it');
  } catch (error) {
    return `cannot be used (${messageOf(error).split('\n')[0] ?? ''})`;
  }
  const keys = differentSettings(kit.offsite, host.offsite).filter((key) => NEEDED.test(key));
  if (keys.length > 0) return `has other off-site settings: ${keys.join(', ')}`;
  if (host.ca !== undefined && kit.settings.ca?.includes(host.ca) !== true)
    return 'lacks the CA of the bucket';
  return findSignerGap(kit, host);
}

function findSignerGap(kit: Kit, { mesh, certificate, signers }: PresentHost): string | undefined {
  const kind = signatureKindOf(mesh);
  if (signatureKindOf(kit.mesh) !== kind) return `does not say that the hosts sign with ${kind}`;
  if (certificate !== undefined && kit.agents?.includes(certificate) !== true)
    return 'lacks the key of this host';
  const names = kind === '`mesh.tls`' ? [...signers.names, ...(mesh.formerPeers ?? [])] : [];
  const unknown = names.find((name) => !kit.signers.names.includes(name));
  if (unknown !== undefined) return `lacks the host ${unknown}`;
  const [distrust] = missingIn(kit.signers, signers);
  return distrust && `lacks the last decision about the trust in ${distrust.name}`;
}
