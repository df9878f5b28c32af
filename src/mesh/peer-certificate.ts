import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import { fingerprintOf } from '../host/identity/known-agents.ts';
import type { MeshPeer } from './mesh-options.ts';

/** The code of the error for a certificate with the right name and another key. */
export const OTHER_KEY = 'ERR_TLS_OTHER_KEY';

/**
 * Returns true if `name` is a DNS name in the certificate. Wildcards and the common name do not
 * count. OpenSSL compares the names, because a name with a comma can forge the printed form of the
 * subjectAltName.
 */
export function hasDnsName(certificate: X509Certificate, name: string): boolean {
  // With a leading dot, OpenSSL would match all subdomains.
  if (name.startsWith('.')) return false;
  return certificate.checkHost(name, { subject: 'never', wildcards: false }) !== undefined;
}

/** Whether the certificate identifies the peer: by its name, and by its fingerprint if that is known. */
export function identifies(
  certificate: X509Certificate,
  { name, certificateSha256 }: Pick<MeshPeer, 'name' | 'certificateSha256'>,
): boolean {
  if (!hasDnsName(certificate, name)) return false;
  return certificateSha256 === undefined || certificateSha256 === fingerprintOf(certificate);
}

/**
 * Returns options for `tls.connect` that require a server certificate of this peer. The host
 * in the URL is not checked, because it can be an IP address or another network name.
 */
export function expectPeer(peer: Pick<MeshPeer, 'name' | 'certificateSha256'>): {
  servername: string;
  checkServerIdentity: (host: string, certificate: PeerCertificate) => Error | undefined;
} {
  const { name } = peer;
  return {
    servername: isIP(name) === 0 ? name : '',
    checkServerIdentity: (_host, { raw }) => {
      const certificate = new X509Certificate(raw);
      if (identifies(certificate, peer)) return undefined;
      const found = certificate.subjectAltName ?? 'no alternative names';
      const error: NodeJS.ErrnoException = new Error(
        hasDnsName(certificate, name)
          ? `${name} has another key than before: ${fingerprintOf(certificate)}`
          : `the certificate does not contain the name ${name}, only ${found}`,
      );
      error.code = hasDnsName(certificate, name) ? OTHER_KEY : 'ERR_TLS_CERT_ALTNAME_INVALID';
      return error;
    },
  };
}
