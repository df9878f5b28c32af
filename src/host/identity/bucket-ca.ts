import { X509Certificate } from 'node:crypto';
import { readPemFile } from '../../base/files/input-file.ts';
import { MAX_CA_CHARS } from '../../formats/agents/portable-offsite.ts';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Returns only the certificates in a PEM text, because the same file can contain a key.
 *
 * @throws {Error} if there is none, or if one is damaged.
 */
export function onlyCertificates(text: string): string {
  const found = text.match(CERTIFICATE);
  if (found === null) throw new Error('it contains no certificate in PEM');
  return found.map((pem) => new X509Certificate(pem).toString()).join('');
}

/**
 * Reads the CA of the bucket for another host. Returns `undefined` if it cannot travel: the other host then names
 * the missing file.
 */
export async function readBucketCa(caFile: string | undefined): Promise<string | undefined> {
  if (caFile === undefined) return undefined;
  try {
    const ca = onlyCertificates(String(await readPemFile(caFile)));
    return ca.length > MAX_CA_CHARS ? undefined : ca;
  } catch {
    return undefined;
  }
}
