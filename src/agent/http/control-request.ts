import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { finished } from 'node:stream/promises';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { ByteReader } from '../../base/files/byte-reader.ts';
import type { Log } from '../../base/log/log.ts';
import { limitGarbage } from '../../base/tasks/limit-garbage.ts';
import type { Clock } from '../../base/time/clock.ts';
import { withTodaysFields } from '../../formats/earlier-releases/former-fields.ts';
import { FORMER_METHODS, FORMER_PARAMS } from '../../formats/earlier-releases/former-names.ts';
import { METHODS_WITH_PARTS, PARTS_HEADER, partsOf } from '../../formats/earlier-releases/result-parts.ts';
import {
  CONTROL_METHODS,
  parseBody,
  type ControlLine,
  type ControlMethod,
} from '../../formats/methods/control.ts';
import { FILE_ROUTE, METHODS_WITH_FILE, fileRequest } from '../../formats/snapshot/sent-file.ts';
import type { ControlContext, ControlHandlers } from './control-handlers.ts';
import { openResponseLines } from './response-lines.ts';

interface RequestContext {
  readonly handlers: ControlHandlers;
  readonly log: Log;
  readonly clock: Clock;
  /** Aborted when the agent stops. */
  readonly stopping: AbortSignal;
}

/**
 * Handles a request on the control socket. Resolves when the connection is closed. Errors become an
 * error line.
 */
export async function handleControlRequest(
  request: IncomingMessage,
  response: ServerResponse,
  context: RequestContext,
): Promise<void> {
  const gone = new AbortController();
  response.on('close', () => {
    if (!response.writableFinished) gone.abort(new AgentError('CANCELLED', 'the client disconnected'));
  });
  // Ignore errors from writing to a disconnected client. The 'close' event handles them.
  response.on('error', () => undefined);
  const lines = openResponseLines(response, context.clock);
  const signal = AbortSignal.any([gone.signal, context.stopping]);
  const body = new ByteReader(chunksOf(request));
  try {
    const call = await prepareCall(request, context.handlers, body);
    begin(response, 200);
    const result = await call({
      signal,
      onProgress: (progress) => {
        lines.progress(progress);
      },
      sendData: (chunk) => lines.data(chunk, signal),
    });
    const parts = acceptsParts(request) ? partsOf(result) : [result];
    for (const part of parts.slice(0, -1)) {
      limitGarbage();
      await lines.part(part, signal);
    }
    lines.finish({ type: 'result', result: parts.at(-1) });
  } catch (thrown) {
    const error = asAgentError(thrown);
    logFailure(error, request, { ...context, gone: gone.signal });
    if (!response.headersSent) begin(response, error.code === 'METHOD_UNKNOWN' ? 404 : 400);
    // A client that is sending a file would get EPIPE before it reads the error.
    const rest = hasFile(request) ? skipRest(request, body) : undefined;
    lines.finish(errorLine(context.stopping.aborted ? stopped(error) : error), rest);
  }
  if (!response.closed) await once(response, 'close');
}

function acceptsParts(request: IncomingMessage): boolean {
  return PARTS_HEADER in request.headers && METHODS_WITH_PARTS.includes(methodOf(request));
}

type Call = (context: ControlContext) => Promise<unknown>;

async function prepareCall(
  request: IncomingMessage,
  handlers: ControlHandlers,
  body: ByteReader,
): Promise<Call> {
  const method = methodOf(request);
  const bound = (params: unknown): Call =>
    bind(method, handlers, withTodaysFields(params, FORMER_PARAMS[method]));
  if (!hasFile(request)) return bound(await readJson(request, body.read()));
  const { params, file } = parseBody(method, fileRequest, await readJson(request, body.readLine()));
  const call = bound(params);
  return (context) => call({ ...context, given: { file, bytes: body.read() } });
}

function hasFile({ url = '' }: IncomingMessage): boolean {
  return METHODS_WITH_FILE.some((method) => url === `/v1/${method}${FILE_ROUTE}`);
}

