import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import { limitGarbage } from '../../base/limit-garbage.ts';
import type { Log } from '../../base/log/log.ts';
import {
  CONTROL_METHODS,
  type ControlLine,
  type ControlMethod,
  type ControlParams,
} from '../../formats/control.ts';
import { withTodaysFields } from '../../formats/former-fields.ts';
import { FORMER_METHODS, FORMER_PARAMS } from '../../formats/former-names.ts';
import { METHODS_WITH_PARTS, PARTS_HEADER, partsOf } from '../../formats/result-parts.ts';
import type { ControlContext, ControlHandlers } from './control-handlers.ts';
import { openResponseLines, type ResponseLines } from './response-lines.ts';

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
  try {
    const call = await prepareCall(request, context.handlers);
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
    refuse(response, lines, context.stopping.aborted ? stopped(error) : error);
  }
  if (!response.closed) await once(response, 'close');
}

function acceptsParts(request: IncomingMessage): boolean {
  return PARTS_HEADER in request.headers && METHODS_WITH_PARTS.includes(methodOf(request));
}

type Call = (context: ControlContext) => Promise<unknown>;

async function prepareCall(request: IncomingMessage, handlers: ControlHandlers): Promise<Call> {
  const method = methodOf(request);
  return bind(method, handlers, withTodaysFields(await readJsonBody(request), FORMER_PARAMS[method]));
}

/** @throws {AgentError} `METHOD_UNKNOWN` */
function methodOf(request: IncomingMessage): ControlMethod {
  const named = /^\/v1\/([a-z.-]{1,64})$/.exec(request.url ?? '')?.[1] ?? '';
  const method = FORMER_METHODS.find(({ former }) => former === named)?.today ?? named;
  if (request.method === 'POST' && isControlMethod(method)) return method;
  throw new AgentError(
    'METHOD_UNKNOWN',
    `unknown method: ${request.method ?? ''} ${(request.url ?? '').slice(0, 80)}`,
  );
}

function isControlMethod(name: string): name is ControlMethod {
  return Object.hasOwn(CONTROL_METHODS, name);
}

function bind(method: ControlMethod, handlers: ControlHandlers, body: unknown): Call {
  const params = parseParams(method, body);
  // `parseParams` returns the parameters of this method. TypeScript cannot infer that for a union.
  const handle = handlers[method] as (params: unknown, context: ControlContext) => Promise<unknown>;
  return (context) => handle(params, context);
}

function begin(response: ServerResponse, status: number): void {
  response.writeHead(status, { 'content-type': 'application/x-ndjson', connection: 'close' });
  // Send the headers now, so that the client knows that the agent is running.
  response.flushHeaders();
}

function refuse(response: ServerResponse, lines: ResponseLines, error: AgentError): void {
  if (!response.headersSent) begin(response, error.code === 'METHOD_UNKNOWN' ? 404 : 400);
  lines.finish(errorLine(error));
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

const MAX_BODY_BYTES = 64 * 1024;

/**
 * Reads the JSON body of a request. An empty body is the same as `{}`.
 *
 * @throws {AgentError} `USAGE` if the body is longer than 64 KiB or not JSON. `CANCELLED` if it is
 *   incomplete.
 */
async function readJsonBody(request: IncomingMessage): Promise<unknown> {
  const text = (await readBody(request)).toString('utf8');
  try {
    return text === '' ? {} : JSON.parse(text);
  } catch (cause) {
    throw new AgentError('USAGE', `the request is not JSON (${text.length} characters)`, { cause });
  }
}

async function readBody(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const chunk of request as AsyncIterable<Buffer>) {
      sizeBytes += chunk.length;
      if (sizeBytes > MAX_BODY_BYTES) {
        throw new AgentError('USAGE', `the request is longer than ${MAX_BODY_BYTES} bytes`);
      }
      chunks.push(chunk);
    }
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('CANCELLED', `the connection was lost after ${sizeBytes} bytes of the request`, {
      cause,
    });
  }
  return Buffer.concat(chunks);
}

/** Checks the parameters of a method. @throws {AgentError} `USAGE` with the invalid fields. */
function parseParams<M extends ControlMethod>(method: M, body: unknown): ControlParams<M> {
  const parsed = CONTROL_METHODS[method].params.safeParse(body);
  if (parsed.success) return parsed.data as ControlParams<M>;
  const problems = parsed.error.issues.map(
    (issue) => `${['params', ...issue.path.map(String)].join('.')}: ${issue.message}`,
  );
  throw new AgentError('USAGE', `${method}: ${problems.slice(0, 5).join('; ')}`);
}
