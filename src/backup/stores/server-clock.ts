import type { S3Client } from '@aws-sdk/client-s3';
import type { Clock } from '../../base/clock.ts';

/** The part of a response that the SDK passes to its middleware. */
interface Answer {
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Compares the clock of the server with this one at each response.
 *
 * @returns A function that returns by how many milliseconds the server is ahead, or `undefined` before the first response.
 */
export function watchServerClock(client: S3Client, clock: Clock): () => number | undefined {
  let offsetMs: number | undefined;
  client.middlewareStack.add(
    (next) => async (request) => {
      const result = await next(request);
      const serverTime = Date.parse((result.response as Answer).headers?.['date'] ?? '');
      if (!Number.isNaN(serverTime)) offsetMs = serverTime - clock.now();
      return result;
    },
    { step: 'deserialize', name: 'watchServerClock' },
  );
  return () => offsetMs;
}
