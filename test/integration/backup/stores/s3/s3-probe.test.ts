import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import {
  CreateMultipartUploadCommand,
  ListObjectVersionsCommand,
  PutBucketVersioningCommand,
} from '@aws-sdk/client-s3';
import { describe, expect, test } from 'vitest';
import type { S3Settings } from '../../../../../src/backup/stores/remote/remote-settings.ts';
import { openS3Client } from '../../../../../src/backup/stores/s3/s3-client.ts';
import { PROBE_LIMIT_MS, PROBE_NAME } from '../../../../../src/backup/stores/s3/s3-probe.ts';
import { S3Store } from '../../../../../src/backup/stores/s3/s3-store.ts';
import { systemClock, type Clock } from '../../../../../src/base/time/clock.ts';
import { s3Error, type Habits } from '../../../../support/stores/s3-front.ts';
import { whyNoS3Server } from '../../../../support/stores/s3-server.ts';
import {
  shareS3Servers,
  unfinishedUploads,
  type Route,
  type S3Fixture,
} from '../../../../support/stores/s3-store-fixture.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const { signal } = new AbortController();
const skipped = whyNoS3Server();
const open = shareS3Servers();
/** Two parts. */
const BYTES = randomBytes((8 << 20) + 1);
const DENIED = s3Error(403, 'AccessDenied');
const PART = /^PUT .*partNumber=/;
const READ = /^GET .*x-id=GetObject/;
const RIGHTS = ['ListBucket', 'ListBucketMultipartUploads', 'GetObject', 'PutObject'].concat([
  'ListMultipartUploadParts',
  'AbortMultipartUpload',
]);

async function probe(settings: S3Settings, mayWrite = true, clock = systemClock) {
  return await (await S3Store.open(settings, clock)).checkAccess(signal, { mayWrite });
}

/** Stores a copy as an agent does, and fetches it. */
async function roundTrip(settings: S3Settings): Promise<boolean> {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'file');
  await writeFile(path, BYTES);
  const store = await S3Store.open(settings, systemClock);
  await store.list('snapshots/', signal);
  await store.uploadFile('snapshots/new/data', path, { signal });
  await store.putIfAbsent('snapshots/new/manifest.json', Buffer.from('{}'), signal);
  return BYTES.equals(await buffer(store.read('snapshots/new/data', { startByte: 0 }, signal)));
}

/** Returns settings with the credentials of a new user. */
async function withRights({ server, settings }: S3Fixture, rights: readonly string[]): Promise<S3Settings> {
  const arn = `arn:aws:s3:::${settings.bucket}`;
  const Action = rights.map((right) => `s3:${right}`);
  const statement = { Effect: 'Allow', Action, Resource: [arn, `${arn}/*`] };
  const name = `user${randomBytes(4).toString('hex')}`;
  return { ...settings, credentialsFile: await server.addUser(name, [statement]) };
}

async function addCopies({ server, settings }: S3Fixture, count: number): Promise<void> {
  const directory = join(server.bucketDirectory, settings.prefix, 'snapshots', 'old');
  await mkdir(directory, { recursive: true });
  for (let index = 0; index < count; index += 1) await writeFile(join(directory, `file-${index}`), 'x');
}

interface Failure {
  readonly habits?: Habits;
  readonly lacks?: string;
  readonly change?: (settings: S3Settings) => S3Settings;
}