/** @throws {AgentError} `METHOD_UNKNOWN` */
function methodOf(request: IncomingMessage): ControlMethod {
  const { url = '' } = request;
  const route = url.slice(0, hasFile(request) ? -FILE_ROUTE.length : undefined);
  const named = /^\/v1\/([a-z.-]{1,64})$/.exec(route)?.[1] ?? '';
  const method = FORMER_METHODS.find(({ former }) => former === named)?.today ?? named;
  if (request.method === 'POST' && isControlMethod(method)) return method;
  throw new AgentError('METHOD_UNKNOWN', `unknown method: ${request.method ?? ''} ${url.slice(0, 80)}`);
}

function isControlMethod(name: string): name is ControlMethod {
  return Object.hasOwn(CONTROL_METHODS, name);
}

function bind(method: ControlMethod, handlers: ControlHandlers, body: unknown): Call {
  const params = parseBody<unknown>(method, CONTROL_METHODS[method].params, body);
  // `parseBody` returns the parameters of this method. TypeScript cannot infer that for a union.
  const handle = handlers[method] as (params: unknown, context: ControlContext) => Promise<unknown>;
  return (context) => handle(params, context);
}

function begin(response: ServerResponse, status: number): void {
  response.writeHead(status, { 'content-type': 'application/x-ndjson', connection: 'close' });
  // Send the headers now, so that the client knows that the agent is running.
  response.flushHeaders();
}

async function skipRest(request: IncomingMessage, body: ByteReader): Promise<void> {
  await body[Symbol.asyncDispose]();
  await finished(request.resume());
}

function errorLine(error: AgentError): ControlLine {
  const { code, message, hint, details } = error;
  return { type: 'error', error: { code, message: message.slice(0, 8192), hint, details } };
}

function stopped(error: AgentError): AgentError {
  return new AgentError('AGENT_UNREACHABLE', `the agent stopped during the request: ${error.message}`, {
    cause: error,
  });
}

/** Logs internal errors, and errors that can no longer be sent because the client disconnected. */
function logFailure(
  error: AgentError,
  request: IncomingMessage,
  context: RequestContext & { readonly gone: AbortSignal },
): void {
  const fields = { err: error, url: request.url };
  if (error.code === 'INTERNAL') context.log.error(fields, 'control request failed');
  else if (context.gone.aborted && error.code !== 'CANCELLED')
    context.log.warn(fields, 'control request failed after its client disconnected');
}

const MAX_JSON_BYTES = 64 * 1024;
const JSON_TIMEOUT_MS = 10_000;

/**
 * Reads the JSON of a request. No bytes are the same as `{}`.
 *
 * @throws {AgentError} `USAGE` if it is longer than 64 KiB or not JSON. `CANCELLED` if it is
 *   incomplete.
 */
async function readJson(request: IncomingMessage, bytes: AsyncIterable<Buffer>): Promise<unknown> {
  const late = setTimeout(() => void request.destroy(), JSON_TIMEOUT_MS);
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of bytes) {
      sizeBytes += chunk.length;
      if (sizeBytes > MAX_JSON_BYTES)
        throw new AgentError('USAGE', `the request is longer than ${MAX_JSON_BYTES} bytes`);
      chunks.push(chunk);
    }
  } finally {
    clearTimeout(late);
  }
  const text = Buffer.concat(chunks).toString('utf8');
  try {
    return text === '' ? {} : JSON.parse(text);
  } catch (cause) {
    throw new AgentError('USAGE', `the request is not JSON (${text.length} characters)`, { cause });
  }
}

/** @throws {AgentError} `CANCELLED` if the body is incomplete, so that a part never counts as the file. */
async function* chunksOf(request: IncomingMessage): AsyncGenerator<Buffer> {
  let sizeBytes = 0;
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      sizeBytes += chunk.length;
      yield chunk;
    }
  } catch (cause) {
    throw new AgentError('CANCELLED', `the connection was lost after ${sizeBytes} bytes of the request`, {
      cause,
    });
  }
}
