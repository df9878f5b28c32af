import { open, type FileHandle } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { LocatedFile, MeshSettings } from '../mesh-options.ts';
import { Slots } from '../slots.ts';
import type { UnauthenticatedConnections } from '../unauthenticated-connections.ts';
import { etagOf, fileIdOf, resolveRange } from './file-request.ts';
import { sendFile } from './send-file.ts';

/** The authenticated peer of a file request, or the status of the rejection. */
export type FileClient =
  | { readonly peer: string; readonly status?: never }
  | { readonly status: 401 | 403; readonly reason: string };

interface FileServerOptions {
  readonly settings: Pick<MeshSettings, 'limits' | 'locateFile' | 'log' | 'clock'>;
  /** Aborted when the mesh closes. */
  readonly signal: AbortSignal;
  identify(request: IncomingMessage, fileId: string): FileClient;
  readonly unauthenticated: Pick<UnauthenticatedConnections, 'admit' | 'report'>;
}

const RETRY_AFTER_SECONDS = 1;

/** Serves `GET /v1/files/<id>` to peers, with range support and a limit on concurrent transfers. */
export class FileServer {
  readonly #options: FileServerOptions;
  readonly #slots: Slots;

  constructor(options: FileServerOptions) {
    this.#options = options;
    this.#slots = new Slots(options.settings.limits.maxTransfers);
  }

  /** Handles any request. Throws only disk failures and internal errors. */
  async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const fileId = fileIdOf(request.url ?? '');
    // Authenticate first, so that unknown clients cannot find out which paths exist.
    const client = this.#options.identify(request, fileId ?? '');
    if (client.status !== undefined) {
      this.#options.unauthenticated.report(request.socket, client.reason);
      refuse(response, client.status, client.reason);
    } else if (request.method !== 'GET') refuse(response, 405, 'only GET is supported');
    else if (fileId === undefined) refuse(response, 404, 'unknown path');
    else await this.#serve({ fileId, peer: client.peer }, request, response);
  }

  async #serve(
    { fileId, peer }: { readonly fileId: string; readonly peer: string },
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const release = this.#slots.take();
    if (release === undefined) {
      response.setHeader('Retry-After', RETRY_AFTER_SECONDS);
      refuse(response, 503, `${this.#slots.limit} transfers are already running`);
      return;
    }
    this.#options.unauthenticated.admit(request.socket);
    try {
      const located = await this.#options.settings.locateFile(fileId, peer);
      if (located === undefined) refuse(response, 404, `file ${fileId} not found`);
      else if (located === 'damaged') refuse(response, 410, `file ${fileId} is damaged`);
      else await this.#send(located, request, response);
    } finally {
      release();
    }
  }

  async #send(located: LocatedFile, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const range = resolveRange(request.headers, located);
    response.setHeader('ETag', etagOf(located.sha256));
    response.setHeader('Accept-Ranges', 'bytes');
    if (range.status === 412) {
      refuse(response, 412, `the file has the SHA-256 ${located.sha256}`);
      return;
    }
    if (range.status === 416) {
      response.setHeader('Content-Range', `bytes */${located.sizeBytes}`);
      refuse(response, 416, `the file has only ${located.sizeBytes} bytes`);
      return;
    }
    await using file = await openSized(located);
    const { firstByte, status } = range;
    if (status === 206) {
      const last = located.sizeBytes - 1;
      response.setHeader('Content-Range', `bytes ${firstByte}-${last}/${located.sizeBytes}`);
    }
    response.writeHead(status, {
      'Content-Type': 'application/octet-stream',
      'Content-Length': located.sizeBytes - firstByte,
      Connection: 'close',
    });
    const { signal, settings } = this.#options;
    const part = { firstByte, sizeBytes: located.sizeBytes };
    await sendFile(file, part, response, { signal, stallMs: settings.limits.stallMs });
  }
}

/** Responds with an error status and its reason, and closes the connection. */
export function refuse(response: ServerResponse, status: number, reason: string): void {
  const body = `${reason}\n`;
  response.writeHead(status, {
    'Content-Type': 'text/plain; charset=utf-8',
    'Content-Length': Buffer.byteLength(body),
    Connection: 'close',
  });
  response.end(body);
}

async function openSized({ path, sizeBytes }: LocatedFile): Promise<FileHandle> {
  const file = await open(path, 'r');
  const found = await file.stat();
  if (found.isFile() && found.size === sizeBytes) return file;
  await file.close();
  throw new AgentError('STORAGE_CORRUPTED', `${path} has ${found.size} bytes, expected ${sizeBytes}`);
}
