import { once } from 'node:events';
import type { Writable } from 'node:stream';
import type { Clock } from '../../base/time/clock.ts';
import type { ControlLine, Progress } from '../../formats/methods/control.ts';

const PLAIN_INTERVAL_MS = 100;

/** Writes the lines of one response. Call `finish` once. Later calls are ignored. */
export interface ResponseLines {
  progress(progress: Progress): void;
  /** Resolves when the client can take more. Rejects with the reason of an aborted signal. */
  data(chunk: Buffer, signal: AbortSignal): Promise<void>;
  /** Like `data`, for a part of the result. */
  part(result: unknown, signal: AbortSignal): Promise<void>;
  /** @param endsAfter - The stream stays open until then. */
  finish(line: ControlLine, endsAfter?: Promise<unknown>): void;
}

/**
 * Writes a response as NDJSON. For a slow client, at most two progress lines wait: the latest
 * change of an operation and the latest plain progress. Plain progress is sent at most ten times a
 * second.
 */
export function openResponseLines(stream: Writable, clock: Clock): ResponseLines {
  const ended = new AbortController();
  let operation: Progress | undefined;
  let plain: Progress | undefined;
  let nextPlainAt = 0;
  let waiting = false;

  const write = (line: ControlLine): void => {
    writeLine(stream, line);
  };
  const isBlocked = (): boolean => stream.writableNeedDrain;
  const flush = (): void => {
    if (ended.signal.aborted || isBlocked()) return;
    if (operation !== undefined) {
      write({ type: 'progress', progress: operation });
      operation = undefined;
    }
    if (plain === undefined || isBlocked()) return;
    const waitMs = nextPlainAt - clock.now();
    if (waitMs > 0) {
      flushIn(waitMs);
      return;
    }
    write({ type: 'progress', progress: plain });
    plain = undefined;
    nextPlainAt = clock.now() + PLAIN_INTERVAL_MS;
  };
  const flushIn = (ms: number): void => {
    if (waiting) return;
    waiting = true;
    const wakeUp = (): void => {
      waiting = false;
      flush();
    };
    // `sleep` fails only at the end of the response. Then there is nothing to flush.
    clock.sleep(ms, ended.signal).then(wakeUp, () => undefined);
  };
  stream.on('drain', flush);

  return {
    progress: (progress) => {
      if (progress.operation === undefined) plain = progress;
      else operation = progress;
      flush();
    },
    data: (chunk, signal) => writeAndWait(stream, { type: 'data', data: chunk.toString('base64') }, signal),
    part: (result, signal) => writeAndWait(stream, { type: 'part', result }, signal),
    finish: (line, endsAfter) => {
      if (operation !== undefined) write({ type: 'progress', progress: operation });
      ended.abort();
      stream.off('drain', flush);
      write(line);
      const end = (): unknown => stream.end();
      if (endsAfter === undefined) end();
      else endsAfter.then(end, end);
    },
  };
}

function writeLine(stream: Writable, line: ControlLine): void {
  if (!stream.destroyed) stream.write(`${JSON.stringify(line)}\n`);
}

async function writeAndWait(stream: Writable, line: ControlLine, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  writeLine(stream, line);
  if (!stream.writableNeedDrain) return;
  await once(stream, 'drain', { signal }).catch((error: unknown) => {
    signal.throwIfAborted();
    throw error;
  });
}
