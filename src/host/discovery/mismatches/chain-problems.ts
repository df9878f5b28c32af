import type { X509Certificate } from 'node:crypto';
import { readTlsCertificates } from '../../../etcd/client/connection/tls-files.ts';

interface Certificate {
  /** The file that contains it. */
  readonly path: string;
  readonly x509: X509Certificate;
}

type CertificateFile = readonly [Certificate, ...Certificate[]];

/** A file that is unknown is `undefined`. */
interface ChainFiles {
  /** The certificate to verify, then intermediate ones. */
  readonly own: CertificateFile | undefined;
  /** Further intermediate certificates. */
  readonly added?: CertificateFile | undefined;
  readonly trusted?: CertificateFile | undefined;
}

/**
 * Returns why no valid chain leads from a certificate to a trusted one. An expired certificate does no
 * harm if another chain avoids it. So without the trusted ones, only the first certificate counts.
 */
export function chainProblem(files: ChainFiles, nowMs: number): string | undefined {
  const { own, trusted } = files;
  if (own === undefined) return undefined;
  if (trusted === undefined) return dateProblem(own[0], nowMs);
  if (findChain(files, (one) => dateProblem(one, nowMs) === undefined) !== undefined) return undefined;
  const chain = findChain(files, () => true);
  if (chain === undefined) return `no CA in ${trusted[0].path} has signed the certificate ${own[0].path}`;
  return chain.map((one) => dateProblem(one, nowMs)).find((problem) => problem !== undefined);
}

/** Whether signatures lead to a trusted certificate, whatever the dates are. */
export function hasChain(files: ChainFiles): boolean {
  return findChain(files, () => true) !== undefined;
}

/** Returns a problem if no certificate in the file is valid. */
export function noneValidProblem(file: CertificateFile | undefined, nowMs: number): string | undefined {
  const problems = file?.map((one) => dateProblem(one, nowMs)) ?? [];
  return problems.includes(undefined) ? undefined : problems[0];
}

function findChain(
  { own, added, trusted }: ChainFiles,
  isUsable: (certificate: Certificate) => boolean,
): readonly Certificate[] | undefined {
  if (own === undefined || trusted === undefined || !isUsable(own[0])) return undefined;
  const cas = trusted.filter(isUsable);
  const unvisited = new Set([...own.slice(1), ...(added ?? [])].filter(isUsable));
  // The loop also visits the chains that it appends. Each starts with its last issuer.
  const chains: CertificateFile[] = [[own[0]]];
  for (const chain of chains) {
    const [{ x509 }] = chain;
    const ca = cas.find((one) => x509.raw.equals(one.x509.raw) || x509.verify(one.x509.publicKey));
    if (ca !== undefined) return [ca, ...chain].reverse();
    for (const issuer of [...unvisited].filter((one) => x509.verify(one.x509.publicKey))) {
      unvisited.delete(issuer);
      chains.push([issuer, ...chain]);
    }
  }
  return undefined;
}

function dateProblem({ path, x509 }: Certificate, nowMs: number): string | undefined {
  const [from, to] = [new Date(x509.validFrom), new Date(x509.validTo)];
  const name = x509.ca ? `the CA certificate in ${path}` : `the certificate ${path}`;
  if (nowMs < from.getTime()) return `${name} is not valid before ${from.toISOString()}`;
  return nowMs > to.getTime() ? `${name} expired at ${to.toISOString()}` : undefined;
}

/** Returns `undefined` for a file that is not set, cannot be read or has no certificates. */
export async function readCertificates(path: string | undefined): Promise<CertificateFile | undefined> {
  if (path === undefined) return undefined;
  try {
    const [first, ...others] = (await readTlsCertificates(path)).map((x509) => ({ path, x509 }));
    return first === undefined ? undefined : [first, ...others];
  } catch {
    return undefined;
  }
}
