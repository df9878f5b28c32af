import type { FileHandle } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { AgentError } from '../../base/errors/agent-error.ts';

interface SendOptions {
  readonly signal: AbortSignal;
  /** Close the connection if the client accepts no data for this time. */
  readonly stallMs: number;
}

/**
 * With 1 MiB, a transfer took a tenth longer. With 4 MiB, sending to two hosts took the agent over
 * its 180 MiB.
 */
const BUFFER_BYTES = 2 << 20;

/**
 * Sends a file from `firstByte` as the body of a response. The head must be written. Memory use is
 * constant: one buffer is read while the other is sent. A lost connection is not an error, because
 * the client resumes.
 *
 * @throws {AgentError} `STORAGE_CORRUPTED` if the file is too short. Also disk errors. The
 *   connection is then closed, so that the client does not take the incomplete body for the
 *   complete file.
 */
export async function sendFile(
  file: FileHandle,
  range: { readonly firstByte: number; readonly sizeBytes: number },
  response: ServerResponse,
  options: SendOptions,
): Promise<void> {
  const cut = (): void => {
    response.destroy();
  };
  options.signal.addEventListener('abort', cut, { once: true });
  response.setTimeout(options.stallMs, cut);
  response.on('error', () => undefined);
  try {
    if (options.signal.aborted) cut();
    await sendAll(file, range, response);
    if (!response.destroyed) await ended(response);
  } catch (error) {
    cut();
    throw error;
  } finally {
    options.signal.removeEventListener('abort', cut);
  }
}

async function sendAll(
  file: FileHandle,
  range: { readonly firstByte: number; readonly sizeBytes: number },
  response: ServerResponse,
): Promise<void> {
  let reading = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  let sending = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  let sent: Promise<void> = Promise.resolve();
  for (let position = range.firstByte; position < range.sizeBytes && !response.destroyed;) {
    const wanted = Math.min(BUFFER_BYTES, range.sizeBytes - position);
    const { bytesRead } = await file.read(reading, 0, wanted, position);
    if (bytesRead === 0) {
      throw new AgentError(
        'STORAGE_CORRUPTED',
        `the file ends at byte ${position}, expected ${range.sizeBytes} bytes`,
      );
    }
    await sent;
    sent = written(response, reading.subarray(0, bytesRead));
    [reading, sending] = [sending, reading];
    position += bytesRead;
  }
  await sent;
}

/** Resolves when the buffer can be reused, or when the connection is closed. */
async function written(response: ServerResponse, bytes: Buffer): Promise<void> {
  await new Promise<void>((resolve) => {
    const over = (): void => {
      response.off('close', over);
      resolve();
    };
    response.once('close', over);
    if (response.destroyed) over();
    else response.write(bytes, over);
  });
}

async function ended(response: ServerResponse): Promise<void> {
  await new Promise<void>((resolve) => {
    response.once('close', resolve);
    response.end();
  });
}
