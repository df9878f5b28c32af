import { isIP } from 'node:net';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { EtcdConnectionOptions } from './connection-options.ts';

/** A client URL of etcd in the format of gRPC. */
interface Endpoint {
  /** The gRPC target: `dns:localhost:2379`, `ipv4:127.0.0.1:2379`, `unix:/run/etcd.sock`. */
  readonly target: string;
  readonly secure: boolean;
  /** Host name or IP address, without brackets. */
  readonly host: string;
}

const WEB_URL = /^(https?):\/\/(\[[0-9a-f:.]+\]|[^/:[\]]+):([0-9]{1,5})\/?$/i;
const UNIX_URL = /^unix(s?):(?:\/\/)?(\/.+)$/;

/**
 * Parses `http://host:port`, `https://host:port`, `unix:///path`, or `unixs:///path` (a socket with
 * TLS).
 *
 * @throws {AgentError} `CONFIG_INVALID` for any other format.
 */
export function parseEndpoint(endpoint: string): Endpoint {
  const [, tls, socket] = UNIX_URL.exec(endpoint) ?? [];
  if (socket !== undefined) return { target: `unix:${socket}`, secure: tls === 's', host: 'localhost' };
  const [, scheme, bracketed, port] = WEB_URL.exec(endpoint) ?? [];
  if (scheme === undefined || bracketed === undefined || port === undefined || Number(port) > 65_535) {
    throw new AgentError(
      'CONFIG_INVALID',
      `the etcd endpoint ${endpoint} is invalid; use http://host:port, https://host:port, unix:///path or unixs:///path`,
    );
  }
  const host = bracketed.replace(/^\[|\]$/g, '');
  const resolver = { 0: 'dns', 4: 'ipv4', 6: 'ipv6' }[isIP(host)] ?? 'dns';
  return { target: `${resolver}:${bracketed}:${port}`, secure: scheme.toLowerCase() === 'https', host };
}

/** Stands for the address of etcd's container, which can change with each start. */
export const CONTAINER_HOST = 'container';

/** Returns the URL to connect to now. @throws {AgentError} `ETCD_UNREACHABLE` */
export async function presentEndpoint({
  endpoint,
  findAddress,
  requestTimeoutMs,
}: EtcdConnectionOptions): Promise<string> {
  if (findAddress === undefined || parseEndpoint(endpoint).host !== CONTAINER_HOST) return endpoint;
  return endpoint.replace(CONTAINER_HOST, await findAddress(AbortSignal.timeout(requestTimeoutMs)));
}
