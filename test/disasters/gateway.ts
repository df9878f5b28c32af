import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';

export const ROOT_PASSWORD = 'secret';
/** With a certificate, the client is a user without a name and without permissions. */
export const NEEDS_LOGIN =
  /user name is empty|permission denied|user name not found|invalid auth token|auth store is old/;
const TIMEOUT_MS = 5000;

export interface Answer {
  readonly header?: { readonly revision?: string; readonly member_id?: string; readonly cluster_id?: string };
}

export interface ClientTls {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** Calls the JSON gateway of etcd, as root if etcd asks for a login. It shares no code with the product. */
export class Gateway {
  /** The highest revision in any answer. */
  highestRevision = 0;
  readonly #tls: ClientTls | undefined;
  readonly #tokens = new Map<string, string>();

  constructor(tls: ClientTls | undefined) {
    this.#tls = tls;
  }

  /** A restored cluster lets a request with an old token wait. */
  forgetTokens(): void {
    this.#tokens.clear();
  }

  async call<T>(url: string, path: string, body: object = {}): Promise<T & Answer> {
    try {
      return await this.callAs<T>(this.#tokens.get(url), url, path, body);
    } catch (error) {
      this.#tokens.delete(url);
      if (!NEEDS_LOGIN.test(String(error))) throw error;
    }
    const login = { name: 'root', password: ROOT_PASSWORD };
    const { token } = await this.callAs<{ token: string }>(undefined, url, 'auth/authenticate', login);
    this.#tokens.set(url, token);
    return await this.callAs<T>(token, url, path, body);
  }

  async callAs<T>(token: string | undefined, url: string, path: string, body: object): Promise<T & Answer> {
    const headers = headersOf(token);
    const content = await this.#send(`${url}/v3/${path}`, { method: 'POST', headers }, JSON.stringify(body));
    const answer = JSON.parse(content) as T & Answer;
    this.highestRevision = Math.max(this.highestRevision, Number(answer.header?.revision ?? 0));
    return answer;
  }

  /** Returns the messages of a watch until its stream ends. */
  async *watch<T>(url: string, body: object, signal: AbortSignal): AsyncGenerator<T> {
    // Logs in, if that is necessary.
    await this.call(url, 'kv/range', { key: base64('/') });
    const options = { method: 'POST', headers: headersOf(this.#tokens.get(url)), signal };
    const response = await this.#open(`${url}/v3/watch`, options, JSON.stringify({ create_request: body }));
    try {
      for await (const line of createInterface({ input: response })) yield JSON.parse(line) as T;
    } finally {
      response.on('error', () => undefined).destroy();
    }
  }

  async metrics(url: string): Promise<string> {
    return await this.#send(`${url}/metrics`, {}, '');
  }

  async #send(url: string, options: RequestOptions, body: string): Promise<string> {
    const response = await this.#open(url, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) }, body);
    const content = await text(response);
    if (response.statusCode !== 200) throw new Error(`${url}: ${content}`);
    return content;
  }

  async #open(url: string, options: RequestOptions, body: string): Promise<IncomingMessage> {
    const send = this.#tls === undefined ? httpRequest : httpsRequest;
    const request = send(url, { ...this.#tls, ...options });
    const [response] = (await once(request.end(body), 'response')) as [IncomingMessage];
    // The response reports later errors.
    request.on('error', () => undefined);
    return response;
  }
}

/** A member without a leader refuses such a request at once. */
function headersOf(token: string | undefined): Record<string, string> {
  return { 'grpc-metadata-hasleader': 'true', ...(token === undefined ? {} : { authorization: token }) };
}

export function base64(value: string): string {
  return Buffer.from(value).toString('base64');
}
