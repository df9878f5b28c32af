import { X509Certificate } from 'node:crypto';

const ONE_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Returns the certificates in a PEM text. Throws if there is none, or if one cannot be read. */
export function certificatesIn(text: string): [X509Certificate, ...X509Certificate[]] {
  const [first, ...others] = (text.match(ONE_CERTIFICATE) ?? []).map((one) => new X509Certificate(one));
  if (first === undefined) throw new Error('the file contains no certificate');
  return [first, ...others];
}

/**
 * Returns the earliest expiry, because a chain needs each of its CAs. If a CA is in the chain twice,
 * its later certificate counts.
 */
export function chainExpiryMs(chain: readonly X509Certificate[]): number {
  const versionsOf = ({ publicKey }: X509Certificate): X509Certificate[] =>
    chain.slice(1).filter((other) => other.publicKey.equals(publicKey));
  return Math.min(...chain.map((one, index) => (index === 0 ? expiryMs(one) : caExpiryMs(versionsOf(one)))));
}

/** Returns the latest expiry, because old CAs can remain in the list. */
export function caExpiryMs(cas: readonly X509Certificate[]): number {
  return Math.max(...cas.map(expiryMs));
}

function expiryMs({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** Whether a chain of signatures leads from the certificate to the CA. Uses each intermediate certificate at most once. */
export function leadsTo(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  ca: X509Certificate,
): boolean {
  if (isSignedBy(certificate, ca) || isPinned(certificate, ca)) return true;
  return intermediates.some(
    (next) =>
      isSignedBy(certificate, next) &&
      leadsTo(
        next,
        intermediates.filter((other) => other !== next),
        ca,
      ),
  );
}

/** OpenSSL accepts a self-signed certificate that is itself in the list of CAs. */
function isPinned(certificate: X509Certificate, ca: X509Certificate): boolean {
  return certificate.raw.equals(ca.raw) && certificate.verify(certificate.publicKey);
}

function isSignedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}
