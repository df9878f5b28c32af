import { dirname } from 'node:path';
import { requireFreeSpace } from '../../base/disks/free-space.ts';
import type { OnBytes } from '../../base/encodings/hash-file.ts';
import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { PARTIAL_SUFFIX } from '../../base/files/durable-file.ts';
import { changedText } from '../../base/text/hash-mismatch.ts';
import { backoffMs } from '../../base/time/backoff.ts';
import type { MeshPeer, MeshSettings } from '../mesh-options.ts';
import { fetchRange, type RangeBody } from './fetch-range.ts';
import { PartialFile } from './partial-file.ts';

export interface Download {
  readonly peer: string;
  readonly fileId: string;
  /** Absolute path. Replaced atomically after a successful download, otherwise unchanged. */
  readonly toPath: string;
  readonly expected: { readonly sizeBytes: number; readonly sha256: string };
  readonly signal: AbortSignal;
  /** Receives the number of bytes in the file, including those from earlier calls. */
  readonly onBytes?: OnBytes;
  /** Do not try again, because another peer can continue the download. Default: false. */
  readonly endsAtFirstFailure?: boolean;
  /** See `SYNC_STEP_BYTES`, the default. */
  readonly syncStepBytes?: number;
}

/** The parts of the mesh that a download uses. */
export interface DownloadPort {
  readonly peer: MeshPeer;
  readonly settings: MeshSettings;
  /** Returns a ticket for the file, or `undefined` if TLS authenticates the agents. */
  ticket(signal: AbortSignal): Promise<string | undefined>;
}

/** Maximum consecutive tries that transfer less than `PROGRESS_BYTES`. */
const MAX_VAIN_TRIES = 5;
const PROGRESS_BYTES = 1024 * 1024;
const BUSY_WAIT_MS = { firstMs: 1000, longestMs: 2000 };

/**
 * Downloads a file from a peer and verifies its hash. The file is complete and synced (mode 0600),
 * or missing. The download resumes after a lost connection while it makes progress, and waits while
 * the peer is busy.
 *
 * After a failure, the received part stays in `toPath.partial`. The next call resumes there, from
 * any peer. If the complete file then has the wrong hash, the download restarts once from byte 0,
 * because the earlier part can be wrong.
 *
 * @throws {AgentError} `TRANSFER_FAILED` and `CANCELLED` (the part is kept), `STORAGE_ABSENT`,
 *   `PEER_REFUSED`, `TOO_MANY_REQUESTS`, `STORAGE_CORRUPTED` and `NO_SPACE` (the part is deleted).
 */
export async function downloadFile(download: Download, port: DownloadPort): Promise<void> {
  const { expected, signal, toPath, syncStepBytes } = download;
  let partial: PartialFile | undefined;
  try {
    signal.throwIfAborted();
    partial = await PartialFile.open(toPath, { maxBytes: expected.sizeBytes, syncStepBytes }, signal);
    await requireFreeSpace(dirname(toPath), expected.sizeBytes - partial.sizeBytes);
    await fillAndVerify(partial, download, port);
    await partial.publish();
  } catch (thrown) {
    const error = await keepPart(partial, download, thrown);
    if (error.code === 'STORAGE_CORRUPTED' || error.code === 'NO_SPACE') await partial?.discard();
    throw error;
  } finally {
    await partial?.close();
  }
}

async function fillAndVerify(partial: PartialFile, download: Download, port: DownloadPort): Promise<void> {
  const { expected, fileId, peer } = download;
  const foundBytes = partial.sizeBytes;
  await fill(partial, download, port);
  let sha256 = await partial.finish();
  if (sha256 !== expected.sha256 && foundBytes > 0) {
    port.settings.log?.warn(
      { fileId, peer, foundBytes },
      'restarting a download, because the part from an earlier try does not match',
    );
    await partial.restart();
    await fill(partial, download, port);
    sha256 = await partial.finish();
  }
  if (sha256 === expected.sha256) return;
  throw new AgentError('STORAGE_CORRUPTED', changedText(`${fileId} from ${peer}`, sha256, expected.sha256), {
    details: { peer, fileId, sha256, expectedSha256: expected.sha256 },
  });
}

