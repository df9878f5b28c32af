import { AgentError, messageOf, systemCodeOf } from '../../base/agent-error.ts';
import type { ErrorCode } from '../../base/error-codes.ts';

/** What the SDK adds to the errors of a server. */
interface ServerError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number; readonly attempts?: number };
}

interface Answer {
  readonly name: string;
  readonly status: number;
  readonly attempts: number;
}

/** Names of the errors for a proxy that does not pass a request on. */
export const PROXY_REFUSED = 'ProxyRefused';
export const PROXY_UNAVAILABLE = 'ProxyUnavailable';

/** Each cause has a pattern for the name of the error or its system code. The first one that matches counts. */
const CAUSES: readonly (readonly [name: RegExp, code: ErrorCode, advice?: string])[] = [
  [new RegExp(`^${PROXY_REFUSED}$`), 'REMOTE_REFUSED'],
  [new RegExp(`^${PROXY_UNAVAILABLE}$`), 'REMOTE_UNAVAILABLE'],
  [/^NoSuchKey$/, 'REMOTE_FILE_UNKNOWN'],
  [/^(NoSuchBucket|InvalidBucketName)$/, 'REMOTE_MISCONFIGURED', 'Check `bucket` and `endpoint`'],
  [
    /^(PermanentRedirect|AuthorizationHeaderMalformed|IllegalLocationConstraintException)$/,
    'REMOTE_MISCONFIGURED',
    'The bucket is in another region: check `region`',
  ],
  [/^CredentialsProviderError$/, 'REMOTE_CREDENTIALS_MISSING'],
  [/^(ExpiredToken|TokenRefreshRequired)/, 'REMOTE_REFUSED', 'The temporary credentials have expired'],
  [/^InvalidAccessKeyId$/, 'REMOTE_REFUSED', 'The server does not know the access key'],
  [/^SignatureDoesNotMatch$/, 'REMOTE_REFUSED', 'The secret key is wrong, or a proxy changes the requests'],
  [/^RequestTimeTooSkewed$/, 'REMOTE_REFUSED', 'The clocks of this host and of the server differ'],
  [/^KMS\.Throttling/, 'REMOTE_UNAVAILABLE'],
  [/^KMS\./, 'REMOTE_REFUSED', 'Check the key of KMS: `kmsKeyId`, or the default key of the bucket'],
  [/^InvalidObjectState$/, 'REMOTE_REFUSED', 'The object is archived: restore it in the bucket'],
  [/^NotImplemented$/, 'REMOTE_UNSUPPORTED'],
  // Another host completed or removed the upload, or the part of a file was damaged on its way.
  [/^(RequestTimeout|NoSuchUpload|BadDigest|XAmzContentSHA256Mismatch)$/, 'REMOTE_UNAVAILABLE'],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/,
    'REMOTE_MISCONFIGURED',
    'Renew the certificate of the server, or correct the clock of this host',
  ],
  [
    /ALTNAME/,
    'REMOTE_MISCONFIGURED',
    'The certificate of the server is for another name: check `endpoint` and `pathStyle`',
  ],
  [/^[A-Z_]*(CERT|SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY))/, 'REMOTE_MISCONFIGURED', 'Check `caFile`'],
  [
    /^(EPROTO|ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG))$/,
    'REMOTE_MISCONFIGURED',
    'The server does not accept TLS at this port: check `endpoint`',
  ],
  [/^HPE_/, 'REMOTE_UNAVAILABLE', 'The response is not HTTP: check the scheme and the port of `endpoint`'],
  [
    /^(ENOTFOUND|EAI_AGAIN)$/,
    'REMOTE_UNAVAILABLE',
    'DNS has no address for this name: check `endpoint`, `pathStyle` and `region`',
  ],
  [/^ECONNREFUSED$/, 'REMOTE_UNAVAILABLE', 'Nothing listens at this address'],
];

const CODES_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  301: 'REMOTE_MISCONFIGURED',
  // Timeout, conflict with another request, and too many requests.
  408: 'REMOTE_UNAVAILABLE',
  409: 'REMOTE_UNAVAILABLE',
  429: 'REMOTE_UNAVAILABLE',
  501: 'REMOTE_UNSUPPORTED',
};

/** The SDK adds this to the message if it cannot parse a response, and then advice for programmers. */
const UNPARSED = 'Deserialization error';

/**
 * Converts an error of the AWS SDK to an `AgentError`. Returns an `AgentError` unchanged.
 *
 * @param action - For the message: `store snapshots/a/data`.
 */
export function explainS3Error(thrown: unknown, location: string, action: string): AgentError {
  if (thrown instanceof AgentError) return thrown;
  const name = thrown instanceof Error ? thrown.name : '';
  const status = (thrown as ServerError).$metadata?.httpStatusCode;
  const [, code = codeOf(thrown, status), advice] =
    CAUSES.find(([pattern]) => pattern.test(name) || pattern.test(systemCodeOf(thrown) ?? '')) ?? [];
  const facts = [
    ...(status === undefined ? [] : [`status ${status}`]),
    // The SDK has its own names for errors without a body, and calls a closed connection a timeout.
    ...(/^((Aggregate|Timeout|Unknown)?Error|Unknown|\d+)$/.test(name) ? [] : [name]),
    describeFailure(thrown),
  ];
  const message = `${location}: cannot ${action}: ${facts.join(', ')}`;
  return new AgentError(code, advice === undefined ? message : `${message}. ${advice}`, { cause: thrown });
}

/** Returns the message of an error of the SDK or of a connection, in one line for an operator. */
export function describeFailure(thrown: unknown): string {
  // One error for each address of the server. Node gives the whole no message.
  if (thrown instanceof AggregateError) return thrown.errors.map(messageOf).join(', ');
  const message = messageOf(thrown);
  if (message.includes(UNPARSED)) return 'the response is not from an S3 server';
  return message.replace('@smithy/node-http-handler - ', '').replaceAll(/\s+/g, ' ').trim();
}

/** Without a status, the server did not respond. */
function codeOf(thrown: unknown, status = 500): ErrorCode {
  if (messageOf(thrown) === 'Region is missing') return 'REMOTE_MISCONFIGURED';
  const known = CODES_BY_STATUS[status];
  if (known !== undefined) return known;
  if (status >= 500) return 'REMOTE_UNAVAILABLE';
  const isOtherServer = messageOf(thrown).includes(UNPARSED) && status !== 403;
  if (isOtherServer) return 'REMOTE_MISCONFIGURED';
  return status >= 400 ? 'REMOTE_REFUSED' : 'REMOTE_UNAVAILABLE';
}

/** What the server answered, from the error of `S3Bucket.call`. `undefined` if it did not respond. */
export function answerOf(error: unknown): Answer | undefined {
  const cause = error instanceof AgentError ? error.cause : undefined;
  if (!(cause instanceof Error)) return undefined;
  const { httpStatusCode, attempts = 1 } = (cause as ServerError).$metadata ?? {};
  return httpStatusCode === undefined ? undefined : { name: cause.name, status: httpStatusCode, attempts };
}

/** Whether the server does not know a request of `S3Bucket.call`, or one of its headers. */
export function isUnsupported(error: unknown): boolean {
  return error instanceof AgentError && error.code === 'REMOTE_UNSUPPORTED';
}
