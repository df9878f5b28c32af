import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import type { S3Server } from '../../test/support/stores/s3-server.ts';

/** Uploads with other programs. All of them must be on `PATH`. */
export interface UploadTools {
  rclone(file: string): Promise<void>;
  aws(file: string): Promise<void>;
  /** Compresses, encrypts and uploads in one pipeline. */
  pipeline(file: string): Promise<void>;
}

const PROGRAMS = ['rclone', 'aws', 'zstd', 'age'];

/** Returns the reason why the tools cannot run. */
export async function whyNoTools(): Promise<string | undefined> {
  for (const program of PROGRAMS) {
    const { exitCode } = await execa(program, ['--version'], { reject: false });
    if (exitCode !== 0) return `${program} is not installed`;
  }
  return undefined;
}

export async function openTools(
  { settings: { endpoint, bucket, credentialsFile } }: S3Server,
  { name, recipient }: { readonly name: string; readonly recipient: string },
): Promise<UploadTools> {
  const credentials = await readFile(credentialsFile, 'utf8');
  const env = {
    AWS_SHARED_CREDENTIALS_FILE: credentialsFile,
    AWS_CONFIG_FILE: '/dev/null',
    AWS_DEFAULT_REGION: 'us-east-1',
    // rclone 1.60 fails if it is set.
    AWS_CA_BUNDLE: undefined,
    RCLONE_CONFIG: '/dev/null',
    RCLONE_CONFIG_BENCH_TYPE: 's3',
    RCLONE_CONFIG_BENCH_PROVIDER: 'Other',
    RCLONE_CONFIG_BENCH_ENDPOINT: endpoint,
    RCLONE_CONFIG_BENCH_ACCESS_KEY_ID: /^aws_access_key_id = (.*)$/m.exec(credentials)?.[1],
    RCLONE_CONFIG_BENCH_SECRET_ACCESS_KEY: /^aws_secret_access_key = (.*)$/m.exec(credentials)?.[1],
  };
  const copyTo = ['--endpoint-url', endpoint, 's3', 'cp', '--no-progress', '--only-show-errors'];
  const target = `s3://${bucket}/${name}`;
  return {
    rclone: async (file) => {
      // Otherwise rclone waits a second for each part, because the server does not send `100 Continue`.
      const options = ['--expect-continue-timeout', '0', '--s3-no-check-bucket'];
      await execa('rclone', ['copyto', ...options, file, `bench:${bucket}/${name}`], { env });
    },
    aws: async (file) => {
      await execa('aws', [...copyTo, file, target], { env });
    },
    pipeline: async (file) => {
      const commands = `zstd -3 -q -c "$0" | age -r "$1" | aws ${copyTo.join(' ')} - "$2"`;
      await execa('bash', ['-o', 'pipefail', '-c', commands, file, recipient, target], { env });
    },
  };
}
