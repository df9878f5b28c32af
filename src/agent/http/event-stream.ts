import type { IncomingMessage, ServerResponse } from 'node:http';

/** Adds a viewer. It is called at once with the latest data, if any, and with all new data. Returns a function that removes it. */
export type Subscribe = (viewer: (data: string) => void) => () => void;

/** Longer than the longest pause between two events. Also ends the stream of a client that does not read. */
const IDLE_TIMEOUT_MS = 60_000;

/**
 * Sends server-sent events until the client disconnects. A slow client misses events: it gets the newest one when it can read
 * again.
 */
export function streamEvents(request: IncomingMessage, response: ServerResponse, subscribe: Subscribe): void {
  request.socket.setTimeout(IDLE_TIMEOUT_MS);
  response.writeHead(200, {
    'content-type': 'text/event-stream',
    'cache-control': 'no-store',
    'x-content-type-options': 'nosniff',
  });
  response.flushHeaders();
  let waiting: string | undefined;
  const send = (data: string): void => {
    if (response.writableNeedDrain) waiting = data;
    else response.write(`data: ${data}\n\n`);
  };
  response.on('drain', () => {
    const data = waiting;
    waiting = undefined;
    if (data !== undefined) send(data);
  });
  response.on('close', subscribe(send));
}
