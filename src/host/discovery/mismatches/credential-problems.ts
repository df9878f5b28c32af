import { createPrivateKey } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { readPassword } from '../../../etcd/client/connection/auth-token.ts';
import { openChannel } from '../../../etcd/client/connection/channel.ts';
import type { EtcdConnectionOptions } from '../../../etcd/client/connection/connection-options.ts';
import { parseEndpoint } from '../../../etcd/client/connection/endpoint.ts';
import { expectServer } from '../../../etcd/client/connection/server-identity.ts';
import { isYetToBeMade, readTlsFile } from '../../../etcd/client/connection/tls-files.ts';
import { makesOwnCertificate, pathOf, serverCertificateOf } from '../launch/etcd-settings.ts';
import type { EtcdLaunch } from '../launch/launch.ts';
import { chainProblem, hasChain, noneValidProblem, readCertificates } from './chain-problems.ts';
import { isFullyKnown, type NextEtcd } from './next-settings.ts';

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
 * connections outlast a certificate, so a running etcd does not show this. Reports only what
 * certainly fails, because nothing overrides the refusal. So it ignores files that the agent cannot read.
 */
export async function findCredentialProblems(connections: Connections): Promise<string[]> {
  const { agent, etcd, hasTlsPeers, nowMs } = connections;
  try {
    if (agent.auth !== undefined) await readPassword(agent.auth.passwordFile);
    // This only loads the certificates, so a stopped container needs no address.
    (await openChannel({ ...agent, findAddress: undefined }, 'calls')).close();
  } catch (error) {
    return [messageOf(error)];
  }
  // In a container, the paths are those of other files.
  const visible = etcd?.contained === false ? etcd : undefined;
  const isSecure = parseEndpoint(agent.endpoint).secure;
  const problems = isSecure ? [await agentProblem(agent, visible, nowMs)] : [];
  if (isSecure && visible !== undefined) problems.push(await serverProblem(agent, visible, nowMs));
  if (hasTlsPeers && visible !== undefined) problems.push(await peerProblem(visible, nowMs));
  return problems.filter((problem) => problem !== undefined);
}

async function agentProblem(
  { tls }: EtcdConnectionOptions,
  etcd: NextEtcd | undefined,
  nowMs: number,
): Promise<string | undefined> {
  const own = await readCertificates(tls?.certFile);
  if (etcd === undefined) return chainProblem({ own }, nowMs);
  const { trustedCaFile, clientCertAuth } = etcd.settings;
  // etcd: client/pkg/transport/listener.go, ServerConfig.
  if (trustedCaFile === undefined && !clientCertAuth) return undefined;
  if (tls?.certFile === undefined)
    return 'etcd requires a client certificate, but `etcd.tls.certFile` is not set';
  // Node.js completes the chain of a single certificate from its own CA file.
  const added = own?.length === 1 ? await readCertificates(tls.caFile) : undefined;
  return chainProblem({ own, added, trusted: await readCertificates(trustedCaFile) }, nowMs);
}

async function serverProblem(
  { tls, endpoint }: EtcdConnectionOptions,
  etcd: NextEtcd,
  nowMs: number,
): Promise<string | undefined> {
  const unloadable = etcd.settings.autoTls ? undefined : await loadProblem(etcd.launch, '');
  if (unloadable !== undefined) return unloadable;
  const own = await readCertificates(serverCertificateOf(etcd.settings));
  const untrusted = tls && (await newCertificateProblem(tls.caFile, etcd));
  if (own === undefined || untrusted !== undefined) return untrusted;
  const [{ path, x509 }] = own;
  const name = tls?.serverName ?? parseEndpoint(endpoint).host;
  const mismatch = expectServer(name)(name, x509.toLegacyObject());
  if (mismatch !== undefined) return `${path}: ${mismatch.message}`;
  return chainProblem({ own, trusted: await readCertificates(tls?.caFile) }, nowMs);
}

/** With `--auto-tls`, etcd replaces a lost certificate. Only the new file can make the agent trust it. */
async function newCertificateProblem(
  caFile: string,
  { settings, launch }: NextEtcd,
): Promise<string | undefined> {
  if (!isFullyKnown(launch)) return undefined;
  const isAwaited = await isYetToBeMade(caFile);
  if (!settings.autoTls)
    return isAwaited ? `${caFile} does not exist, and etcd creates it only with --auto-tls` : undefined;
  const made = serverCertificateOf(settings);
  if (isAwaited || made === undefined || !(await isMissing(made))) return undefined;
  return `etcd will create a new certificate (--auto-tls), which is not in ${caFile}: set \`etcd.tls.caFile\` to ${made}`;
}

async function peerProblem({ launch }: NextEtcd, nowMs: number): Promise<string | undefined> {
  if (makesOwnCertificate(launch, 'peer-')) return undefined;
  const unloadable = await loadProblem(launch, 'peer-');
  if (unloadable !== undefined) return unloadable;
  const own = await readCertificates(pathOf(launch, 'peer-cert-file'));
  const trusted = await readCertificates(pathOf(launch, 'peer-trusted-ca-file'));
  // The CA file of this host need not accept its own certificate: only those of the others must.
  const isOwnCa = hasChain({ own, trusted });
  return chainProblem(isOwnCa ? { own, trusted } : { own }, nowMs) ?? noneValidProblem(trusted, nowMs);
}

/** Finds what keeps etcd from loading the TLS files for its clients, or for its peers. */
async function loadProblem(launch: EtcdLaunch, prefix: '' | 'peer-'): Promise<string | undefined> {
  // A path can contain a variable.
  if (!isFullyKnown(launch)) return undefined;
  for (const name of ['cert-file', 'key-file', 'trusted-ca-file']) {
    const path = pathOf(launch, prefix + name);
    if (path !== undefined && (await isMissing(path)))
      return `${path} does not exist, and etcd needs it for --${prefix}${name}`;
  }
  const [leaf] = (await readCertificates(pathOf(launch, `${prefix}cert-file`))) ?? [];
  const keyFile = pathOf(launch, `${prefix}key-file`);
  if (leaf === undefined || keyFile === undefined) return undefined;
  const key = await readTlsFile(keyFile)
    .then(createPrivateKey)
    .catch(() => undefined);
  return key === undefined || leaf.x509.checkPrivateKey(key)
    ? undefined
    : `the key ${keyFile} does not belong to the certificate ${leaf.path}`;
}

/** Files here can appear with the start of etcd, as the credentials of a unit do. */
const MADE_AT_START = /^(\/var)?\/run\//;
/** The unit of the agent can hide these directories (`ProtectHome=`, `PrivateTmp=`). */
const CAN_BE_HIDDEN = /^\/(home|root|tmp|var\/tmp)\/[^/]+/;

async function isMissing(path: string): Promise<boolean> {
  if (MADE_AT_START.test(path) || (await errorOf(path)) !== 'ENOENT') return false;
  return (await errorOf(CAN_BE_HIDDEN.exec(path)?.[0] ?? '/')) === undefined;
}

async function errorOf(path: string): Promise<string | undefined> {
  return await stat(path).then(() => undefined, systemCodeOf);
}
