import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { S3Settings } from '../../../../src/backup/stores/remote/remote-settings.ts';
import { S3Store } from '../../../../src/backup/stores/s3/s3-store.ts';
import { createThrottle } from '../../../../src/base/threads/throttle.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { freePorts } from '../../../support/free-port.ts';
import { startHttpProxy } from '../../../support/stores/http-proxy.ts';
import { startS3Server, whyNoS3Server } from '../../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const { signal } = new AbortController();
const skipped = whyNoS3Server();

async function listWith(settings: S3Settings) {
  return await (await S3Store.open(settings, systemClock)).list('', signal);
}

function variablesFor(url: string, noProxy = ''): Pick<S3Settings, 'proxyVariables'> {
  return { proxyVariables: { http: url, https: url, noProxy } };
}

describe.skipIf(skipped !== undefined).each(['http', 'https'])(
  `a proxy for %s ${skipped ?? ''}`,
  (scheme) => {
    async function openBucket() {
      const directory = await temporaryDirectory();
      const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
      const server = await startS3Server(scheme === 'https' ? certs['s3'] : undefined);
      const proxy = await startHttpProxy(server.port, 'agent:top secret');
      const withLogin = (password: string): string => proxy.url.replace('//', `//agent:${password}@`);
      return {
        server,
        proxy,
        withLogin,
        path: join(directory.path, 'file'),
        settings: { ...server.settings, caFile, ...variablesFor(withLogin('top%20secret')) },
        [Symbol.asyncDispose]: async () => {
          for (const opened of [proxy, server, directory]) await opened[Symbol.asyncDispose]();
        },
      };
    }

    test('a file arrives at a server that only the proxy reaches', async () => {
      await using bucket = await openBucket();
      const [closedPort = 0] = await freePorts(1);
      const endpoint = `${scheme}://127.0.0.1:${closedPort}`;
      const store = await S3Store.open({ ...bucket.settings, endpoint }, systemClock);
      const bytes = randomBytes(9 << 20);
      await writeFile(bucket.path, bytes);
      for (const isThrottled of [false, true]) {
        const name = `data-${String(isThrottled)}`;
        await store.uploadFile(name, bucket.path, { signal, throttle: createThrottle(isThrottled) });
        expect(bytes.equals(await readFile(join(bucket.server.bucketDirectory, name)))).toBe(true);
      }
      expect(await store.putIfAbsent('manifest.json', Buffer.from('x'), signal)).toBe(true);
    });

    test('NO_PROXY makes the connection direct', async () => {
      await using bucket = await openBucket();
      expect(
        await listWith({ ...bucket.settings, ...variablesFor(bucket.proxy.url, '127.0.0.0/8') }),
      ).toEqual([]);
      expect(bucket.proxy.requests).toEqual([]);
    });

    test('an error names the proxy, and not its password', async () => {
      await using bucket = await openBucket();
      const from = `${bucket.proxy.url} from ${scheme.toUpperCase()}_PROXY`;
      await expect(
        listWith({ ...bucket.settings, ...variablesFor(bucket.withLogin('wrong')) }),
      ).rejects.toMatchObject({
        code: 'REMOTE_REFUSED',
        message: expect.stringContaining(
          `407, and wants a valid user and password (through the proxy ${from})`,
        ) as string,
      });
      const [closedPort = 0] = await freePorts(1);
      await expect(
        listWith({ ...bucket.settings, proxy: `http://127.0.0.1:${closedPort}` }),
      ).rejects.toMatchObject({
        code: 'REMOTE_UNAVAILABLE',
        message: expect.stringMatching(/ECONNREFUSED.*through the proxy .* from `proxy`/) as string,
      });
    });
  },
);

test.skipIf(skipped !== undefined)(
  `through a proxy, the certificate of the server is checked ${skipped ?? ''}`,
  async () => {
    await using directory = await temporaryDirectory();
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server(certs['s3']);
    await using proxy = await startHttpProxy(server.port);
    const settings = { ...server.settings, proxy: proxy.url };
    await expect(listWith(settings)).rejects.toThrow('`caFile`');
    const endpoint = `https://127.0.0.2:${server.port}`;
    await expect(listWith({ ...settings, caFile, endpoint })).rejects.toThrow('is for another name');
    const store = await S3Store.open({ ...settings, caFile }, systemClock);
    const before = proxy.requests.length;
    for (let count = 0; count < 5; count += 1) expect(await store.list('', signal)).toEqual([]);
    // The connections are used again.
    expect(proxy.requests.length - before).toBeLessThan(5);
  },
);
