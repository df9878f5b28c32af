import { mkdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { PutBucketPolicyCommand, S3Client } from '@aws-sdk/client-s3';
import { execa } from 'execa';
import type { S3Settings } from '../../../src/backup/stores/remote/remote-settings.ts';
import { isS3ServerBuilt, pinnedS3Server } from '../../../tools/programs/s3-server-release.ts';
import { labFailure } from '../../../tools/test-run/lab-failure.ts';
import type { CertificateFiles } from '../certificates.ts';
import { freePorts } from '../free-port.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

/** As in docs/offsite.md. */
const BUCKET = 'etcd-backups';
const ROOT = { accessKeyId: 'lifeboat', secretAccessKey: 'test-secret' };

export interface S3Server extends AsyncDisposable {
  /** For a store in its bucket. */
  readonly settings: S3Settings & { readonly endpoint: string; readonly credentialsFile: string };
  readonly port: number;
  readonly pid: number;
  /** The directory of the bucket. An object is a file with the name of its key. */
  readonly bucketDirectory: string;
  /** Creates a user with these permissions for the bucket. Returns its file with credentials. */
  addUser(name: string, statements: readonly object[]): Promise<string>;
}

function programFile(): string {
  return join(pinnedS3Server().directory, 'versitygw');
}

/** Why there is no S3 server for tests. */
export function whyNoS3Server(): string | undefined {
  const server = pinnedS3Server();
  return isS3ServerBuilt(server) ? undefined : 'no S3 server: npm run s3:build';
}

/**
 * Starts versitygw with an empty bucket on loopback. Disposing stops it and deletes its files.
 *
 * @param parent - For its directory. Default: that of the system for temporary files.
 */
export async function startS3Server(tls?: CertificateFiles, parent?: string): Promise<S3Server> {
  const directory = await temporaryDirectory(parent);
  const [port = 0] = await freePorts(1);
  const [data, credentialsFile] = [join(directory.path, 'data'), join(directory.path, 'credentials')];
  const bucketDirectory = join(data, BUCKET);
  await mkdir(bucketDirectory, { recursive: true });
  await writeFile(credentialsFile, credentialsText(ROOT));
  const iam = join(directory.path, 'iam');
  const versions = join(directory.path, 'versions');
  for (const path of [iam, versions]) await mkdir(path);
  const listen = ['--port', `127.0.0.1:${port}`, '--keep-alive', '--quiet', '--iam-dir', iam];
  const certificates = tls === undefined ? [] : ['--cert', tls.certFile, '--key', tls.keyFile];
  const child = execa(
    programFile(),
    [...listen, ...certificates, 'posix', '--versioning-dir', versions, data],
    {
      env: { ROOT_ACCESS_KEY: ROOT.accessKeyId, ROOT_SECRET_KEY: ROOT.secretAccessKey },
      all: true,
      reject: false,
    },
  );
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await child;
    await directory[Symbol.asyncDispose]();
  };
  try {
    while (!(await accepts(port))) {
      if (child.exitCode !== null) throw labFailure(`versitygw ended: ${(await child).all}`);
      await sleep(20);
    }
  } catch (error) {
    await stop();
    throw error;
  }
  const endpoint = `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`;
  return {
    settings: {
      bucket: BUCKET,
      endpoint,
      pathStyle: true,
      credentialsFile,
    },
    port,
    pid: child.pid ?? 0,
    bucketDirectory,
    addUser: async (name, statements) => {
      await createUser(endpoint, name, statements);
      const file = join(directory.path, `credentials-${name}`);
      await writeFile(file, credentialsText({ accessKeyId: name, secretAccessKey: `${name}-secret` }));
      return file;
    },
    [Symbol.asyncDispose]: stop,
  };
}

function credentialsText({ accessKeyId, secretAccessKey }: typeof ROOT): string {
  return `[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secretAccessKey}\n`;
}

async function createUser(endpoint: string, name: string, statements: readonly object[]): Promise<void> {
  const root = ['--access', ROOT.accessKeyId, '--secret', ROOT.secretAccessKey, '--endpoint-url', endpoint];
  const user = ['--access', name, '--secret', `${name}-secret`, '--role', 'user'];
  await execa(programFile(), ['admin', ...root, 'create-user', ...user]);
  const client = new S3Client({ endpoint, region: 'us-east-1', forcePathStyle: true, credentials: ROOT });
  const Statement = statements.map((statement) => ({ ...statement, Principal: { AWS: [name] } }));
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await client.send(new PutBucketPolicyCommand({ Bucket: BUCKET, Policy }));
  client.destroy();
}

async function accepts(port: number): Promise<boolean> {
  return await new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', () => {
      resolve(false);
    });
  });
}
