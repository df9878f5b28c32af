import { X509Certificate } from 'node:crypto';
import { messageOf } from '../../base/agent-error.ts';
import { readPemFile } from '../../base/files/input-file.ts';
import { readPassword } from '../../etcd/client/auth-token.ts';
import { openChannel } from '../../etcd/client/channel.ts';
import type { EtcdConnectionOptions } from '../../etcd/client/connection-options.ts';
import { parseEndpoint } from '../../etcd/client/endpoint.ts';
import { expectServer } from '../../etcd/client/server-identity.ts';
import { peerFileOf, type NextEtcd } from './next-settings.ts';

interface Connections {
  /** How the agent connects to etcd. */
  readonly agent: EtcdConnectionOptions;
  /** `undefined` if it is unknown how etcd starts. */
  readonly etcd: NextEtcd | undefined;
  /** Whether etcd connects to other members over TLS. */
  readonly hasTlsPeers: boolean;
  readonly nowMs: number;
}

/**
 * Returns why the agent or the other members could not connect to etcd after its next start. Open
 * connections outlast a certificate, so a running etcd does not show this. Ignores files of etcd that
 * the agent cannot read.
 */
export async function findCredentialProblems(connections: Connections): Promise<string[]> {
  const { agent, etcd, hasTlsPeers, nowMs } = connections;
  try {
    if (agent.auth !== undefined) await readPassword(agent.auth.passwordFile);
    (await openChannel(agent, 'calls')).close();
  } catch (error) {
    return [messageOf(error)];
  }
  // In a container, the paths are those of other files.
  const visible = etcd?.contained === false ? etcd : undefined;
  const problems = [
    ...(parseEndpoint(agent.endpoint).secure
      ? [await agentProblem(agent, visible, nowMs), await serverProblem(agent, visible, nowMs)]
      : []),
    hasTlsPeers && visible !== undefined ? await peerProblem(visible, nowMs) : undefined,
  ];
  return problems.filter((problem) => problem !== undefined);
}

async function agentProblem(
  { tls }: EtcdConnectionOptions,
  etcd: NextEtcd | undefined,
  nowMs: number,
): Promise<string | undefined> {
  const own = await readCertificates(tls?.certFile);
  if (etcd === undefined) return dateProblem(own, nowMs);
  const { trustedCaFile, clientCertAuth } = etcd.settings;
  // etcd: client/pkg/transport/listener.go, ServerConfig.
  if (trustedCaFile === undefined && !clientCertAuth) return undefined;
  if (tls?.certFile === undefined)
    return 'etcd requires a client certificate, but `etcd.tls.certFile` is not set';
  return chainProblem(own, await readCertificates(trustedCaFile), nowMs);
}

async function serverProblem(
  { tls, endpoint }: EtcdConnectionOptions,
  etcd: NextEtcd | undefined,
  nowMs: number,
): Promise<string | undefined> {
  const server = await readCertificates(etcd?.settings.certFile);
  if (server === undefined) return undefined;
  const name = tls?.serverName ?? parseEndpoint(endpoint).host;
  const mismatch = expectServer(name)(name, server.all[0].toLegacyObject());
  if (mismatch !== undefined) return `${server.path}: ${mismatch.message}`;
  return chainProblem(server, await readCertificates(tls?.caFile), nowMs);
}

async function peerProblem({ launch }: NextEtcd, nowMs: number): Promise<string | undefined> {
  const own = await readCertificates(peerFileOf(launch, 'cert-file'));
  const trusted = await readCertificates(peerFileOf(launch, 'trusted-ca-file'));
  // The CA file of this host need not accept its own certificate: only those of the others must.
  return dateProblem(own, nowMs) ?? dateProblem(trusted, nowMs, trusted?.all);
}

interface CertificateFile {
  readonly path: string;
  readonly all: readonly [X509Certificate, ...X509Certificate[]];
}

function chainProblem(
  own: CertificateFile | undefined,
  trusted: CertificateFile | undefined,
  nowMs: number,
): string | undefined {
  if (own === undefined || trusted === undefined) return dateProblem(own, nowMs);
  const issuers = trusted.all.filter((issuer) =>
    own.all.some((one) => one.raw.equals(issuer.raw) || one.verify(issuer.publicKey)),
  );
  if (issuers.length === 0) return `no CA in ${trusted.path} has signed the certificate ${own.path}`;
  return dateProblem(own, nowMs) ?? dateProblem(trusted, nowMs, issuers);
}

/** @param candidates - One of them must be valid. Default: the first certificate of the file. */
function dateProblem(
  file: CertificateFile | undefined,
  nowMs: number,
  candidates: readonly X509Certificate[] = file?.all.slice(0, 1) ?? [],
): string | undefined {
  const dates = candidates.map(({ validFrom, validTo }) => [new Date(validFrom), new Date(validTo)] as const);
  const [first] = dates;
  if (file === undefined || first === undefined) return undefined;
  if (dates.some(([from, to]) => from.getTime() <= nowMs && nowMs <= to.getTime())) return undefined;
  const [from, to] = first;
  return nowMs < from.getTime()
    ? `the certificate ${file.path} is not valid before ${from.toISOString()}`
    : `the certificate ${file.path} expired at ${to.toISOString()}`;
}

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Returns `undefined` for a file that is not set, cannot be read or has no certificates. */
async function readCertificates(path: string | undefined): Promise<CertificateFile | undefined> {
  if (path === undefined) return undefined;
  try {
    const blocks = (await readPemFile(path)).toString().match(PEM_CERTIFICATE) ?? [];
    const [first, ...others] = blocks.map((block) => new X509Certificate(block));
    return first === undefined ? undefined : { path, all: [first, ...others] };
  } catch {
    return undefined;
  }
}
