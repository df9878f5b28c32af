import { status as grpcStatus } from '@grpc/grpc-js';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { connectionCause } from '../../../base/errors/connection-failure.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { withRawText } from '../../../base/text/raw-text.ts';

/** A gRPC call that ended with another status than OK. */
export interface GrpcFailure {
  readonly endpoint: string;
  /** The full method name: `/etcdserverpb.KV/Range`. */
  readonly method: string;
  /** The gRPC status code. */
  readonly status: number;
  /** The error message from etcd or from grpc-js. */
  readonly message: string;
  readonly cause?: unknown;
}

const STALE_TOKEN = /invalid auth token|user name is empty|revision of auth store is old/;

/**
 * The error codes by message, checked before the status: etcd uses one status for several of these
 * errors. From etcd-io/etcd:api/v3rpc/rpctypes/error.go.
 */
const BY_MESSAGE: readonly (readonly [RegExp, ErrorCode])[] = [
  [/^etcdserver: request timed out|no leader$|leader changed$|unhealthy cluster$/, 'ETCD_TIMEOUT'],
  // The server noticed the deadline of the client first.
  [/context deadline exceeded$/, 'ETCD_TIMEOUT'],
  [/^etcdserver: mvcc: database space exceeded$/, 'ETCD_NO_SPACE'],
  // The second message is from gRPC, which rejects the request before etcd gets it.
  [/^etcdserver: (request is too large|too many operations in txn request)$/, 'ETCD_REQUEST_TOO_LARGE'],
  [/^grpc: received message (after decompression )?larger than max/, 'ETCD_REQUEST_TOO_LARGE'],
  [/required revision has been compacted$/, 'ETCD_COMPACTED'],
  [/^etcdserver: too many requests$/, 'TOO_MANY_REQUESTS'],
  // The status is UNAVAILABLE on 3.4 and 3.5, as for an unreachable member, and FAILED_PRECONDITION
  // since 3.6.
  [/^etcdserver: rpc not supported for learner$/, 'ETCD_LEARNER'],
  [/can only promote a learner member which is in sync with leader$/, 'ETCD_LEARNER_BEHIND'],
  [STALE_TOKEN, 'ETCD_AUTH_FAILED'],
  [
    /permission denied|authentication failed, (invalid user ID or password|password was given)/,
    'ETCD_AUTH_FAILED',
  ],
  // From HashKV and similar calls, when the certificate name is not a user. On 3.4 and 3.5, the
  // status is UNKNOWN.
  [/^(auth: user|etcdserver: user name) not found$/, 'ETCD_AUTH_FAILED'],
  // From grpc-js, when the connection breaks during a response.
  [/RST_STREAM|Connection dropped|ECONNRESET|EPIPE/, 'ETCD_UNREACHABLE'],
];

const BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  [grpcStatus.DEADLINE_EXCEEDED]: 'ETCD_TIMEOUT',
  [grpcStatus.UNAVAILABLE]: 'ETCD_UNREACHABLE',
  // The member is shutting down. A call that the agent cancelled never gets here.
  [grpcStatus.CANCELLED]: 'ETCD_UNREACHABLE',
  [grpcStatus.UNAUTHENTICATED]: 'ETCD_AUTH_FAILED',
  [grpcStatus.PERMISSION_DENIED]: 'ETCD_AUTH_FAILED',
};

const REASONS: Partial<Record<ErrorCode, string>> = {
  ETCD_TIMEOUT: 'no response in time from',
  ETCD_UNREACHABLE: 'cannot reach',
  ETCD_AUTH_FAILED: 'not allowed by',
  ETCD_LEARNER: 'the member is a learner at',
};

/** Converts a failed call to an `AgentError`. The details contain the name of the gRPC status. */
export function explainGrpcFailure(failure: GrpcFailure): AgentError {
  const code = codeOf(failure);
  const statusName = grpcStatus[failure.status] ?? String(failure.status);
  const what = `${REASONS[code] ?? 'refused by'} ${failure.endpoint}`;
  const why = plainCause(failure, code);
  return new AgentError(
    code,
    withRawText(
      why === undefined ? what : `${what}: ${why}`,
      `${shortMethod(failure.method)}: ${failure.message} (${statusName})`,
    ),
    {
      cause: failure.cause,
      details: { endpoint: failure.endpoint, method: shortMethod(failure.method), grpcStatus: statusName },
    },
  );
}

/**
 * Returns the error for a call that the signal aborted: `ETCD_TIMEOUT` for a signal from
 * `AbortSignal.timeout`, otherwise `CANCELLED`. `cause` is the reason of the signal.
 */
export function explainAbort(endpoint: string, method: string, signal: AbortSignal): AgentError {
  const reason: unknown = signal.reason;
  const timedOut = reason instanceof DOMException && reason.name === 'TimeoutError';
  return new AgentError(
    timedOut ? 'ETCD_TIMEOUT' : 'CANCELLED',
    withRawText(
      `${timedOut ? 'no response in time from' : 'cancelled: a request to'} ${endpoint}`,
      shortMethod(method),
    ),
    { cause: reason, details: { endpoint, method: shortMethod(method) } },
  );
}

/**
 * Reports whether a new token may help. etcd discards expired tokens, and all tokens of a user
 * after a password change.
 */
export function isStaleToken(error: unknown): boolean {
  if (!(error instanceof AgentError) || error.code !== 'ETCD_AUTH_FAILED') return false;
  return error.details['grpcStatus'] === 'UNAUTHENTICATED' || STALE_TOKEN.test(error.message);
}

/** Reports whether etcd denied the call to this user. */
export function isNotAllowed(error: unknown): boolean {
  return error instanceof AgentError && error.code === 'ETCD_AUTH_FAILED';
}

/**
 * Reports whether the member refused the call as a learner. It also refuses a login, and so each
 * call that needs one.
 */
export function isLearnerRefusal(error: unknown): boolean {
  return error instanceof AgentError && error.code === 'ETCD_LEARNER';
}

/** Reports whether etcd did not respond in time. */
export function isTimeout(error: unknown): boolean {
  return error instanceof AgentError && error.code === 'ETCD_TIMEOUT';
}

/** Reports whether authentication is disabled in etcd. */
export function isAuthOff(error: unknown): boolean {
  return error instanceof AgentError && error.message.includes('authentication is not enabled');
}

/** The sentences of etcd itself are kept, because its documentation uses them. */
function plainCause({ message, status }: GrpcFailure, code: ErrorCode): string | undefined {
  const ofEtcd = /^(?:(?:etcdserver|mvcc|auth): )+(.*)/.exec(message)?.[1];
  const cause = ofEtcd ?? connectionCause(message);
  if (cause !== undefined || code === 'ETCD_TIMEOUT') return cause;
  if (grpcStatus[status] === 'CANCELLED') return 'etcd ended the request';
  if (grpcStatus[status] === 'UNIMPLEMENTED') return 'the server does not know this request of etcd';
  return code === 'ETCD_UNREACHABLE'
    ? 'the connection failed: check the port, the scheme and the client certificate'
    : message;
}

function codeOf(failure: GrpcFailure): ErrorCode {
  const byMessage = BY_MESSAGE.find(([pattern]) => pattern.test(failure.message))?.[1];
  return byMessage ?? BY_STATUS[failure.status] ?? 'ETCD_REFUSED';
}

/** `/etcdserverpb.KV/Range` → `KV/Range`. */
function shortMethod(method: string): string {
  return method.replace(/^\/etcdserverpb\./, '');
}
