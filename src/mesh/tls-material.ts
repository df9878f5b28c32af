import { X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureVersion } from 'node:tls';
import { AgentError, messageOf } from '../base/errors/agent-error.ts';
import { readPemFile } from '../base/files/input-file.ts';
import type { MeshTls } from './mesh-options.ts';
import { hasDnsName } from './peer-certificate.ts';

/** Options for `tls`, `https` and `ws`. */
export interface TlsMaterial {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly minVersion: SecureVersion;
}

/**
 * Reads CA, certificate and key. Checks that the key matches the certificate and that the
 * certificate contains the name of this agent.
 *
 * @throws {AgentError} `FILE_UNREADABLE` or `CONFIG_INVALID`.
 */
export async function readTlsMaterial(files: MeshTls, self: string): Promise<TlsMaterial> {
  const [ca, cert, key] = await Promise.all([
    readPem(files.caFile),
    readPem(files.certFile),
    readPem(files.keyFile),
  ]);
  const material: TlsMaterial = { ca, cert, key, minVersion: 'TLSv1.2' };
  try {
    createSecureContext(material);
  } catch (cause) {
    const where = `${files.certFile}, ${files.keyFile}, ${files.caFile}`;
    throw new AgentError(
      'CONFIG_INVALID',
      `the mesh certificate is invalid (${where}): ${messageOf(cause)}`,
      {
        cause,
      },
    );
  }
  const certificate = new X509Certificate(cert);
  if (!hasDnsName(certificate, self)) {
    const found = certificate.subjectAltName ?? 'no alternative names';
    throw new AgentError(
      'CONFIG_INVALID',
      `the certificate ${files.certFile} does not contain the name ${self}, only ${found}`,
    );
  }
  return material;
}

export function sameMaterial(one: TlsMaterial, other: TlsMaterial): boolean {
  return one.ca.equals(other.ca) && one.cert.equals(other.cert) && one.key.equals(other.key);
}

async function readPem(path: string): Promise<Buffer> {
  try {
    return await readPemFile(path);
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}
