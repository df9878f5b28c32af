import { once } from 'node:events';
import { Agent, createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

/** A test can change it between requests. */
export interface CountingFront extends AsyncDisposable {
  readonly endpoint: string;
  /** Method and URL of each request. */
  readonly requests: string[];
  /** Answers the requests whose method and URL match with an error of S3. */
  refusal?: readonly [requests: RegExp, status: number, code: string] | undefined;
  /** Changes the XML of a list. */
  changeList?: ((xml: string, asked: IncomingMessage) => string) | undefined;
}

/** Starts a server on loopback that records requests, and passes them to an S3 server without TLS. */
export async function startCountingFront(port: number): Promise<CountingFront> {
  const agent = new Agent({ keepAlive: true });
  const serve = (asked: IncomingMessage, response: ServerResponse): void => {
    const { method = '', headers, url: path = '' } = asked;
    const { requests, refusal, changeList } = front;
    requests.push(`${method} ${path}`);
    if (refusal?.[0].test(`${method} ${path}`) === true) {
      const body = `<Error><Code>${refusal[2]}</Code><Message>simulated by the test</Message></Error>`;
      asked.resume().on('end', () => void response.writeHead(refusal[1]).end(body));
      return;
    }
    const fail = (): void => void response.destroy();
    const passed = request({ host: '127.0.0.1', port, method, path, headers, agent }, (answer) => {
      const { statusCode = 500 } = answer;
      if (changeList !== undefined && path.includes('list-type=2')) {
        text(answer).then((xml) => response.writeHead(statusCode).end(changeList(xml, asked)), fail);
      } else answer.pipe(response.writeHead(statusCode, answer.headers));
    });
    asked.pipe(passed.on('error', fail));
  };
  const server = createServer(serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const front: CountingFront = {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests: [],
    [Symbol.asyncDispose]: async () => {
      agent.destroy();
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
  return front;
}
