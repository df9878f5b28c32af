import type { ConnectionOptions } from 'node:tls';
import { AgentError } from '../../base/errors/agent-error.ts';
import { dialError, asciiLine } from '../link/dial.ts';
import type { MeshPeer, MeshSettings } from '../mesh-options.ts';
import { expectPeer } from '../peer-certificate.ts';
import { readTlsMaterial } from '../tls-material.ts';
import { etagOf, filePath } from './file-request.ts';
import { HttpExchange, type BodyReceiver, type ResponseHead } from './http-exchange.ts';

export interface RangeRequest {
  readonly fileId: string;
  readonly firstByte: number;
  readonly expected: { readonly sizeBytes: number; readonly sha256: string };
  /** Authenticates the request if there is no TLS. */
  readonly ticket?: string;
  readonly stallMs: number;
}

/** A response whose body starts at byte `firstByte` of the expected file. */
export interface RangeBody {
  readonly firstByte: number;
  /** Reads the complete body. Throws errors from the receiver and from the connection. */
  read(receiver: BodyReceiver): Promise<void>;
  /** Stops the transfer if it is still running. */
  close(): void;
}

const MAX_TEXT_CHARS = 512;

/**
 * Requests a file from a peer, starting at `wanted.firstByte`.
 *
 * @throws {AgentError} `STORAGE_ABSENT` (the file is missing or has a different hash),
 *   `STORAGE_CORRUPTED` (the file is damaged or has a different length), `TOO_MANY_REQUESTS` (retry
 *   later), `PEER_REFUSED`, `PEER_UNREACHABLE`, `TRANSFER_FAILED`.
 */
export async function fetchRange(
  peer: MeshPeer,
  wanted: RangeRequest,
  settings: MeshSettings,
  signal: AbortSignal,
): Promise<RangeBody> {
  const security = await securityFor(peer, settings);
  signal.throwIfAborted();
  const url = new URL(peer.url);
  const exchange = new HttpExchange(url, requestText(url, wanted), security);
  const { stallMs } = wanted;
  exchange.failOnStall(
    stallMs,
    new AgentError('TRANSFER_FAILED', `${peer.name} sent no data for ${stallMs} ms`),
  );
  const stop = (): void => {
    exchange.close(new AgentError('CANCELLED', 'the transfer was cancelled', { cause: signal.reason }));
  };
  signal.addEventListener('abort', stop, { once: true });
  const close = (): void => {
    signal.removeEventListener('abort', stop);
    exchange.close();
  };
  try {
    const head = await exchange.readHead();
    const firstByte = await checkHead(peer, wanted, head, exchange);
    const lengthBytes = wanted.expected.sizeBytes - firstByte;
    return { firstByte, read: (receiver) => exchange.readBody(lengthBytes, receiver), close };
  } catch (error) {
    close();
    throw dialError(peer, error);
  }
}

async function securityFor(
  peer: MeshPeer,
  { self, tls }: MeshSettings,
): Promise<ConnectionOptions | undefined> {
  if (tls === undefined) return undefined;
  return { ...(await readTlsMaterial(tls, self)), ...expectPeer(peer) };
}

function requestText(url: URL, { expected, fileId, firstByte, ticket }: RangeRequest): string {
  return [
    `GET ${filePath(fileId)} HTTP/1.1`,
    `Host: ${url.host}`,
    'Connection: close',
    `If-Match: ${etagOf(expected.sha256)}`,
    ...(firstByte === 0 ? [] : [`Range: bytes=${firstByte}-`]),
    ...(ticket === undefined ? [] : [`Authorization: Bearer ${ticket}`]),
    '\r\n',
  ].join('\r\n');
}

async function checkHead(
  peer: MeshPeer,
  wanted: RangeRequest,
  { headers, status }: ResponseHead,
  exchange: HttpExchange,
): Promise<number> {
  const { expected, fileId } = wanted;
  if (status !== 200 && status !== 206) {
    const text = asciiLine(await exchange.readText(MAX_TEXT_CHARS));
    throw statusError(status, `${peer.name} returned status ${status} for ${fileId}: ${text}`);
  }
  // A peer that ignores the range sends the complete file.
  const firstByte = status === 206 ? wanted.firstByte : 0;
  const expectedBytes = expected.sizeBytes - firstByte;
  const announced = headers.get('content-length') ?? 'an unknown number of';
  if (announced !== String(expectedBytes)) {
    throw new AgentError(
      'STORAGE_CORRUPTED',
      `${peer.name} announces ${announced} bytes of ${fileId} from byte ${firstByte}, expected ${expectedBytes}`,
    );
  }
  const range = `bytes ${firstByte}-${expected.sizeBytes - 1}/${expected.sizeBytes}`;
  const found = headers.get('content-range') ?? 'no range';
  if (status === 206 && found !== range) {
    throw new AgentError('TRANSFER_FAILED', `${peer.name} returned ${found}, expected ${range}`);
  }
  return firstByte;
}

function statusError(status: number, message: string): AgentError {
  switch (status) {
    case 401:
    case 403:
      return new AgentError('PEER_REFUSED', message);
    case 404:
    case 412:
      return new AgentError('STORAGE_ABSENT', message);
    case 410:
      return new AgentError('STORAGE_CORRUPTED', message);
    case 503:
      return new AgentError('TOO_MANY_REQUESTS', message);
    default:
      return new AgentError('TRANSFER_FAILED', message);
  }
}
