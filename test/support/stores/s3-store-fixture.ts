import { randomUUID } from 'node:crypto';
import { readdir, rm, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import type { S3Settings } from '../../../src/backup/stores/remote/remote-settings.ts';
import { S3Store } from '../../../src/backup/stores/s3/s3-store.ts';
import { ifPresent } from '../../../src/base/files/if-present.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import type { RemoteStoreFixture } from '../../contract/remote-store-contract.ts';
import { makeCertificates } from '../certificates.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import { startHttpProxy } from './http-proxy.ts';
import { startS3Front, type Habits } from './s3-front.ts';
import { startS3Server, whyNoS3Server, type S3Server } from './s3-server.ts';

/** How a host reaches the server. Always with TLS and a private CA. */
export interface Route {
  /** Of a server in front of the real one. Without them, the real one has the certificate. */
  readonly habits?: Habits;
  readonly hasProxy?: boolean;
}

export interface S3Fixture extends RemoteStoreFixture {
  readonly server: S3Server;
  readonly settings: S3Settings & { readonly prefix: string };
  /** See `S3Front`. */
  readonly requests: string[];
}

/** Starts the servers once for all tests of a file. Each fixture has a prefix of its own. */
export function shareS3Servers(): (route: Route) => Promise<S3Fixture> {
  let shared: Awaited<ReturnType<typeof startServers>> | undefined;
  beforeAll(async () => {
    if (whyNoS3Server() === undefined) shared = await startServers();
  });
  afterAll(async () => {
    for (const opened of shared?.opened ?? []) await opened[Symbol.asyncDispose]();
  });
  return async ({ habits, hasProxy }) => {
    if (shared === undefined) throw new Error('the S3 servers do not run');
    const { caFile, certificate } = shared;
    const server = habits === undefined ? shared.withTls : shared.plain;
    const front = habits === undefined ? undefined : await startS3Front(server.port, habits, certificate);
    const { endpoint } = front ?? server.settings;
    const proxy = hasProxy ? await startHttpProxy(Number(new URL(endpoint).port)) : undefined;
    const prefix = randomUUID();
    const settings = { ...server.settings, endpoint, caFile, prefix, proxy: proxy?.url ?? 'none' };
    return {
      server,
      settings,
      requests: front?.requests ?? [],
      open: (clock = systemClock) => S3Store.open(settings, clock),
      ageUnfinishedUploads: (hours) => ageUploads(server, hours),
      [Symbol.asyncDispose]: async () => {
        for (const opened of [proxy, front]) await opened?.[Symbol.asyncDispose]();
        for (const name of [prefix, join('.sgwtmp', 'multipart')]) {
          await rm(join(server.bucketDirectory, name), { recursive: true, force: true, maxRetries: 3 });
        }
      },
    };
  };
}

async function startServers() {
  const directory = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
  const [plain, withTls] = [await startS3Server(), await startS3Server(certs['s3'])];
  return { caFile, certificate: certs['s3'], plain, withTls, opened: [plain, withTls, directory] };
}

/** Returns the directories of the uploads that are not completed. */
export async function unfinishedUploads({ bucketDirectory }: S3Server): Promise<string[]> {
  // One directory for each name, and in it one for each upload.
  const names = join(bucketDirectory, '.sgwtmp', 'multipart');
  const uploads = ((await ifPresent(readdir(names))) ?? []).map(async (name) =>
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
