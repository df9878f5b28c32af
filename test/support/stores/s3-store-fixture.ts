import { readdir, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { S3Store } from '../../../src/backup/stores/s3-store.ts';
import { systemClock } from '../../../src/base/clock.ts';
import type { RemoteStoreFixture } from '../../contract/remote-store-contract.ts';
import { makeCertificates } from '../certificates.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import { startHttpProxy } from './http-proxy.ts';
import { startS3Front, type Habits } from './s3-front.ts';
import { startS3Server, type S3Server } from './s3-server.ts';

export async function openS3Fixture(): Promise<RemoteStoreFixture> {
  const server = await startS3Server();
  return {
    open: (clock = systemClock) => S3Store.open({ ...server.settings, prefix: 'prod' }, clock),
    ageUnfinishedUploads: (hours) => ageUploads(server, hours),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

/** Opens a bucket with TLS and a private CA. With `habits`, it is behind a server that has them. */
export async function openTlsFixture(habits?: Habits, hasProxy = false): Promise<RemoteStoreFixture> {
  const directory = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
  const server = await startS3Server(habits === undefined ? certs['s3'] : undefined);
  const front = habits === undefined ? undefined : await startS3Front(server.port, habits, certs['s3']);
  const { endpoint } = front ?? server.settings;
  const proxy = hasProxy ? await startHttpProxy(Number(new URL(endpoint).port)) : undefined;
  const settings = { ...server.settings, endpoint, caFile, prefix: 'prod', proxy: proxy?.url ?? 'none' };
  return {
    open: (clock = systemClock) => S3Store.open(settings, clock),
    ageUnfinishedUploads: (hours) => ageUploads(server, hours),
    [Symbol.asyncDispose]: async () => {
      for (const opened of [proxy, front, server, directory]) await opened?.[Symbol.asyncDispose]();
    },
  };
}

/** Returns the directories of the uploads that are not completed. */
export async function unfinishedUploads({ bucketDirectory }: S3Server): Promise<string[]> {
  // One directory for each name, and in it one for each upload.
  const names = join(bucketDirectory, '.sgwtmp', 'multipart');
  const uploads = (await readdir(names)).map(async (name) =>
    (await readdir(join(names, name))).map((upload) => join(names, name, upload)),
  );
  return (await Promise.all(uploads)).flat();
}

/** Lets all unfinished uploads and their parts begin earlier. */
export async function ageUploads(server: S3Server, hours: number): Promise<void> {
  const time = new Date(systemClock.now() - hours * 3_600_000);
  for (const upload of await unfinishedUploads(server)) {
    for (const part of await readdir(upload)) await utimes(join(upload, part), time, time);
    await utimes(upload, time, time);
  }
}
