import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';

/**
 * Returns a function for the `checkServerIdentity` option of a TLS connection. It requires a
 * certificate for `expectedName`, independent of the server name in the handshake.
 *
 * Uses OpenSSL to compare IP addresses, because Node.js 22.23 does not find IPv6 addresses in a
 * certificate (nodejs/node: lib/tls.js). Node.js 20, 24 and 26 do.
 */
export function expectServer(
  expectedName: string,
): (sentName: string, certificate: PeerCertificate) => Error | undefined {
  if (isIP(expectedName) === 0)
    return (_sentName, certificate) => checkServerIdentity(expectedName, certificate);
  return (_sentName, { raw }) => {
    const certificate = new X509Certificate(raw);
    if (certificate.checkIP(expectedName) !== undefined) return undefined;
    const found = certificate.subjectAltName ?? 'none';
    const error: NodeJS.ErrnoException = new Error(
      `the certificate is not valid for ${expectedName}; its alternative names are: ${found}`,
    );
    error.code = 'ERR_TLS_CERT_ALTNAME_INVALID';
    return error;
  };
}
