import { dirname } from 'node:path';
import { lookAt } from '../../base/disks/directory-access.ts';
import { messageOf } from '../../base/errors/agent-error.ts';
import { readPemFile } from '../../base/files/input-file.ts';
import { isYetToBeMade, readTlsFile } from '../../etcd/client/connection/tls-files.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { caExpiryMs, certificatesIn, chainExpiryMs } from '../../mesh/certificate-chain.ts';

/** The expiry time of a configured certificate file, or why it cannot be read. */
export interface CertificateExpiry {
  readonly certificate: 'mesh' | 'mesh_ca' | 'etcd_client' | 'etcd_ca';
  readonly path: string;
  readonly expiresAtMs?: number;
  readonly problem?: string;
}

/** Reads all configured certificate files. Reads them again on each call, because renewals replace them. */
export async function readCertificateExpiries({ mesh, etcd }: Config): Promise<CertificateExpiry[]> {
  const files = [
    ['mesh', mesh.tls?.certFile, chainExpiryMs, readPemFile],
    ['mesh_ca', mesh.tls?.caFile, caExpiryMs, readPemFile],
    ['etcd_client', etcd.tls?.certFile, chainExpiryMs, readTlsFile],
    ['etcd_ca', etcd.tls?.caFile, caExpiryMs, readTlsFile],
  ] as const;
  const read = files.map(async ([certificate, path, expiryMsOf, readFile]) => {
    if (path === undefined) return [];
    try {
      if (await lookAt(dirname(path), () => isYetToBeMade(path))) return [];
      const certificates = certificatesIn(String(await lookAt(dirname(path), () => readFile(path))));
      return [{ certificate, path, expiresAtMs: expiryMsOf(certificates) }];
    } catch (error) {
      return [{ certificate, path, problem: messageOf(error) }];
    }
  });
  return (await Promise.all(read)).flat();
}
