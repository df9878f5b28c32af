import { readFile } from 'node:fs/promises';
import { PutBucketVersioningCommand } from '@aws-sdk/client-s3';
import { execa } from 'execa';
import { openS3Client } from '../../../src/backup/stores/s3/s3-client.ts';
import { readPage } from '../../support/markdown.ts';
import { startS3Front } from '../../support/stores/s3-front.ts';
import { startS3Server } from '../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { makeDocumentedCertificates } from '../documented-certificates.ts';
import type { HostLab } from '../host-lab.ts';

export const BUCKET_HOST = { name: 's3.example.org', address: '10.77.0.1' };

/** An S3 server that the hosts of a lab reach with TLS. */
export interface LabBucket {
  /** With the prefix of the policy in docs/offsite.md. */
  readonly location: string;
  /** The certificate of its private CA. */
  readonly ca: string;
  /** The content of a credentials file, with only the permissions in docs/offsite.md. */
  readonly credentials: string;
  /** Each object, with its size and the time of its last change. */
  objects(): Promise<string[]>;
}

/** @param defer - Takes what must be disposed of, also if this function fails. */
export async function openLabBucket(
  lab: HostLab,
  defer: <T extends AsyncDisposable>(resource: T) => T,
): Promise<LabBucket> {
  const server = defer(await startS3Server());
  const { bucket } = server.settings;
  const client = await openS3Client(server.settings, 60_000);
  await client.send(
    new PutBucketVersioningCommand({ Bucket: bucket, VersioningConfiguration: { Status: 'Enabled' } }),
  );
  const credentialsFile = await server.addUser('agents', await documentedPermissions());
  const { path: pki } = defer(await temporaryDirectory());
  await makeDocumentedCertificates(pki, [BUCKET_HOST.name]);
  const tls = { certFile: `${pki}/${BUCKET_HOST.name}.pem`, keyFile: `${pki}/${BUCKET_HOST.name}-key.pem` };
  const front = defer(await startS3Front(server.port, {}, tls));
  defer(forwardFromLab(lab, new URL(front.endpoint).host));
  return {
    location: `s3://${bucket}/prod`,
    ca: await readFile(`${pki}/ca.pem`, 'utf8'),
    credentials: await readFile(credentialsFile, 'utf8'),
    objects: async () => {
      const list = [server.bucketDirectory, '-type', 'f', '-printf', '%P %s %T@\n'];
      return (await execa('find', list, { lines: true })).stdout.toSorted();
    },
  };
}

async function documentedPermissions(): Promise<readonly object[]> {
  const blocks = [...(await readPage('docs/offsite.md')).matchAll(/```json\n(.+?)```/gs)];
  const policy = blocks.map(([, text = '']) => text).find((text) => text.includes('s3:ListBucket'));
  return (JSON.parse(policy ?? '') as { Statement: readonly object[] }).Statement;
}

/** The lab has a network of its own. This listens in it, and connects to `target` on this machine's loopback. */
function forwardFromLab({ place }: HostLab, target: string): AsyncDisposable {
  const child = execa(
    'setpriv',
    [
      ...['--pdeathsig', 'KILL', 'nsenter', `--net=/proc/${place.pid}/ns/net`],
      ...['systemd-socket-activate', `--listen=${BUCKET_HOST.address}:443`],
      ...['nsenter', `--net=/proc/${process.pid}/ns/net`, '/lib/systemd/systemd-socket-proxyd', target],
    ],
    { reject: false, stdio: 'ignore' },
  );
  return {
    [Symbol.asyncDispose]: async () => {
      child.kill('SIGKILL');
      await child;
    },
  };
}
