import { once } from 'node:events';
import { request, type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { AgentError, messageOf, systemCodeOf } from '../base/errors/agent-error.ts';
import { isErrorCode, type ErrorCode } from '../base/errors/error-codes.ts';
import { limitGarbage } from '../base/tasks/limit-garbage.ts';
import { withTodaysFields } from '../formats/earlier-releases/former-fields.ts';
import { FORMER_FIELDS } from '../formats/earlier-releases/former-names.ts';
import { joinPart, PARTS_HEADER } from '../formats/earlier-releases/result-parts.ts';
import {
  CONTROL_METHODS,
  controlLine,
  type ControlLine,
  type ControlMethod,
  type ControlParams,
  type ControlResult,
  type Progress,
} from '../formats/methods/control.ts';
import { FILE_ROUTE, type GivenFile } from '../formats/snapshot/sent-file.ts';

interface ControlCall<M extends ControlMethod> {
  readonly socketPath: string;
  readonly method: M;
  readonly params: ControlParams<M>;
  /** Ends the request. A restore continues without it. */
  readonly signal: AbortSignal;
  readonly onProgress?: (progress: Progress) => void;
  /** Receives the content of a file. The next part waits for it. */
  readonly onData?: (chunk: Buffer) => Promise<void>;
  /** The bytes of the path in `params`. None is read before the agent has accepted the request. */
  readonly given?: GivenFile | undefined;
}

/** Time limit for the response headers. The agent sends them before it starts the work. */
const HEADERS_TIMEOUT_MS = 30_000;

/** How the agent of another release refuses parameters: it does not know one, or it needs one more. */
const OTHER_PARAMS = /^[a-z.-]+: params.*(Unrecognized key|received undefined)/;

/**
 * Calls a method of the agent on this host and reads its response to the end.
 *
 * @throws {AgentError} the error from the agent; `AGENT_UNREACHABLE` without a complete response; `CANCELLED` when
 *   `signal` is aborted; `PROTOCOL_MISMATCH` when the agent has an incompatible release.
 */
export async function callAgent<M extends ControlMethod>(call: ControlCall<M>): Promise<ControlResult<M>> {
  try {
    const result = await (call.given === undefined
      ? readResponse(call, await send(call))
      : exchangeFile(call, call.given));
    if (result !== undefined) return result.value;
  } catch (error) {
    if (call.signal.aborted)
      throw new AgentError('CANCELLED', `${call.method} was cancelled`, { cause: error });
    if (error instanceof AgentError) throw error;
    throw unreachable(call.socketPath, error);
  }
  throw unreachable(call.socketPath, new Error('the response is incomplete'), CUT_OFF);
}

/** Returns `undefined` if the response ends without a result. */
async function readResponse<M extends ControlMethod>(
  call: ControlCall<M>,
  response: IncomingMessage,
): Promise<{ readonly value: ControlResult<M> } | undefined> {
  let joined: ControlResult<M> | undefined;
  for await (const text of splitLines(response)) {
    const line = parseLine(text);
    if (line.type === 'progress') call.onProgress?.(line.progress);
    else if (line.type === 'data') await call.onData?.(Buffer.from(line.data, 'base64'));
    else if (line.type === 'part') joined = joinPart(joined, finalOf(call.method, line));
    else return { value: joinPart(joined, finalOf(call.method, line)) };
  }
  return undefined;
}

async function send<M extends ControlMethod>(call: ControlCall<M>): Promise<IncomingMessage> {
  const body = JSON.stringify(call.params);
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  return await firstResponse(post(call, '', headers).end(body), call.socketPath);
}

/** Reads the response while it sends the file, because the response has the progress, or an error. */
async function exchangeFile<M extends ControlMethod>(
  call: ControlCall<M>,
  { file, bytes }: GivenFile,
): ReturnType<typeof readResponse<M>> {
  const outgoing = post(call, FILE_ROUTE, { 'content-type': 'application/octet-stream' });
  try {
    outgoing.write(`${JSON.stringify({ params: call.params, file })}\n`);
    const response = await firstResponse(outgoing, call.socketPath);
    const answer = readResponse(call, response);
    if (response.statusCode !== 200) return await answer;
    return await Promise.race([answer, sendBytes(outgoing, bytes).then(() => answer)]);
  } finally {
    outgoing.destroy();
  }
}

/** Throws only if the bytes cannot be read. The response tells why the agent did not take them. */
async function sendBytes(outgoing: ClientRequest, bytes: AsyncIterable<Buffer>): Promise<void> {
  for await (const chunk of bytes) {
    if (outgoing.destroyed) return;
    await new Promise((resolve) => void outgoing.write(chunk, resolve));
    limitGarbage();
  }
  outgoing.end();
}

function post<M extends ControlMethod>(
  { socketPath, method, signal }: ControlCall<M>,
  route: string,
  headers: OutgoingHttpHeaders,
): ClientRequest {
  const path = `/v1/${method}${route}`;
  return request({
    socketPath,
    path,
    method: 'POST',
    headers: { ...headers, [PARTS_HEADER]: 'yes' },
    signal,
    agent: false,
  });
}

async function firstResponse(outgoing: ClientRequest, socketPath: string): Promise<IncomingMessage> {
  outgoing.setTimeout(HEADERS_TIMEOUT_MS, () => {
    outgoing.destroy(
      new AgentError(
        'AGENT_UNREACHABLE',
        `the agent on ${socketPath} did not respond within ${HEADERS_TIMEOUT_MS / 1000} s`,
      ),
    );
  });
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  outgoing.setTimeout(0);
  // Later errors reach the reader of the response.
  outgoing.on('error', () => undefined);
  return response;
}

function parseLine(text: string): ControlLine {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new AgentError('PROTOCOL_MISMATCH', 'the agent sent a line that is not valid JSON', { cause });
  }
  const parsed = controlLine.safeParse(value);
  if (parsed.success) return parsed.data;
  throw unexpectedFormat('a line', parsed.error.issues);
}

