import { once } from 'node:events';
import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getWithTls, type RequestOptions } from 'node:https';
import { orTimeout } from '../../../base/time/time-limit.ts';

const TIMEOUT_MS = 5000;
const MAX_BODY_CHARS = 16_384;

export interface HttpAnswer {
  readonly status: number;
  readonly body: string;
}

/** Sends one GET on a new connection, never through a proxy. Throws the error of the connection. */
export async function lookAtUrl(url: string, tls: RequestOptions, signal: AbortSignal): Promise<HttpAnswer> {
  const get = url.startsWith('https:') ? getWithTls : getPlain;
  const request = get(url, { ...tls, agent: false, signal: orTimeout(signal, TIMEOUT_MS) });
  // An error after the response also ends the loop below.
  request.on('error', () => undefined);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  let body = '';
  for await (const chunk of response.setEncoding('utf8')) {
    body += String(chunk);
    if (body.length > MAX_BODY_CHARS) break;
  }
  return { status: response.statusCode ?? 0, body };
}
