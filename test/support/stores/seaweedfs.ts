import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { CreateBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { execa } from 'execa';
import type { S3Settings } from '../../../src/backup/stores/remote/remote-settings.ts';
import { renameDurably } from '../../../src/base/files/durable-file.ts';
import { cacheRoot } from '../../../tools/programs/etcd-releases.ts';
import { freePorts } from '../free-port.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

const VERSION = '4.18';
const DIRECTORY = join(cacheRoot(), `seaweedfs-${VERSION}`);
const PROGRAM = join(DIRECTORY, 'bin', 'weed');
const BUCKET = 'etcd-backups';
const KEYS = { accessKeyId: 'lifeboat', secretAccessKey: 'test-secret' };
const SERVICES = ['master.port', 'volume.port', 'filer.port', 's3.port'];

/** Why there is no seaweedfs for tests. */
export function whyNoSeaweedfs(): string | undefined {
  return existsSync(PROGRAM) ? undefined : 'no seaweedfs: npm run test:matrix installs it with micromamba';
}

/** Installs seaweedfs from conda-forge into the cache of the user. Does nothing without micromamba. */
export async function installSeaweedfs(): Promise<void> {
  const { failed } = await execa('micromamba', ['--version'], { reject: false });
  if (failed || existsSync(PROGRAM)) return;
  const partial = `${DIRECTORY}.${process.pid}.partial`;
  const source = ['--override-channels', '--channel', 'conda-forge', `seaweedfs=${VERSION}`];
  await execa('micromamba', ['create', '--yes', '--quiet', '--prefix', partial, ...source]);
  await rm(DIRECTORY, { recursive: true, force: true });
  await renameDurably(partial, DIRECTORY);
}

/** Starts seaweedfs with an empty bucket on loopback, which takes some seconds. Disposing deletes its files. */
export async function startSeaweedfs(): Promise<AsyncDisposable & { readonly settings: S3Settings }> {
  const directory = await temporaryDirectory();
  const names = SERVICES.flatMap((name) => [name, `${name}.grpc`]);
  const ports = await freePorts(names.length);
  const endpoint = `http://127.0.0.1:${ports[names.indexOf('s3.port')]}`;
  const inDirectory = (name: string): string => join(directory.path, name);
  await mkdir(inDirectory('data'));
  await writeFile(inDirectory('users.json'), usersText());
  const [id, secret] = [KEYS.accessKeyId, KEYS.secretAccessKey];
  const credentials = `[default]\naws_access_key_id = ${id}\naws_secret_access_key = ${secret}\n`;
  await writeFile(inDirectory('credentials'), credentials);
  const flags = [
    ...[
      '-s3',
      '-s3.port.iceberg=0',
      `-s3.config=${inDirectory('users.json')}`,
      `-dir=${inDirectory('data')}`,
    ],
    ...['-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-volume.max=100', '-master.volumeSizeLimitMB=1024'],
    ...['filer', 's3'].map((service) => `-${service}.localSocket=${inDirectory(service)}.sock`),
    ...names.map((name, index) => `-${name}=${ports[index]}`),
  ];
  const child = execa(PROGRAM, ['server', ...flags], { all: true, reject: false, cwd: directory.path });
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await child;
    await directory[Symbol.asyncDispose]();
  };
  try {
    while (!(await canCreateBucket(endpoint))) {
      if (child.exitCode !== null) throw new Error(`seaweedfs ended: ${(await child).all}`);
      await sleep(100);
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const settings = { bucket: BUCKET, endpoint, pathStyle: true, credentialsFile: inDirectory('credentials') };
  return { settings, [Symbol.asyncDispose]: stop };
}

function usersText(): string {
  const credentials = [{ accessKey: KEYS.accessKeyId, secretKey: KEYS.secretAccessKey }];
  return JSON.stringify({ identities: [{ name: 'root', credentials, actions: ['Admin'] }] });
}

async function canCreateBucket(endpoint: string): Promise<boolean> {
  const options = { endpoint, region: 'us-east-1', forcePathStyle: true, credentials: KEYS, maxAttempts: 1 };
  const client = new S3Client(options);
  try {
    await client.send(new CreateBucketCommand({ Bucket: BUCKET }));
    return true;
  } catch {
    return false;
  } finally {
    client.destroy();
  }
}
