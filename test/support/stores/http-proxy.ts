import { once } from 'node:events';
import { createServer, request, type IncomingMessage } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';

export interface HttpProxy extends AsyncDisposable {
  readonly url: string;
  /** The method and the target of each request. */
  readonly requests: readonly string[];
}

/**
 * Starts an HTTP proxy on loopback. It passes every request to this port, whatever server the client names.
 *
 * @param login - `USER:PASSWORD`. Other clients get the status 407.
 */
export async function startHttpProxy(port: number, login?: string): Promise<HttpProxy> {
  const requests: string[] = [];
  const sockets = new Set<Socket>();
  const admits = ({ method = '', url = '', headers }: IncomingMessage): boolean => {
    requests.push(`${method} ${url}`);
    return login === undefined || headers['proxy-authorization'] === `Basic ${btoa(login)}`;
  };
  const server = createServer((asked, response) => {
    const { method, headers, url = '' } = asked;
    // A request to a proxy names its server.
    const path = /^http:\/\/[^/]+(.*)$/.exec(url)?.[1];
    if (!admits(asked) || path === undefined) {
      response.writeHead(path === undefined ? 400 : 407).end();
      return;
    }
    const passed = request({ host: '127.0.0.1', port, method, path, headers, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers));
    });
    asked.pipe(passed.on('error', () => void response.destroy()));
  });
  server.on('connection', (socket) => void sockets.add(socket));
  server.on('connect', (asked: IncomingMessage, client: Socket) => {
    client.on('error', () => undefined);
    if (!admits(asked)) {
      client.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n');
      return;
    }
    const target = connect(port, '127.0.0.1').on('error', () => void client.destroy());
    client.on('close', () => void target.destroy()).write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(target).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), 'close');
    },
  };
}