async function fill(partial: PartialFile, download: Download, port: DownloadPort): Promise<void> {
  const { clock, limits, reconnect } = port.settings;
  const { expected, signal } = download;
  const startedAt = clock.now();
  for (let vainTries = 0; partial.sizeBytes < expected.sizeBytes;) {
    const before = partial.sizeBytes;
    const error = await failureOf(fillOnce(partial, download, port));
    if (error === undefined) continue;
    if (!mayRetry(error, download)) throw error;
    const busy = isBusy(error);
    if (busy && clock.now() - startedAt > limits.busyWaitMs) throw error;
    if (!busy) vainTries = afterTry(vainTries, partial.sizeBytes - before);
    if (vainTries > MAX_VAIN_TRIES) throw error;
    await clock.sleep(busy ? backoffMs(0, BUSY_WAIT_MS) : backoffMs(vainTries - 1, reconnect), signal);
  }
}

/** Progress resets the count, so that an unstable connection does not end a long transfer. */
function afterTry(vainTries: number, receivedBytes: number): number {
  return receivedBytes >= PROGRESS_BYTES ? 1 : vainTries + 1;
}

async function failureOf(work: Promise<void>): Promise<Error | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    return error instanceof Error ? error : new Error(messageOf(error));
  }
}

function mayRetry(error: Error, { endsAtFirstFailure = false, signal }: Download): boolean {
  if (signal.aborted || endsAtFirstFailure) return false;
  return error instanceof AgentError && error.retryable && error.code !== 'NO_SPACE';
}

function isBusy(error: Error): boolean {
  return error instanceof AgentError && error.code === 'TOO_MANY_REQUESTS';
}

async function fillOnce(partial: PartialFile, download: Download, port: DownloadPort): Promise<void> {
  const { expected, fileId, signal } = download;
  const ticket = await port.ticket(signal);
  const { stallMs } = port.settings.limits;
  const firstByte = partial.sizeBytes;
  const wanted = { fileId, expected, firstByte, stallMs, ...(ticket === undefined ? {} : { ticket }) };
  const range = await fetchRange(port.peer, wanted, port.settings, signal);
  try {
    if (range.firstByte !== firstByte) await partial.restart();
    await receive(partial, download, range);
  } finally {
    range.close();
  }
}

async function receive(partial: PartialFile, download: Download, range: RangeBody): Promise<void> {
  const { onBytes, peer } = download;
  try {
    await range.read({
      space: () => partial.space,
      take: (bytes) => {
        const appended = partial.append(bytes);
        onBytes?.(partial.sizeBytes);
        return appended;
      },
    });
    onBytes?.(partial.sizeBytes);
  } catch (cause) {
    // `append` throws AgentErrors for disk failures. Another try would fail in the same way.
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('TRANSFER_FAILED', `lost the connection to ${peer}: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/**
 * Writes the received part to disk and returns the error to throw, with the number of kept bytes.
 */
async function keepPart(
  partial: PartialFile | undefined,
  download: Download,
  thrown: unknown,
): Promise<AgentError> {
  const { expected, fileId, peer, signal, toPath } = download;
  if (partial === undefined) {
    return signal.aborted ? cancelled(download) : asAgentError(thrown, 'FILE_UNREADABLE');
  }
  try {
    await partial.flush();
  } catch (error) {
    return asAgentError(error, 'FILE_UNREADABLE');
  }
  if (signal.aborted) return cancelled(download);
  const error = asAgentError(thrown, 'FILE_UNREADABLE');
  if (!['TRANSFER_FAILED', 'PEER_UNREACHABLE', 'PEER_TIMEOUT'].includes(error.code)) return error;
  const keptBytes = partial.sizeBytes;
  return new AgentError(
    'TRANSFER_FAILED',
    `${fileId} from ${peer}: ${error.message}; kept ${keptBytes} of ${expected.sizeBytes} bytes in ${toPath}${PARTIAL_SUFFIX}`,
    { cause: error, details: { peer, fileId, keptBytes, sizeBytes: expected.sizeBytes } },
  );
}

function cancelled({ fileId, peer, signal }: Download): AgentError {
  return new AgentError('CANCELLED', `the download of ${fileId} from ${peer} was cancelled`, {
    cause: signal.reason,
  });
}
