// This import must be the first: @peculiar/x509 needs it while it loads.
import 'reflect-metadata';
import { randomBytes, webcrypto, X509Certificate, type KeyObject } from 'node:crypto';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const SERIAL_NUMBER_BYTES = 16;
/** Before the clock of any host. */
const VALID_FROM = new Date('2000-01-01T00:00:00Z');
/** RFC 5280, 4.1.2.5: the certificate has no expiry. An operator replaces a key, not a date. */
const NO_EXPIRY = new Date('9999-12-31T23:59:59Z');

/**
 * Makes a self-signed certificate for this name alone, for servers and clients. It cannot sign other certificates.
 *
 * @returns PEM, with a newline at the end.
 */
export async function makeCertificate(
  name: string,
  keys: { readonly privateKey: KeyObject; readonly publicKey: KeyObject },
): Promise<string> {
  const serialNumber = randomBytes(SERIAL_NUMBER_BYTES).toString('hex').replace(/^./, '1');
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber,
    // OpenSSL finds a trusted certificate by its subject, and does not look at a second one with the same subject.
    name: `CN=${name}, OU=${serialNumber}`,
    notBefore: VALID_FROM,
    notAfter: NO_EXPIRY,
    signingAlgorithm: ALGORITHM,
    keys: {
      privateKey: await importKey(keys.privateKey, 'pkcs8', 'sign'),
      publicKey: await importKey(keys.publicKey, 'spki', 'verify'),
    },
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      new SubjectAlternativeNameExtension([{ type: 'dns', value: name }]),
    ],
  });
  // In the form that Node gives every certificate, so that texts can be compared.
  return new X509Certificate(certificate.toString('pem')).toString();
}

async function importKey(key: KeyObject, format: 'pkcs8' | 'spki', usage: 'sign' | 'verify') {
  const bytes = key.export({ type: format, format: 'der' } as { type: 'spki'; format: 'der' });
  return await webcrypto.subtle.importKey(format, bytes, ALGORITHM, true, [usage]);
}