const FAILURES: readonly (readonly [name: string, failure: Failure, message: RegExp])[] = [
  ['the CA is not configured', { change: ({ caFile: _, ...rest }) => rest }, /Check `caFile`/],
  [
    'the proxy is no HTTP proxy',
    { change: (settings) => ({ ...settings, proxy: settings.endpoint?.replace('https', 'http') ?? '' }) },
    /through the proxy/,
  ],
  ['ListBucket is missing', { lacks: 'ListBucket' }, /cannot list the copies: status 403/],
  ['PutObject is missing', { lacks: 'PutObject' }, /cannot (store|begin the upload of) .*status 403/],
  ['GetObject is missing', { lacks: 'GetObject' }, /cannot read .*status 403/],
  ['uploads cannot be listed', { lacks: 'ListBucketMultipartUploads' }, /cannot list the .*uploads.* 403/],
  ['parts cannot be listed', { lacks: 'ListMultipartUploadParts' }, /cannot list the parts .* 403/],
  ['only copies cannot be read', { habits: { only: [/snapshots.*x-id=GetObject/, DENIED] } }, /cannot read/],
  ['only small objects are refused', { habits: { only: [/x-id=PutObject/, DENIED] } }, /cannot store/],
  ['only the completion is refused', { habits: { only: [/^POST .*uploadId=/, DENIED] } }, /cannot complete/],
  [
    'the server cannot complete an upload',
    { habits: { only: [/^POST .*uploadId=/, s3Error(501, 'NotImplemented')] } },
    /cannot complete .*status 501/,
  ],
  [
    'a right for KMS is missing',
    { habits: { only: [PART, s3Error(403, 'AccessDenied', 'not authorized to perform: kms:Decrypt')] } },
    /Allow `kms:GenerateDataKey` and `kms:Decrypt`/,
  ],
  [
    'the key of KMS is disabled',
    { habits: { only: [READ, s3Error(400, 'KMS.DisabledException')] } },
    /The key of KMS is disabled/,
  ],
  [
    'object lock wants another checksum',
    { habits: { only: [PART, s3Error(400, 'InvalidRequest', 'x-amz-checksum is required')] } },
    /x-amz-checksum is required/,
  ],
  ['the token has expired', { habits: { answer: s3Error(400, 'ExpiredToken') } }, /have expired/],
  ['a proxy limits the body', { habits: { maxBodyBytes: 6 << 20 } }, /status 413.*raise the limit/],
  ['a proxy closes large requests', { habits: { only: [PART, 'close'] } }, /Small requests work.*the limit/],
  ['a cut list cannot be continued', { habits: { pageSize: 0 } }, /does not send the rest/],
];

const WORKING: readonly (readonly [name: string, route: Route])[] = [
  ['has a private CA', {}],
  ['is behind a proxy', { hasProxy: true }],
  ['answers 501 to conditional writes', { habits: { noConditions: true } }],
  ['forbids overwriting', { habits: { onlyNew: true } }],
  ['cuts its lists', { habits: { pageSize: 1 } }],
  ['ends its lists with an empty token', { habits: { emptyToken: true } }],
  ['needs an MD5', { habits: { needsMd5: true } }],
];

