import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { describe, expect, test } from 'vitest';
import type { S3Settings } from '../../../../../src/backup/stores/remote/remote-settings.ts';
import { openS3Client } from '../../../../../src/backup/stores/s3/s3-client.ts';
import { S3Store } from '../../../../../src/backup/stores/s3/s3-store.ts';
import { createThrottle } from '../../../../../src/base/threads/throttle.ts';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { makeCertificates } from '../../../../support/certificates.ts';
import { freePorts } from '../../../../support/free-port.ts';
import { startS3Server, whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import { ageUploads } from '../../../../support/stores/s3-store-fixture.ts';
import { TcpProxy, type Fault } from '../../../../support/tcp-proxy.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const { signal } = new AbortController();
const skipped = whyNoS3Server();

async function listWith(settings: S3Settings) {
  return await (await S3Store.open(settings, systemClock)).list('', signal);
}

/** Uploads a file of four parts through a proxy, and reads it again. */
async function arrivesIntact(faultOf: (head: string) => Fault, isThrottled: boolean): Promise<boolean> {
  await using server = await startS3Server();
  await using proxy = await new TcpProxy({ targetPort: server.port, faultOf }).listen();
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'file');
  const bytes = randomBytes(25 << 20);
  await writeFile(path, bytes);
  const store = await S3Store.open({ ...server.settings, endpoint: proxy.url }, systemClock, 1000);
  await store.uploadFile('data', path, { signal, throttle: createThrottle(isThrottled) });
  const chunks: Uint8Array[] = [];
  for await (const chunk of store.read('data', { startByte: 0 }, signal)) chunks.push(chunk);
  return Buffer.concat(chunks).equals(bytes);
}

describe.skipIf(skipped !== undefined).each([false, true])(
  `throttled: %s ${skipped ?? ''}`,
  (isThrottled) => {
    test.each<[string, Fault]>([
      ['a cut connection', { cutAfterBytes: 2_000_000 }],
      ['a silent connection', { silentAfterBytes: 2_000_000 }],
      ['a slow connection', { bytesPerSecond: 10_000_000 }],
      ['the status 500', { status: 500 }],
      ['the status 503', { status: 503 }],
    ])('an upload survives %s', async (_name, fault) => {
      let faults = 0;
      // The first two parts are sent at the same time.
      const faultOf = (head: string): Fault =>
        head.startsWith('PUT ') && faults < 2 ? ((faults += 1), fault) : {};
      expect(await arrivesIntact(faultOf, isThrottled)).toBe(true);
      expect(faults).toBe(2);
    });

    test('the server refuses a part that was changed on its way', async () => {
      const upload = arrivesIntact(
        (head) => (head.startsWith('PUT ') ? { damagedAfterBytes: 100_000 } : {}),
        isThrottled,
      );
      await expect(upload).rejects.toThrow('XAmzContentSHA256Mismatch');
    });

    test('a server that requires an MD5, as with object lock, gets one after its first refusal', async () => {
      let refusals = 0;
      const faultOf = (head: string): Fault =>
        head.startsWith('PUT ') && !/^content-md5:/im.test(head) ? ((refusals += 1), { status: 400 }) : {};
      expect(await arrivesIntact(faultOf, isThrottled)).toBe(true);
      expect(refusals).toBeOneOf([1, 2]);
    });
  },
);

