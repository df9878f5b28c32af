import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from './temporary-directory.ts';

export const SECRET_PATH = '/ping/s3cret?status=up&msg=a%20b';

interface HeartbeatServer extends AsyncDisposable {
  readonly port: number;
  readonly url: string;
  readonly urlFile: string;
  /** The path of each request, and its login if it has one. */
  readonly calls: readonly string[];
}

/** A monitoring service on loopback. It answers with `statuses`, then 200. 0 is no answer. */
export async function startHeartbeatServer(statuses: readonly number[] = []): Promise<HeartbeatServer> {
  const calls: string[] = [];
  const server = createServer(({ url = '', headers: { authorization = '' } }, response) => {
    const status = statuses[calls.length] ?? 200;
    calls.push(`${url} ${authorization}`.trim());
    if (status !== 0) response.writeHead(status, { location: url }).end(url);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const directory = await temporaryDirectory();
  const [url, urlFile] = [`http://127.0.0.1:${port}${SECRET_PATH}`, join(directory.path, 'url')];
  await writeFile(urlFile, `${url}\n`);
  return {
    port,
    url,
    urlFile,
    calls,
    [Symbol.asyncDispose]: async () => {
      server.close().closeAllConnections();
      await directory[Symbol.asyncDispose]();
    },
  };
}
