import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { messageOf } from '../../base/agent-error.ts';
import { lookAt } from '../../base/directory-access.ts';
import type { Config } from '../../host/config/config-schema.ts';

/** The expiry time of a configured certificate file, or why it cannot be read. */
export interface CertificateExpiry {
  readonly certificate: 'mesh' | 'mesh_ca' | 'etcd_client' | 'etcd_ca';
  readonly path: string;
  readonly expiresAtMs?: number;
  readonly problem?: string;
}

const ONE_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/**
 * Reads all configured certificate files. Reads them again on each call, because renewals replace them. For a chain, the
 * earliest expiry counts. For a CA file, the latest expiry counts, because old CAs can remain in the file.
 */
export async function readCertificateExpiries({ mesh, etcd }: Config): Promise<CertificateExpiry[]> {
  const files = [
    ['mesh', mesh.tls?.certFile, Math.min],
    ['mesh_ca', mesh.tls?.caFile, Math.max],
    ['etcd_client', etcd.tls?.certFile, Math.min],
    ['etcd_ca', etcd.tls?.caFile, Math.max],
  ] as const;
  const read = files.map(async ([certificate, path, choose]) => {
    if (path === undefined) return [];
    try {
      const expiries = expiriesIn(await lookAt(dirname(path), () => readFile(path, 'utf8')));
      return [{ certificate, path, expiresAtMs: choose(...expiries) }];
    } catch (error) {
      return [{ certificate, path, problem: messageOf(error) }];
    }
  });
  return (await Promise.all(read)).flat();
}

function expiriesIn(pem: string): number[] {
  const expiries = (pem.match(ONE_CERTIFICATE) ?? []).map((text) =>
    Date.parse(new X509Certificate(text).validTo),
  );
  if (expiries.length === 0) throw new Error('the file contains no certificate');
  return expiries;
}
