import { unescape } from 'node:querystring';
import type { Readable } from 'node:stream';
import { messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { systemClock } from '../../../base/time/clock.ts';
import { LATE, noAnswerText, unlessLate } from '../../../base/time/within-time.ts';
import type { ProxySettings } from './choose-proxy.ts';
import { PROXY_REFUSED, PROXY_UNAVAILABLE } from './s3-errors.ts';

export interface UrlToCall extends ProxySettings {
  readonly url: string;
  readonly timeoutMs: number;
}

const CAUSES: readonly (readonly [code: RegExp, text: string])[] = [
  [/^REMOTE_MISCONFIGURED$/, 'HTTPS_PROXY and HTTP_PROXY must have the form http://host:port'],
  [/^(ENOTFOUND|EAI_AGAIN)$/, 'DNS has no address for the server'],
  [/^ECONNREFUSED$/, 'nothing listens at the address'],
  [/SELF_SIGNED|UNABLE_TO_/, 'the CA of the server is unknown. Name its file in NODE_EXTRA_CA_CERTS'],
  [/CERT/, 'the certificate of the server is not valid'],
  [/^(EPROTO$|ERR_SSL_)/, 'the TLS handshake failed'],
];

/**
 * Sends one GET request, in the thread for remote stores. The end of the thread closes the socket.
 *
 * @returns Why it failed, without any part of the URL. `undefined` for a status of 2xx.
 */
export async function callUrl(job: UrlToCall): Promise<string | undefined> {
  try {
    const status = await unlessLate(statusOf(job), systemClock, job.timeoutMs);
    if (status === LATE) return noAnswerText(job.timeoutMs);
    if (status < 300) return undefined;
    return `the server answers with status ${status}${status < 400 ? '. Use the URL to which it redirects' : ''}`;
  } catch (error) {
    // Only these messages never name the server.
    if (error instanceof Error && [PROXY_REFUSED, PROXY_UNAVAILABLE].includes(error.name))
      return messageOf(error);
    const code = systemCodeOf(error) ?? 'unknown cause';
    return CAUSES.find(([pattern]) => pattern.test(code))?.[1] ?? `the connection failed (${code})`;
  }
}

async function statusOf({ url, timeoutMs: _, ...proxies }: UrlToCall): Promise<number> {
  const { S3Connections } = await import('./s3-connections.ts');
  const timeouts = { connectionTimeout: 0, socketTimeout: 0 };
  const connections = new S3Connections({ ...proxies, ca: undefined, timeouts });
  const { protocol, host, hostname, port, pathname, search, username, password } = new URL(url);
  const headers: Record<string, string> = { host, 'user-agent': 'etcd-lifeboat' };
  // The handler only reads these fields, and its package does not export the class.
  /* eslint-disable @typescript-eslint/no-unsafe-class-instance-assignment */
  const { response } = await connections.handle({
    method: 'GET',
    protocol,
    hostname,
    ...(port !== '' && { port: Number(port) }),
    ...(username + password !== '' && { username: unescape(username), password: unescape(password) }),
    path: pathname + search,
    headers,
  } as Parameters<typeof connections.handle>[0]);
  /* eslint-enable @typescript-eslint/no-unsafe-class-instance-assignment */
  (response.body as Readable).destroy();
  return response.statusCode;
}
