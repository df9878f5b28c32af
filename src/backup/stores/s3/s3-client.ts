import { S3Client } from '@aws-sdk/client-s3';
import { fromIni } from '@aws-sdk/credential-provider-ini';
import { AgentError, messageOf, withFileSystemCode } from '../../../base/errors/agent-error.ts';
import { MAX_SECRET_BYTES, readInputFile, readPemFile } from '../../../base/files/input-file.ts';
import type { S3Settings } from '../remote/remote-settings.ts';
import { S3Connections } from './s3-connections.ts';

const CONNECTION_TIMEOUT_MS = 10_000;
/** A connection without any data for this time is closed, and the request is repeated. */
export const SILENCE_TIMEOUT_MS = 30_000;
const MAX_ATTEMPTS = 5;

/**
 * Creates a client for one bucket.
 *
 * @throws {AgentError} If `caFile` or `credentialsFile` cannot be read.
 */
export async function openS3Client(settings: S3Settings, silenceTimeoutMs: number): Promise<S3Client> {
  const { region, endpoint, credentialsFile, credentials, caFile } = settings;
  disableReleaseWarning();
  if (credentials === undefined && credentialsFile !== undefined) await requireReadable(credentialsFile);
  return new S3Client({
    // Other servers accept any region. AWS refuses a wrong one.
    ...(region === undefined ? (endpoint === undefined ? {} : { region: 'us-east-1' }) : { region }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentialsFile === undefined ? {} : { credentials: fromIni({ filepath: credentialsFile }) }),
    ...(credentials === undefined ? {} : { credentials }),
    forcePathStyle: settings.pathStyle ?? false,
    maxAttempts: MAX_ATTEMPTS,
    // Some servers refuse newer checksum headers, or store them as data. The signature has the SHA-256 of the body.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler: new S3Connections({
      ...settings,
      ca: caFile === undefined ? undefined : await readCertificates(caFile),
      // Not `requestTimeout`, which only logs: a server that does not respond would block an upload for ever.
      timeouts: { connectionTimeout: CONNECTION_TIMEOUT_MS, socketTimeout: silenceTimeoutMs },
    }),
  });
}

/** The SDK ignores a file that it cannot read, and then only reports that there are no credentials. */
async function requireReadable(file: string): Promise<void> {
  try {
    await readInputFile(file, MAX_SECRET_BYTES);
  } catch (cause) {
    const message = `the agent cannot read ${file}: ${messageOf(cause)}`;
    throw new AgentError('REMOTE_CREDENTIALS_MISSING', message, { cause });
  }
}

async function readCertificates(file: string): Promise<string> {
  try {
    return String(await readPemFile(file));
  } catch (error) {
    throw withFileSystemCode(error);
  }
}

/** The SDK would write to stderr that newer releases need a newer Node. The release is pinned. */
function disableReleaseWarning(): void {
  // eslint-disable-next-line no-restricted-syntax -- the only way to say it to the SDK
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
}
