import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { messageOf } from '../../base/errors/agent-error.ts';
import { readTlsFile } from '../../etcd/client/connection/tls-files.ts';
import { caExpiryMs, certificatesIn, chainExpiryMs, leadsTo } from '../../mesh/certificate-chain.ts';
import { hasDnsName } from '../../mesh/peer-certificate.ts';
import type { CertificateFacts } from './checks/certificate.ts';

interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** Reads a file as its user does. Default: as for a connection to etcd. */
  readonly read?: (path: string) => Promise<Buffer>;
}

/** Reads a certificate, its key and its CA. Files that cannot be read are listed in `problems`; nothing is thrown. */
export async function readCertificate(
  { read: readFile = readTlsFile, ...files }: CertificateFiles,
  name?: string,
): Promise<CertificateFacts> {
  const problems: string[] = [];
  const attempt = async <T>(path: string, read: () => Promise<T>): Promise<T | undefined> => {
    try {
      return await read();
    } catch (error) {
      const message = messageOf(error);
      problems.push(message.includes(path) ? message : `${path}: ${message}`);
      return undefined;
    }
  };
  const [cas, chain, key, keyMode] = [
    await attempt(files.caFile, async () => certificatesIn(String(await readFile(files.caFile)))),
    await attempt(files.certFile, async () => certificatesIn(String(await readFile(files.certFile)))),
    await attempt(files.keyFile, async () => createPrivateKey(await readFile(files.keyFile))),
    await attempt(files.keyFile, async () => (await stat(files.keyFile)).mode),
  ];
  const leaf = chain?.[0];
  if (cas === undefined || chain === undefined || leaf === undefined || key === undefined) {
    return { ...files, problems: [...new Set(problems)] };
  }
  return {
    ...files,
    problems,
    ...(keyMode === undefined ? {} : { keyMode }),
    ...factsOf({ cas, chain, leaf, key }, name),
  };
}

interface Material {
  readonly cas: readonly X509Certificate[];
  readonly chain: readonly X509Certificate[];
  readonly leaf: X509Certificate;
  readonly key: KeyObject;
}

function factsOf({ cas, chain, leaf, key }: Material, name: string | undefined) {
  const roots = cas.filter((ca) => leadsTo(leaf, chain.slice(1), ca));
  const uses = leaf.keyUsage as readonly string[] | undefined;
  return {
    validFromMs: Date.parse(leaf.validFrom),
    validToMs: chainExpiryMs(chain),
    ...(roots.length === 0 ? {} : { caValidToMs: caExpiryMs(roots) }),
    keyFits: leaf.checkPrivateKey(key),
    ...(leaf.subjectAltName === undefined ? {} : { names: leaf.subjectAltName }),
    isNamed: name === undefined || hasDnsName(leaf, name),
    ...(uses === undefined ? {} : { uses }),
    chains: roots.length > 0,
  };
}
