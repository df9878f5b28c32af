import type { Readable } from 'node:stream';
import { GetObjectCommand } from '@aws-sdk/client-s3';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { ByteRange } from '../remote/remote-store.ts';
import type { S3Bucket } from './s3-bucket.ts';
import { explainS3Error } from './s3-errors.ts';

/** Without any new byte between them. */
const MAX_ATTEMPTS = 5;

interface Answer {
  readonly body: Readable;
  readonly etag: string | undefined;
  readonly lengthBytes: number;
}

/**
 * Reads an object as one stream. If the connection ends early, continues with the next byte of the same object.
 *
 * @throws {AgentError} `REMOTE_FILE_UNKNOWN`, or after several attempts `REMOTE_UNAVAILABLE`.
 */
export async function* readS3Object(
  bucket: S3Bucket,
  name: string,
  { range, signal }: { readonly range: ByteRange; readonly signal: AbortSignal },
): AsyncIterable<Uint8Array> {
  if (range.lengthBytes === 0) return;
  let position = range.startByte;
  let end = range.lengthBytes === undefined ? undefined : position + range.lengthBytes;
  let etag: string | undefined;
  for (let attempt = 1; end === undefined || position < end; attempt += 1) {
    try {
      const answer = await get(bucket, name, { position, end, etag, signal });
      if (answer === undefined) return;
      etag = answer.etag;
      end = position + answer.lengthBytes;
      for await (const chunk of answer.body as AsyncIterable<Buffer>) {
        position += chunk.length;
        attempt = 1;
        yield chunk;
      }
      if (position < end) throw new Error('the connection ended early');
    } catch (error) {
      signal.throwIfAborted();
      requireRetry(explainS3Error(error, bucket.location, `read ${name}`), attempt);
    }
  }
}

function requireRetry(error: AgentError, attempt: number): void {
  if (!error.retryable || attempt >= MAX_ATTEMPTS) throw error;
}

interface Request {
  readonly position: number;
  /** The byte after the last one. */
  readonly end: number | undefined;
  /** Of the object that the first response had. Another host can replace it. */
  readonly etag: string | undefined;
  readonly signal: AbortSignal;
}

/** Returns `undefined` if the object ends before `position`. */
async function get(
  bucket: S3Bucket,
  name: string,
  { position, end, etag, signal }: Request,
): Promise<Answer | undefined> {
  const isWhole = position === 0 && end === undefined;
  try {
    const { Body, ETag, ContentLength } = await bucket.call(`read ${name}`, signal, (client, call) =>
      client.send(
        new GetObjectCommand({
          ...bucket.object(name),
          ...(isWhole ? {} : { Range: `bytes=${position}-${end === undefined ? '' : end - 1}` }),
          ...(etag === undefined ? {} : { IfMatch: etag }),
        }),
        call,
      ),
    );
    return { body: Body as Readable, etag: ETag, lengthBytes: ContentLength ?? 0 };
  } catch (error) {
    if (error instanceof AgentError && (error.cause as Error | undefined)?.name === 'InvalidRange')
      return undefined;
    throw error;
  }
}
