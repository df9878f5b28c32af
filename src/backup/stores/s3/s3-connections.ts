import type { ClientRequest } from 'node:http';
import { Agent } from 'node:https';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { checkServerIdentity, rootCertificates, type PeerCertificate } from 'node:tls';
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { HttpProxyAgent } from 'http-proxy-agent';
import { HttpsProxyAgent } from 'https-proxy-agent';
import { systemCodeOf } from '../../../base/errors/agent-error.ts';
import { chooseProxy, type ChosenProxy, type ProxySettings } from './choose-proxy.ts';
import { describeFailure, PROXY_REFUSED, PROXY_UNAVAILABLE } from './s3-errors.ts';

type Handle = NodeHttpHandler['handle'];

interface ConnectionSettings extends ProxySettings {
  /** Certificates that sign the certificate of the server, instead of the well-known ones. */
  readonly ca: string | undefined;
  readonly timeouts: { readonly connectionTimeout: number; readonly socketTimeout: number };
}

/** Sends each request of the SDK directly or through a proxy. Those for credentials can have another host. */
export class S3Connections extends NodeHttpHandler {
  readonly #settings: ConnectionSettings;
  /** By the URL of their proxy. */
  readonly #handlers = new Map<string, NodeHttpHandler>();

  constructor(settings: ConnectionSettings) {
    const { ca, timeouts } = settings;
    // An agent, and not its options: the SDK sends large requests without them.
    super({ ...timeouts, httpsAgent: ca === undefined ? {} : new Agent({ keepAlive: true, ca }) });
    this.#settings = settings;
  }

  override async handle(...[request, options]: Parameters<Handle>): ReturnType<Handle> {
    const proxy = chooseProxy(request, this.#settings);
    if (proxy === undefined) return await super.handle(request, options);
    // Some proxies answer 417 to it. It is not signed.
    delete request.headers['Expect'];
    try {
      const result = await this.#handlerOf(proxy).handle(request, options);
      const { statusCode, headers } = result.response;
      // Without TLS, the proxy answers in place of the server. S3 has no pages for browsers.
      const isPage = statusCode >= 400 && headers['content-type']?.startsWith('text/html') === true;
      if (statusCode !== 407 && !(isPage && request.protocol === 'http:')) return result;
      (result.response.body as Readable).destroy();
      throw proxyFailure(statusCode);
    } catch (error) {
      throw namingProxy(error, proxy);
    }
  }

  #handlerOf({ url }: ChosenProxy): NodeHttpHandler {
    const { ca, timeouts } = this.#settings;
    // A proxy with TLS has a certificate of its own.
    const trusted = ca === undefined ? {} : { ca: [...rootCertificates, ca] };
    const handler =
      this.#handlers.get(url.href) ??
      new NodeHttpHandler({
        ...timeouts,
        httpAgent: new HttpProxyAgent(url, trusted),
        httpsAgent: new Tunnel(url, trusted, ca),
      });
    this.#handlers.set(url.href, handler);
    return handler;
  }
}

/** Connects to the server with TLS, through a proxy. */
class Tunnel extends HttpsProxyAgent<string> {
  readonly #ca: string | undefined;

  constructor(proxy: URL, trusted: { readonly ca?: string[] }, ca: string | undefined) {
    super(proxy, { keepAlive: true, ...trusted });
    this.#ca = ca;
  }

  /** The library guesses it from the call stack, and then does not find its open connections again. */
  override isSecureEndpoint(): boolean {
    return true;
  }

  override async connect(
    request: ClientRequest,
    options: Parameters<HttpsProxyAgent<string>['connect']>[1],
  ): Promise<Socket> {
    const answer = { status: 0 };
    request.once('proxyConnect', ({ statusCode }: { readonly statusCode: number }) => {
      answer.status = statusCode;
    });
    const tls = {
      ca: this.#ca,
      // For a server with an IP address, the library would check the name of the proxy.
      checkServerIdentity: (_name: string, certificate: PeerCertificate) =>
        checkServerIdentity(options.host ?? '', certificate),
    };
    const socket = await super.connect(request, { ...options, ...tls });
    if (answer.status === 200) return socket;
    // The library would pass the answer of the proxy on as that of the server.
    socket.destroy();
    throw proxyFailure(answer.status);
  }
}

function proxyFailure(status: number): Error {
  const name = status >= 400 && status < 500 ? PROXY_REFUSED : PROXY_UNAVAILABLE;
  const meaning = status === 407 ? ', and wants a valid user and password' : '';
  return Object.assign(new Error(`the proxy answers with status ${status}${meaning}`), { name });
}

/** Keeps the name and the code, from which the SDK decides whether to try again. */
function namingProxy(error: unknown, { url, setting }: ChosenProxy): unknown {
  if (!(error instanceof Error)) return error;
  const message = `${describeFailure(error)} (through the proxy ${url.origin} from ${setting})`;
  const code = systemCodeOf(error);
  // Only the proxy gets a connection from this host, so advice about the server would be wrong.
  const isUnreachable = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(NET|HOST)UNREACH)$/.test(code ?? '');
  const name = isUnreachable ? PROXY_UNAVAILABLE : error.name;
  return Object.assign(new Error(message, { cause: error }), { name, code });
}
