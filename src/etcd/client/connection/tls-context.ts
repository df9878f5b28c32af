import type { X509Certificate } from 'node:crypto';
import { createSecureContext, DEFAULT_CIPHERS, type SecureContext } from 'node:tls';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { EtcdTlsFiles } from './connection-options.ts';
import { isYetToBeMade, readTlsCertificates, readTlsFile } from './tls-files.ts';

/**
 * Go accepts RSA keys from 1024 bits, and no SHA-1. So does level 1 of OpenSSL, but Node.js 24 has
 * level 2. Level 1 would also allow small DHE groups, and Go has no DHE.
 */
const CIPHERS = `${DEFAULT_CIPHERS}:!kDHE:@SECLEVEL=1`;

/**
 * Loads the files for a TLS connection to etcd. As in Go, each certificate in the CA file is
 * trusted by itself: a root, an intermediate CA, or the certificate of the server.
 *
 * @throws {AgentError} `FILE_UNREADABLE`; `ETCD_AUTH_FAILED` for an invalid certificate or key.
 */
export async function loadTlsContext(tls: EtcdTlsFiles | undefined): Promise<SecureContext> {
  const [ca, key, cert] = await Promise.all([
    readIfNamed(tls?.caFile, readTrusted),
    readIfNamed(tls?.keyFile, readTlsFile),
    readIfNamed(tls?.certFile, readTlsFile),
  ]);
  try {
    return createSecureContext({ ca, key, cert, ciphers: CIPHERS, allowPartialTrustChain: true });
  } catch (cause) {
    const files = [tls?.caFile, tls?.certFile, tls?.keyFile].filter((file) => file !== undefined).join(', ');
    throw new AgentError('ETCD_AUTH_FAILED', `cannot use the TLS files ${files}: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/** An empty list trusts no server. Only a missing list would trust the CAs of the system. */
async function readTrusted(caFile: string): Promise<string[]> {
  if (await isYetToBeMade(caFile)) return [];
  return withoutExpired(await readTlsCertificates(caFile)).map(String);
}

/**
 * OpenSSL ends a chain at an expired CA even if a valid chain avoids it, and Go does not. If all have
 * expired, they stay, so that the error says so.
 */
function withoutExpired(cas: readonly X509Certificate[]): readonly X509Certificate[] {
  const valid = cas.filter(({ validTo }) => Date.parse(validTo) >= systemClock.now());
  return valid.length === 0 ? cas : valid;
}

async function readIfNamed<T>(
  path: string | undefined,
  read: (path: string) => Promise<T>,
): Promise<T | undefined> {
  if (path === undefined) return undefined;
  try {
    return await read(path);
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', messageOf(cause), { cause, details: { path } });
  }
}
