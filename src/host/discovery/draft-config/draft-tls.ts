import { isIP } from 'node:net';
import type { ConfigDraft, OpenKey } from '../../config/draft/config-draft.ts';
import { serverCertificateOf, type EtcdSettings } from '../launch/etcd-settings.ts';
import { hasChain, readCertificates } from '../mismatches/chain-problems.ts';
import type { ChosenEndpoint } from './choose-endpoint.ts';

/** The properties of the server certificate of etcd. */
export interface ServerCertificate {
  readonly dnsNames: readonly string[];
  /** Whether it is valid as a client certificate too. */
  readonly isForClients: boolean;
  readonly isSelfSigned: boolean;
  /** Whether it was signed by the CA that etcd trusts for client certificates. */
  readonly isSignedByClientCa: boolean;
  /** Reports whether it is valid for a host name or address. */
  covers(host: string): boolean;
}

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/** Returns `undefined` when etcd has no certificate, or when this user cannot read it. */
export async function readServerCertificate(settings: EtcdSettings): Promise<ServerCertificate | undefined> {
  const own = await readCertificates(serverCertificateOf(settings));
  // The draft contains the path anyway. `lifeboat doctor` reports why the file is unusable.
  if (own === undefined) return undefined;
  const [{ x509: certificate }] = own;
  const uses = certificate.keyUsage as readonly string[] | undefined;
  return {
    dnsNames: [...(certificate.subjectAltName ?? '').matchAll(/DNS:([A-Za-z0-9.-]+)/g)].map(
      ([, name = '']) => name,
    ),
    isForClients: uses === undefined || uses.includes(CLIENT_AUTH),
    isSelfSigned: certificate.verify(certificate.publicKey),
    isSignedByClientCa: hasChain({ own, trusted: await readCertificates(settings.trustedCaFile) }),
    covers: (host) =>
      (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined,
  };
}

interface TlsFiles {
  readonly certificate: ServerCertificate | undefined;
  /** A client certificate that was made for this etcd. */
  readonly client?: { readonly certFile: string; readonly keyFile: string } | undefined;
}

/** Derives the TLS settings of the agent from those of etcd. */
export function draftTls(
  settings: EtcdSettings,
  endpoint: ChosenEndpoint | undefined,
  { certificate, client: made }: TlsFiles,
  open: OpenKey[],
): ConfigDraft['etcd']['tls'] {
  if (endpoint?.secure !== true) return undefined;
  const caFile = selfSignedFileOf(settings, certificate) ?? caFileFor(settings, certificate, open);
  const client = made ?? clientFilesFor(settings, certificate, open);
  const serverName = settings.autoTls
    ? autoTlsNameFor(endpoint, settings)
    : serverNameFor(endpoint, certificate, open);
  return {
    ...(caFile === undefined ? {} : { caFile }),
    ...client,
    ...(serverName === undefined ? {} : { serverName }),
  };
}

function selfSignedFileOf(
  settings: EtcdSettings,
  certificate: ServerCertificate | undefined,
): string | undefined {
  return settings.autoTls || certificate?.isSelfSigned === true ? serverCertificateOf(settings) : undefined;
}

function caFileFor(
  { trustedCaFile, certFile, autoTls }: EtcdSettings,
  certificate: ServerCertificate | undefined,
  open: OpenKey[],
): string | undefined {
  if (trustedCaFile !== undefined && (certificate === undefined || certificate.isSignedByClientCa)) {
    if (certificate === undefined) {
      open.push({
        key: 'etcd.tls.caFile',
        why: 'check that this CA also signed the server certificate of etcd, which this user cannot read. It is the CA for clients.',
      });
    }
    return trustedCaFile;
  }
  const why = autoTls
    ? 'set `fixtures/client/cert.pem` in the data directory of etcd. etcd created this certificate (--auto-tls).'
    : `set the CA that signed ${certFile ?? 'the server certificate of etcd'}.`;
  open.push({ key: 'etcd.tls.caFile', why });
  return undefined;
}

function clientFilesFor(
  { clientCertAuth, certFile, keyFile }: EtcdSettings,
  certificate: ServerCertificate | undefined,
  open: OpenKey[],
): { certFile?: string; keyFile?: string } {
  if (!clientCertAuth) return {};
  const usable = certificate?.isForClients === true && certificate.isSignedByClientCa;
  if (usable && certFile !== undefined && keyFile !== undefined) {
    open.push({
      key: 'etcd.tls.certFile',
      why: 'the agent will use the server certificate of etcd. That works, but a client certificate of its own is safer.',
    });
    return { certFile, keyFile };
  }
  open.push({
    key: 'etcd.tls.certFile',
    why: 'set certFile and keyFile. etcd requires client certificates (--client-cert-auth).',
  });
  return {};
}

/** The certificate of `--auto-tls` has the hosts of the listen URLs as they are written, even 0.0.0.0. */
function autoTlsNameFor({ host }: ChosenEndpoint, { listenClientUrls }: EtcdSettings): string | undefined {
  const hosts = listenClientUrls.flatMap((url) => /^https?:\/\/\[?(.+?)\]?:\d+\/?$/.exec(url)?.[1] ?? []);
  return hosts.includes(host) ? undefined : hosts[0];
}

function serverNameFor(
  { host }: ChosenEndpoint,
  certificate: ServerCertificate | undefined,
  open: OpenKey[],
): string | undefined {
  if (certificate === undefined || certificate.covers(host)) return undefined;
  const [name] = certificate.dnsNames;
  if (name === undefined) {
    open.push({
      key: 'etcd.tls.serverName',
      why: `set a name from the certificate of etcd. The certificate does not contain ${host}.`,
    });
  }
  return name;
}
