import { request as plainRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { isIP } from 'node:net';
import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { withRawText } from '../../../base/text/raw-text.ts';
import { orTimeout } from '../../../base/time/time-limit.ts';
import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { parseEndpoint, presentEndpoint } from '../connection/endpoint.ts';
import { expectServer } from '../connection/server-identity.ts';
import { loadTlsContext } from '../connection/tls-context.ts';

/** A page that a member serves on its client URL beside gRPC. */
interface ClientPage {
  readonly path: string;
  /** The rest of a longer response is not read. */
  readonly maxBytes: number;
}

/**
 * Reads a page from the member. Returns an empty text if the response is not 200. Needs no quorum.
 *
 * @throws {AgentError} `ETCD_REFUSED` if the port serves only gRPC.
 * @throws the error of the connection, of the certificate files, or of the signal.
 */
export async function readClientPage(
  options: EtcdConnectionOptions,
  { path, maxBytes }: ClientPage,
  signal: AbortSignal,
): Promise<string> {
  const { target, secure, host } = parseEndpoint(await presentEndpoint(options));
  const limited = orTimeout(signal, options.requestTimeoutMs);
  const request = { ...addressOf(target, host), path, signal: limited, agent: false };
  try {
    return await textOf(secure ? await overTls(request, options, host) : await plainly(request), maxBytes);
  } catch (cause) {
    // With `--listen-client-http-urls`, etcd answers here with a frame of HTTP/2.
    if (systemCodeOf(cause) !== 'HPE_INVALID_CONSTANT') throw cause;
    const message = withRawText(`${options.endpoint} serves only gRPC, and not ${path}`, messageOf(cause));
    throw new AgentError('ETCD_REFUSED', message, { cause });
  }
}

function addressOf(target: string, host: string): RequestOptions {
  if (target.startsWith('unix:')) return { socketPath: target.slice('unix:'.length) };
  return { host, port: target.slice(target.lastIndexOf(':') + 1) };
}

async function plainly(request: RequestOptions): Promise<IncomingMessage> {
  return await new Promise((resolve, reject) => {
    plainRequest(request, resolve).once('error', reject).end();
  });
}

async function overTls(
  request: RequestOptions,
  { tls }: EtcdConnectionOptions,
  host: string,
): Promise<IncomingMessage> {
  const expectedName = tls?.serverName ?? host;
  const options = {
    ...request,
    secureContext: await loadTlsContext(tls),
    servername: isIP(expectedName) === 0 ? expectedName : '',
    checkServerIdentity: expectServer(expectedName),
  };
  return await new Promise((resolve, reject) => {
    tlsRequest(options, resolve).once('error', reject).end();
  });
}

async function textOf(response: IncomingMessage, maxBytes: number): Promise<string> {
  let text = '';
  try {
    for await (const chunk of response) {
      text += (chunk as Buffer).toString('latin1');
      if (text.length >= maxBytes) break;
    }
  } finally {
    response.destroy();
  }
  return response.statusCode === 200 ? text : '';
}
