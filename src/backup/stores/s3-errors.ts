import { AgentError, messageOf, systemCodeOf } from '../../base/agent-error.ts';
import type { ErrorCode } from '../../base/error-codes.ts';

/** What the SDK adds to the errors of a server. */
interface ServerError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number };
}

const CODES_BY_NAME: Readonly<Record<string, ErrorCode>> = {
  NoSuchKey: 'REMOTE_FILE_UNKNOWN',
  NoSuchBucket: 'REMOTE_MISCONFIGURED',
  InvalidBucketName: 'REMOTE_MISCONFIGURED',
  PermanentRedirect: 'REMOTE_MISCONFIGURED',
  AuthorizationHeaderMalformed: 'REMOTE_MISCONFIGURED',
  CredentialsProviderError: 'REMOTE_CREDENTIALS_MISSING',
  RequestTimeout: 'REMOTE_UNAVAILABLE',
  // Another host completed or removed the upload.
  NoSuchUpload: 'REMOTE_UNAVAILABLE',
  // The part of a file was damaged on its way.
  BadDigest: 'REMOTE_UNAVAILABLE',
  XAmzContentSHA256Mismatch: 'REMOTE_UNAVAILABLE',
};

/** Added to the message where the name alone does not say which key is wrong. */
const ADVICE: Readonly<Record<string, string>> = {
  NoSuchBucket: 'Check `bucket` and `endpoint`',
  PermanentRedirect: 'The bucket is in another region: check `region`',
  AuthorizationHeaderMalformed: 'The bucket is in another region: check `region`',
};

/** Timeout, conflict with another request, and too many requests. */
const PASSING_STATUS = new Set([408, 409, 429]);

/** Errors of OpenSSL and of Node about the certificate of a server. */
const CERTIFICATE_CODE = /CERT|SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|ALTNAME/;

/**
 * Converts an error of the AWS SDK to an `AgentError`. Returns an `AgentError` unchanged.
 *
 * @param action - For the message: `store snapshots/a/data`.
 */
export function explainS3Error(thrown: unknown, location: string, action: string): AgentError {
  if (thrown instanceof AgentError) return thrown;
  const name = thrown instanceof Error ? thrown.name : '';
  const systemCode = systemCodeOf(thrown) ?? '';
  const status = (thrown as ServerError).$metadata?.httpStatusCode;
  const advice = CERTIFICATE_CODE.test(systemCode) ? 'Check `caFile`' : ADVICE[name];
  const facts = [
    ...(status === undefined ? [] : [`status ${status}`]),
    // The SDK has its own names for errors without a body.
    ...(/^(Error|Unknown|UnknownError|\d+)$/.test(name) ? [] : [name]),
    messageOf(thrown),
  ];
  const message = `${location}: cannot ${action}: ${facts.join(', ')}`;
  return new AgentError(codeOf(thrown, status), advice === undefined ? message : `${message}. ${advice}`, {
    cause: thrown,
  });
}

function codeOf(thrown: unknown, status: number | undefined): ErrorCode {
  const known = thrown instanceof Error ? CODES_BY_NAME[thrown.name] : undefined;
  if (known !== undefined) return known;
  const isLocal =
    CERTIFICATE_CODE.test(systemCodeOf(thrown) ?? '') || messageOf(thrown) === 'Region is missing';
  if (isLocal || status === 301) return 'REMOTE_MISCONFIGURED';
  return isRefusal(status) ? 'REMOTE_REFUSED' : 'REMOTE_UNAVAILABLE';
}

/** Without a status, the server did not respond. */
function isRefusal(status = 500): boolean {
  return status >= 400 && status < 500 && !PASSING_STATUS.has(status);
}
