import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';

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

export const SIZE_LIMIT_ADVICE =
  'If a proxy or the server limits the size of a request, raise the limit to 16 MiB';

const ARCHIVED = 'InvalidObjectState';

/**
 * Each cause has a pattern for the name of the error, the status, the system code, or the name and the
 * message with `: ` between them. The first one that matches counts.
 */
const CAUSES: readonly (readonly [name: RegExp, code: ErrorCode, advice?: string])[] = [
  [/^(EntityTooLarge$|413$|ProxyRefused: .* status 413)/, 'REMOTE_MISCONFIGURED', SIZE_LIMIT_ADVICE],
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
  [
    /^(ExpiredToken|TokenRefreshRequired)/,
    'REMOTE_REFUSED',
    'The temporary credentials have expired. Renew them',
  ],
  [/^InvalidToken$/, 'REMOTE_REFUSED', 'The session token does not belong to the access key'],
  [/^InvalidAccessKeyId$/, 'REMOTE_REFUSED', 'The server does not know the access key'],
  [/^SignatureDoesNotMatch$/, 'REMOTE_REFUSED', 'The secret key is wrong, or a proxy changes the requests'],
  [/^RequestTimeTooSkewed$/, 'REMOTE_REFUSED', 'The clocks of this host and of the server differ'],
  [/^KMS\.(Throttling|KeyUnavailable|KMSInternal|DependencyTimeout)/, 'REMOTE_UNAVAILABLE'],
  [
    /^KMS\.(Disabled|(KMS)?InvalidState)/,
    'REMOTE_REFUSED',
    'The key of KMS is disabled, or waits for its deletion. Enable it again: `aws kms cancel-key-deletion` if it waits, then `aws kms enable-key`',
  ],
  [
    /^(KMS\.AccessDenied|AccessDenied: .*\bkms:)/,
    'REMOTE_REFUSED',
    'Allow `kms:GenerateDataKey` and `kms:Decrypt` for the key: see docs/offsite.md',
  ],
  [/^KMS\./, 'REMOTE_REFUSED', 'Check the key of KMS: `kmsKeyId`, or the default key of the bucket'],
  [
    new RegExp(`^${ARCHIVED}$`),
    'REMOTE_REFUSED',
    'The object is archived. Restore it with `aws s3api restore-object`, and try again when that has ended',
  ],
  [/^\w*QuotaExceeded$/, 'REMOTE_REFUSED', 'The quota is used up. Raise it, or prune the copies'],
  [/^NotImplemented$/, 'REMOTE_UNSUPPORTED'],
  // Another host completed or removed the upload, or the part of a file was damaged on its way.
  [/^(RequestTimeout|NoSuchUpload|BadDigest|XAmzContentSHA256Mismatch)$/, 'REMOTE_UNAVAILABLE'],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/,
    'REMOTE_MISCONFIGURED',
    'Renew the certificate of the server, or correct the clock of this host',
  ],
  [
    /^\w*ALTNAME/,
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
  [
    /^(ENETUNREACH$|EHOSTUNREACH$|TimeoutError: (?!.*through the proxy).*did not establish a connection)/,
    'REMOTE_UNAVAILABLE',
    'This host gets no connection to the server. If it needs a proxy, set `proxy`',
  ],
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
  const signs = [name, String(status), systemCodeOf(thrown) ?? '', `${name}: ${messageOf(thrown)}`];
  const [, code = codeOf(thrown, status), advice] =
    CAUSES.find(([pattern]) => signs.some((sign) => pattern.test(sign))) ?? [];
  const facts = [
    ...(status === undefined ? [] : [`status ${status}`]),
    // The SDK has its own names for errors without a body, and calls a closed connection a timeout.
    ...(/^((Aggregate|Timeout|Unknown)?Error|Unknown|\d+)$/.test(name) ? [] : [name]),
    describeFailure(thrown),
  ];
  const message = `${location}: cannot ${action}: ${facts.join(', ')}`;
  return new AgentError(code, advice === undefined ? message : joined(message, advice), { cause: thrown });
}

/** Adds a sentence to an error of `S3Bucket.call`. `answerOf` still works for it. */
export function withAdvice(error: unknown, advice: string): unknown {
  if (!(error instanceof AgentError)) return error;
  return new AgentError(error.code, joined(error.message, advice), { cause: error.cause });
}

/** The messages of some servers end with a full stop. */
function joined(message: string, advice: string): string {
  return `${message.replace(/\.$/, '')}. ${advice}`;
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

/** Whether a lifecycle rule has moved the object to a class from which nobody can read it. */
export function isArchived(error: unknown): boolean {
  return answerOf(error)?.name === ARCHIVED;
}

/** Whether the key of an object caused the error of `S3Bucket.call`. */
export function isAboutKms(error: unknown): boolean {
  const cause = error instanceof AgentError ? error.cause : undefined;
  return cause instanceof Error && /^KMS\.|\bkms:/.test(`${cause.name}: ${cause.message}`);
}

/** Whether the server does not know a request of `S3Bucket.call`, or one of its headers. */
export function isUnsupported(error: unknown): boolean {
  return error instanceof AgentError && error.code === 'REMOTE_UNSUPPORTED';
}