describe.skipIf(skipped !== undefined)(`a bucket ${skipped ?? ''}`, () => {
  test('unfinished uploads are removed after a day even if the server does not say when they began', async () => {
    await using server = await startS3Server();
    const change = (bytes: Buffer): Buffer =>
      Buffer.from(bytes.toString('latin1').replaceAll('Initiated>', 'Forgotten>'), 'latin1');
    await using proxy = await new TcpProxy({ targetPort: server.port, change }).listen();
    await using directory = await temporaryDirectory();
    const path = join(directory.path, 'file');
    await writeFile(path, randomBytes(20 << 20));
    const store = await S3Store.open({ ...server.settings, endpoint: proxy.url }, systemClock);
    const stop = new AbortController();
    const onBytes = (): void => {
      stop.abort(new Error('stopped by the test'));
    };
    await expect(store.uploadFile('data', path, { signal: stop.signal, onBytes })).rejects.toThrow('stopped');
    await ageUploads(server, 23);
    expect(await store.removeUnfinishedUploads('', signal)).toEqual([]);
    await ageUploads(server, 25);
    expect(await store.removeUnfinishedUploads('', signal)).toEqual(['data']);
  });

  test('versioning is reported as off, as on, or as unknown without the permission', async () => {
    await using server = await startS3Server();
    const { settings } = server;
    const store = await S3Store.open(settings, systemClock);
    expect(await store.keepsVersions(signal)).toBe(false);
    const turnOn = { Bucket: settings.bucket, VersioningConfiguration: { Status: 'Enabled' } } as const;
    await (await openS3Client(settings, 10_000)).send(new PutBucketVersioningCommand(turnOn));
    expect(await store.keepsVersions(signal)).toBe(true);
    const onlyList = {
      Effect: 'Allow',
      Action: 's3:ListBucket',
      Resource: `arn:aws:s3:::${settings.bucket}`,
    };
    const credentialsFile = await server.addUser('agent', [onlyList]);
    const limited = await S3Store.open({ ...settings, credentialsFile }, systemClock);
    expect(await limited.keepsVersions(signal)).toBeUndefined();
  });

  test('a private CA must be configured', async () => {
    await using directory = await temporaryDirectory();
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server(certs['s3']);
    expect(await listWith({ ...server.settings, caFile })).toEqual([]);
    await expect(listWith(server.settings)).rejects.toMatchObject({
      code: 'REMOTE_MISCONFIGURED',
      message: expect.stringContaining('`caFile`') as string,
    });
  });

  test('the permissions in docs/offsite.md are enough for an agent, and do not let it delete', async () => {
    await using server = await startS3Server();
    await using directory = await temporaryDirectory();
    const path = join(directory.path, 'file');
    await writeFile(path, randomBytes(9 << 20));
    const page = await readFile(new URL('../../../../../docs/offsite.md', import.meta.url), 'utf8');
    const policy = /```json\n(.+?)```/s.exec(page)?.[1] ?? '';
    const { Statement } = JSON.parse(policy) as { Statement: readonly object[] };
    const credentialsFile = await server.addUser('agent', Statement);
    const settings = { ...server.settings, credentialsFile, prefix: 'prod' };
    const store = await S3Store.open(settings, systemClock);

    expect(await store.checkAccess(signal, { mayWrite: true })).toBe(false);
    await store.uploadFile('data', path, { signal });
    expect(await store.putIfAbsent('manifest.json', Buffer.from('x'), signal)).toBe(true);
    expect(await store.removeUnfinishedUploads('', signal)).toEqual([]);
    expect(await store.list('', signal)).toHaveLength(3);
    await expect(store.remove('data', signal)).rejects.toMatchObject({ code: 'REMOTE_REFUSED' });
    const other = await S3Store.open({ ...settings, prefix: 'other' }, systemClock);
    await expect(other.putIfAbsent('a', Buffer.from('x'), signal)).rejects.toMatchObject({
      code: 'REMOTE_REFUSED',
    });
    const root = await S3Store.open({ ...server.settings, prefix: 'prod' }, systemClock);
    expect(await root.checkAccess(signal, { mayWrite: true })).toBe(true);
    expect(await root.list('', signal)).toHaveLength(3);
  });

  test('each wrong setting has its own message', async () => {
    await using server = await startS3Server();
    await using directory = await temporaryDirectory();
    const credentialsFile = join(directory.path, 'credentials');
    await writeFile(
      credentialsFile,
      '[default]\naws_access_key_id = lifeboat\naws_secret_access_key = wrong\n',
    );
    const { settings } = server;
    const [port = 0] = await freePorts(1);
    await expect(listWith({ ...settings, credentialsFile })).rejects.toMatchObject({
      code: 'REMOTE_REFUSED',
      message: expect.stringContaining('SignatureDoesNotMatch') as string,
    });
    await expect(listWith({ ...settings, bucket: 'other' })).rejects.toMatchObject({
      code: 'REMOTE_MISCONFIGURED',
      message: expect.stringContaining('`bucket`') as string,
    });
    const missing = join(directory.path, 'missing');
    await expect(listWith({ ...settings, credentialsFile: missing })).rejects.toMatchObject({
      code: 'REMOTE_CREDENTIALS_MISSING',
      message: expect.stringContaining(missing) as string,
    });
    await expect(listWith({ ...settings, endpoint: `http://127.0.0.1:${port}` })).rejects.toMatchObject({
      code: 'REMOTE_UNAVAILABLE',
      message: expect.stringContaining('ECONNREFUSED') as string,
    });
  });
});
