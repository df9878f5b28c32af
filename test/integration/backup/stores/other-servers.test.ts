import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { describe, expect, test } from 'vitest';
import { openS3Client } from '../../../../src/backup/stores/s3/s3-client.ts';
import { S3Store } from '../../../../src/backup/stores/s3/s3-store.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { makeCertificates } from '../../../support/certificates.ts';
import { s3Error, startS3Front, type Habits } from '../../../support/stores/s3-front.ts';
import { startS3Server, whyNoS3Server } from '../../../support/stores/s3-server.ts';
import { unfinishedUploads } from '../../../support/stores/s3-store-fixture.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const { signal } = new AbortController();
const skipped = whyNoS3Server();
/** In one request, and in parts. */
const SIZES = [1000, 3 << 20];

async function openBucket(habits: Habits) {
  const server = await startS3Server();
  const front = await startS3Front(server.port, habits);
  const directory = await temporaryDirectory();
  const settings = { ...server.settings, endpoint: front.endpoint };
  const store = await S3Store.open(settings, systemClock);
  return {
    server,
    settings,
    store,
    upload: async (bytes: Buffer) => {
      await writeFile(join(directory.path, 'file'), bytes);
      await store.uploadFile('data', join(directory.path, 'file'), { signal });
    },
    has: async (bytes: Buffer) => bytes.equals(await readFile(join(server.bucketDirectory, 'data'))),
    [Symbol.asyncDispose]: async () => {
      for (const opened of [front, server, directory]) await opened[Symbol.asyncDispose]();
    },
  };
}

describe.skipIf(skipped !== undefined)(`servers with other habits ${skipped ?? ''}`, () => {
  test('without conditions, it is unknown whether a host may delete', async () => {
    await using bucket = await openBucket({ noConditions: true });
    expect(await bucket.store.checkAccess(signal, { mayWrite: true })).toBeUndefined();
  });

  test('a list that cannot be continued is an error, also in the check for doctor', async () => {
    const habits: Habits = {};
    await using bucket = await openBucket(habits);
    await bucket.store.putIfAbsent('snapshots/a', Buffer.from('x'), signal);
    habits.pageSize = 0;
    const incomplete = { code: 'REMOTE_LIST_INCOMPLETE' };
    await expect(bucket.store.list('', signal)).rejects.toMatchObject(incomplete);
    await expect(bucket.store.checkAccess(signal, { mayWrite: true })).rejects.toMatchObject(incomplete);
    habits.answer = [
      200,
      '<ListMultipartUploadsResult><IsTruncated>true</IsTruncated></ListMultipartUploadsResult>',
    ];
    await expect(bucket.store.removeUnfinishedUploads('', signal)).rejects.toMatchObject(incomplete);
  });

  test.each(SIZES)('an upload of %i bytes never replaces an object that the list lacks', async (size) => {
    await using bucket = await openBucket({ unlisted: /data/ });
    const first = randomBytes(size);
    await bucket.upload(first);
    await expect(bucket.upload(randomBytes(size))).rejects.toThrow('status 412');
    expect(await bucket.has(first)).toBe(true);
    expect(await unfinishedUploads(bucket.server)).toEqual([]);
  });

  test.each(SIZES)('an upload of %i bytes replaces a truncated object, and a deleted one', async (size) => {
    await using bucket = await openBucket({});
    const { settings } = bucket.server;
    const turnOn = { Bucket: settings.bucket, VersioningConfiguration: { Status: 'Enabled' } } as const;
    await (await openS3Client(settings, 10_000)).send(new PutBucketVersioningCommand(turnOn));
    const [first, second] = [randomBytes(size), randomBytes(size)];
    await bucket.upload(first.subarray(0, 10));
    await bucket.upload(first);
    expect(await bucket.has(first)).toBe(true);
    await bucket.store.remove('data', signal);
    await bucket.upload(second);
    expect(await bucket.has(second)).toBe(true);
  });

  test('a damaged object that a policy protects is named as the cause', async () => {
    await using bucket = await openBucket({ onlyNew: true });
    await bucket.upload(randomBytes(10));
    await expect(bucket.upload(randomBytes(1000))).rejects.toThrow('has a damaged object of this name');
  });

  test('the removal of a missing object succeeds, also if the server answers 404', async () => {
    await using bucket = await openBucket({ answer: s3Error(404, 'NoSuchKey') });
    await expect(bucket.store.remove('missing', signal)).resolves.toBeUndefined();
  });

  test('an error names its cause', async () => {
    const habits: Habits = {};
    await using bucket = await openBucket(habits);
    const page = '<html><body><h1>Welcome</h1><hr></body></html>';
    for (const [answer, code, text] of [
      [s3Error(400, 'ExpiredToken'), 'REMOTE_REFUSED', 'credentials have expired'],
      [s3Error(403, 'InvalidAccessKeyId'), 'REMOTE_REFUSED', 'does not know the access key'],
      [s3Error(400, 'KMS.NotFoundException'), 'REMOTE_REFUSED', '`kmsKeyId`'],
      [s3Error(400, 'KMS.DisabledException'), 'REMOTE_REFUSED', 'is disabled'],
      [s3Error(400, 'KMS.KMSInvalidStateException'), 'REMOTE_REFUSED', 'cancel-key-deletion'],
      [s3Error(403, 'InvalidObjectState'), 'REMOTE_REFUSED', 'is archived. Restore it'],
      [s3Error(403, 'QuotaExceeded', 'Full.'), 'REMOTE_REFUSED', 'Full. The quota is used up'],
      [s3Error(400, 'InvalidToken'), 'REMOTE_REFUSED', 'session token'],
      [s3Error(501, 'NotImplemented'), 'REMOTE_UNSUPPORTED', 'status 501'],
      [[200, ''], 'REMOTE_MISCONFIGURED', 'not a list of S3'],
      [[200, page], 'REMOTE_MISCONFIGURED', 'S3'],
      [[404, 'not found'], 'REMOTE_MISCONFIGURED', 'not from an S3 server'],
    ] as const) {
      habits.answer = answer;
      const message = expect.stringContaining(text) as string;
      await expect(bucket.store.list('', signal)).rejects.toMatchObject({ code, message });
    }
    const endpoint = bucket.settings.endpoint.replace('http:', 'https:');
    const withTls = await S3Store.open({ ...bucket.settings, endpoint }, systemClock);
    await expect(withTls.list('', signal)).rejects.toThrow('does not accept TLS');
  });

  test('with a private CA, the refusal of a large file names its cause', async () => {
    await using directory = await temporaryDirectory();
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server();
    const Resource = `arn:aws:s3:::${server.settings.bucket}`;
    const Action = ['s3:ListBucket', 's3:ListBucketMultipartUploads'];
    const credentialsFile = await server.addUser('reader', [{ Effect: 'Allow', Action, Resource }]);
    await using front = await startS3Front(server.port, {}, certs['s3']);
    const settings = { ...server.settings, endpoint: front.endpoint, caFile, credentialsFile };
    const store = await S3Store.open(settings, systemClock);
    const path = join(directory.path, 'file');
    await writeFile(path, randomBytes(7 << 20));
    await expect(store.uploadFile('data', path, { signal })).rejects.toThrow('AccessDenied');
  });
});