function finalOf<M extends ControlMethod>(
  method: M,
  line: Extract<ControlLine, { type: 'part' | 'result' | 'error' }>,
): ControlResult<M> {
  if (line.type === 'error') throw remoteError(line.error);
  // The agent of an earlier release can still run after an upgrade.
  const result = withTodaysFields(line.result, FORMER_FIELDS[method.replace(/\..*/, '')]);
  const parsed = CONTROL_METHODS[method].result.safeParse(result);
  if (parsed.success) return parsed.data as ControlResult<M>;
  throw unexpectedFormat(`the result of ${method}`, parsed.error.issues);
}

function remoteError(error: Extract<ControlLine, { type: 'error' }>['error']): AgentError {
  const { code, message } = error;
  if (code === 'METHOD_UNKNOWN' && message.includes(' POST /v1/')) return otherRelease(message, code);
  if (code === 'USAGE' && OTHER_PARAMS.test(message)) return otherRelease(message);
  if (isErrorCode(code)) {
    return new AgentError(code, message, { details: (error.details ?? {}) as AgentError['details'] });
  }
  return otherRelease(`it reported ${code}, which this release does not know: ${message}`);
}

function otherRelease(found: string, code: ErrorCode = 'PROTOCOL_MISMATCH'): AgentError {
  return new AgentError(
    code,
    'the agent on this host runs another release than this command. Restart it, so that it runs the installed ' +
      `release: \`systemctl restart lifeboat.service\` (${found})`,
  );
}

function unexpectedFormat(
  what: string,
  issues: readonly { readonly path: readonly PropertyKey[]; readonly message: string }[],
): AgentError {
  const problems = issues.slice(0, 3).map((issue) => `${issue.path.map(String).join('.')}: ${issue.message}`);
  return otherRelease(`${what} has an unexpected format: ${problems.join('; ')}`);
}

type Explanation = (socketPath: string) => string;

const CUT_OFF: Explanation = (path) => `the agent on ${path} closed the connection before it responded`;

const UNREACHABLE: Readonly<Record<string, Explanation>> = {
  ENOENT: (path) => `there is no control socket at ${path}`,
  ECONNREFUSED: (path) => `no agent listens on ${path}; a stopped agent left the socket file`,
  EACCES: (path) => `permission denied for the control socket ${path} (EACCES)`,
  EPERM: (path) => `permission denied for the control socket ${path} (EPERM)`,
  ECONNRESET: CUT_OFF,
  EPIPE: CUT_OFF,
};

function unreachable(socketPath: string, cause: unknown, known?: Explanation): AgentError {
  const explain = known ?? UNREACHABLE[systemCodeOf(cause) ?? ''];
  const message =
    explain?.(socketPath) ?? `cannot connect to the agent on ${socketPath}: ${messageOf(cause)}`;
  return new AgentError('AGENT_UNREACHABLE', message, { cause, details: { socketPath } });
}

/** More than the largest response, a list of thousands of snapshots. */
const MAX_LINE_BYTES = 64 * 1024 * 1024;

/**
 * Yields the complete lines of a UTF-8 stream. Drops an incomplete last line.
 *
 * @throws {AgentError} `PROTOCOL_MISMATCH` for a line longer than 64 MiB.
 */
async function* splitLines(chunks: AsyncIterable<unknown>): AsyncGenerator<string> {
  let parts: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of chunks as AsyncIterable<Buffer>) {
    let rest = chunk;
    for (let end = rest.indexOf('\n'); end !== -1; end = rest.indexOf('\n')) {
      yield Buffer.concat([...parts, rest.subarray(0, end)]).toString('utf8');
      parts = [];
      sizeBytes = 0;
      rest = rest.subarray(end + 1);
    }
    sizeBytes += rest.length;
    if (sizeBytes > MAX_LINE_BYTES) {
      throw new AgentError(
        'PROTOCOL_MISMATCH',
        `a line of the response is longer than ${MAX_LINE_BYTES} bytes`,
      );
    }
    parts.push(rest);
  }
}
