import { request as plainRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { isIP } from 'node:net';
import { readPemFile } from '../../base/files/input-file.ts';
import { orTimeout } from '../../base/time-limit.ts';
import type { EtcdConnectionOptions } from './connection-options.ts';
import { parseEndpoint, presentEndpoint } from './endpoint.ts';
import { expectServer } from './server-identity.ts';

/** A page that a member serves on its client URL beside gRPC. */
interface ClientPage {
  readonly path: string;
  /** The rest of a longer response is not read. */
  readonly maxBytes: number;
}

/**
 * Reads a page from the member. Returns an empty text if the response is not 200. Needs no quorum.
 *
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
  return await textOf(secure ? await overTls(request, options, host) : await plainly(request), maxBytes);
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
  const [ca, cert, key] = await Promise.all([tls?.caFile, tls?.certFile, tls?.keyFile].map(readIfNamed));
  const options = {
    ...request,
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    servername: isIP(expectedName) === 0 ? expectedName : '',
    checkServerIdentity: expectServer(expectedName),
  };
  return await new Promise((resolve, reject) => {
    tlsRequest(options, resolve).once('error', reject).end();
  });
}

async function readIfNamed(file: string | undefined): Promise<Buffer | undefined> {
  return file === undefined ? undefined : await readPemFile(file);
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