describe.skipIf(skipped !== undefined)(`the check of a bucket ${skipped ?? ''}`, () => {
  test.each(FAILURES)('fails as a real copy does if %s', async (_name, failure, message) => {
    const habits: Habits = {};
    await using fixture = await open({ habits });
    await addCopies(fixture, 2);
    // A check that has passed before must not hide the failure.
    await (await fixture.open()).putIfAbsent(PROBE_NAME, Buffer.from('x'), signal);
    const rights = RIGHTS.filter((right) => right !== failure.lacks);
    const allowed = failure.lacks === undefined ? fixture.settings : await withRights(fixture, rights);
    const settings = failure.change?.(allowed) ?? allowed;
    Object.assign(habits, failure.habits);
    await expect(probe(settings)).rejects.toThrow(message);
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
    await expect(roundTrip(settings)).rejects.toThrow(message);
  });

  test.each(WORKING)('passes three times and stores one version if the server %s', async (_name, route) => {
    await using fixture = await open(route);
    const { server, settings } = fixture;
    const direct = route.habits === undefined ? settings : server.settings;
    const client = await openS3Client(direct, 10_000);
    const Bucket = settings.bucket;
    await client.send(
      new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
    );
    expect(await roundTrip(settings)).toBe(true);
    for (let count = 0; count < 3; count += 1) await probe(settings);
    const { Versions = [], DeleteMarkers = [] } = await client.send(
      new ListObjectVersionsCommand({ Bucket, Prefix: settings.prefix }),
    );
    expect([...Versions, ...DeleteMarkers].map(({ Key = '' }) => Key.replace(/^.*?\//, ''))).toEqual([
      PROBE_NAME,
      'snapshots/new/data',
      'snapshots/new/manifest.json',
    ]);
    expect(await unfinishedUploads(server)).toEqual([]);
  });

  test('without the right to abort, it fails before it begins an upload', async () => {
    await using fixture = await open({ habits: {} });
    const rights = RIGHTS.filter((right) => right !== 'AbortMultipartUpload');
    await expect(probe(await withRights(fixture, rights))).rejects.toThrow(/cannot abort .*status 403/);
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
  });

  test.each<[string, NonNullable<Habits['only']>]>([
    ['is archived', [READ, s3Error(403, 'InvalidObjectState')]],
    [
      'has a disabled key, and the copies do not',
      [/^GET .*probe\.txt\?x-id=GetObject/, s3Error(400, 'KMS.Disabled')],
    ],
    ['cannot be written again at all', [/^(PUT|POST) .*probe\.txt/, DENIED]],
  ])('passes if its object %s', async (_name, only) => {
    const habits: Habits = {};
    await using fixture = await open({ habits });
    await addCopies(fixture, 1);
    await probe(fixture.settings);
    habits.only = only;
    expect(await probe(fixture.settings)).toBe(true);
    expect(await (await fixture.open()).list('', signal)).toHaveLength(2);
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
  });

  test('removes the upload of a killed check', async () => {
    await using fixture = await open({});
    const { bucket: Bucket, prefix } = fixture.settings;
    const begin = new CreateMultipartUploadCommand({ Bucket, Key: `${prefix}/${PROBE_NAME}` });
    await (await openS3Client(fixture.settings, 10_000)).send(begin);
    expect(await unfinishedUploads(fixture.server)).toHaveLength(1);
    await probe(fixture.settings);
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
  });

  test('tries again if another host has aborted its upload', async () => {
    let parts = 0;
    const first = Object.assign(/./, { test: (line: string) => PART.test(line) && (parts += 1) === 1 });
    await using fixture = await open({ habits: { only: [first, s3Error(404, 'NoSuchUpload')] } });
    expect(await probe(fixture.settings)).toBe(true);
    expect(parts).toBe(2);
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
  });

  test('on a slow link, it says so and aborts its upload', async () => {
    await using fixture = await open({ habits: { only: [PART, 'silence'] } });
    const clock: Clock = {
      ...systemClock,
      sleep: async (ms, stop) => {
        if (ms !== PROBE_LIMIT_MS) await systemClock.sleep(ms, stop);
        while (!fixture.requests.some((line) => PART.test(line))) await systemClock.sleep(10, stop);
      },
    };
    await expect(probe(fixture.settings, true, clock)).rejects.toMatchObject({
      code: 'REMOTE_UNAVAILABLE',
      message: expect.stringContaining('The link is slow') as string,
      details: { isSendingPart: true },
    });
    expect(await unfinishedUploads(fixture.server)).toEqual([]);
  });

  test('reads at most two pages of a long list', async () => {
    await using fixture = await open({ habits: {} });
    await addCopies(fixture, 3001);
    await probe(fixture.settings);
    const pages = fixture.requests.filter((line) => /list-type=2.*snapshots/.test(line));
    expect(pages).toHaveLength(2);
  });

  test('a host that only reads needs two rights, sends only GET, and fails without GetObject', async () => {
    await using fixture = await open({ habits: {} });
    const reader = await withRights(fixture, ['ListBucket', 'GetObject']);
    await probe(reader, false);
    await addCopies(fixture, 2);
    await probe(reader, false);
    expect(fixture.requests.filter((line) => !line.startsWith('GET '))).toEqual([]);
    await expect(probe(await withRights(fixture, ['ListBucket']), false)).rejects.toThrow('cannot read');
  });
});
