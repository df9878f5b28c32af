import type { Readable } from 'node:stream';

/** Returns all unread text of a stream. Since Node 26, `read()` returns only one chunk. */
export function readWritten(stream: Readable): string {
  let text = '';
  for (let chunk = next(stream); chunk !== null; chunk = next(stream)) text += chunk.toString();
  return text;
}

function next(stream: Readable): Buffer | string | null {
  return stream.read() as Buffer | string | null;
}
