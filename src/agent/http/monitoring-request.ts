import type { IncomingMessage } from 'node:http';
import { asAgentError } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { ReadinessCheck } from '../../formats/methods/control.ts';
import type { Subscribe } from './event-stream.ts';

/** The data for the monitoring listener. Each method must limit its own duration. */
export interface MonitoringView {
  /** Checks whether the agent works. */
  health(): Promise<readonly ReadinessCheck[]>;
  /** Checks whether this host can start a restore. */
  readiness(): Promise<readonly ReadinessCheck[]>;
  metrics(): Promise<{ readonly contentType: string; readonly text: string }>;
  /** The files of the page, by path. */
  readonly page: ReadonlyMap<string, WebFile>;
  /** The states of the cluster as JSON, for the page. */
  readonly subscribe: Subscribe;
}

export interface WebFile {
  readonly contentType: string;
  readonly body: Buffer;
}

type Route = (view: MonitoringView, form: ProbeForm) => Promise<MonitoringResponse>;

interface ProbeForm {
  readonly verbose: boolean;
  readonly json: boolean;
}

export const EVENTS_PATH = '/events';

const ROUTES: ReadonlyMap<string, Route> = new Map<string, Route>([
  [
    '/metrics',
    async (view) => {
      const { contentType, text } = await view.metrics();
      return { status: 200, contentType, body: text };
    },
  ],
  ['/healthz', async (view, form) => reportChecks('healthz', await view.health(), form)],
  ['/readyz', async (view, form) => reportChecks('readyz', await view.readiness(), form)],
  // The server streams the events itself, up to its limit of viewers.
  [EVENTS_PATH, () => Promise.resolve(plainText(503, 'too many viewers are connected'))],
]);

/** The page loads only its own files, and no other page can embed it. */
const PAGE_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'referrer-policy': 'no-referrer',
};

const METHODS = ['GET', 'HEAD'];

/** Handles a monitoring request. Errors are logged and returned with status 503. */
export async function handleMonitoringRequest(
  request: Pick<IncomingMessage, 'method' | 'url' | 'headers'>,
  view: MonitoringView,
  log: Log,
): Promise<MonitoringResponse> {
  const { method = '', headers, url = '' } = request;
  const { path, query } = splitUrl(url);
  const route = ROUTES.get(path) ?? pageRoute(view.page.get(path));
  if (route === undefined)
    return plainText(404, `unknown path. Available: ${['/', ...ROUTES.keys()].join(', ')}`);
  if (!METHODS.includes(method)) {
    return { ...plainText(405, 'only GET and HEAD are supported'), headers: { allow: METHODS.join(', ') } };
  }
  if (hasBody(headers)) return plainText(413, 'requests with a body are not supported');
  const json = query.get('format') === 'json' || headers.accept === 'application/json';
  try {
    return await route(view, { verbose: query.has('verbose'), json });
  } catch (error) {
    const { code, message } = asAgentError(error);
    log.warn({ err: error, path }, 'monitoring request failed');
    return plainText(503, `${code}: ${message}`);
  }
}

function pageRoute(file: WebFile | undefined): Route | undefined {
  if (file === undefined) return undefined;
  return () => Promise.resolve({ status: 200, ...file, headers: PAGE_HEADERS });
}

export function urlPathOf({ url = '' }: Pick<IncomingMessage, 'url'>): string {
  return splitUrl(url).path;
}

/**
 * Does not use `URL`, which parses `//host/metrics` as a URL with a host and throws on invalid
 * input.
 */
function splitUrl(url: string): { path: string; query: URLSearchParams } {
  const [path = '', query = ''] = url.split('?', 2);
  return { path, query: new URLSearchParams(query) };
}

function hasBody(headers: IncomingMessage['headers']): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) !== 0;
}

interface MonitoringResponse {
  readonly status: 200 | 404 | 405 | 413 | 503;
  readonly contentType: string;
  readonly body: string | Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Formats the result of a probe like Kubernetes does: `ok`, or one line per check after a failure
 * or with `verbose`. JSON is available on request.
 */
function reportChecks(
  probe: 'healthz' | 'readyz',
  checks: readonly ReadinessCheck[],
  form: { readonly verbose: boolean; readonly json: boolean },
): MonitoringResponse {
  const passed = checks.every((check) => check.passed);
  const status = passed ? 200 : 503;
  if (form.json) {
    return { status, contentType: 'application/json', body: `${JSON.stringify({ passed, checks })}\n` };
  }
  return plainText(status, passed && !form.verbose ? 'ok' : verbose(probe, passed, checks));
}

function plainText(status: MonitoringResponse['status'], text: string): MonitoringResponse {
  return { status, contentType: 'text/plain; charset=utf-8', body: `${text}\n` };
}

function verbose(probe: string, passed: boolean, checks: readonly ReadinessCheck[]): string {
  const lines = checks.map((check) => `${check.passed ? '[+]' : '[-]'}${check.check}: ${check.message}`);
  return [...lines, `${probe} check ${passed ? 'passed' : 'failed'}`].join('\n');
}
