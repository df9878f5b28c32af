import { DeleteObjectCommand, GetBucketVersioningCommand, type S3Client } from '@aws-sdk/client-s3';
import { readFile, stat } from 'node:fs/promises';
import { AgentError, withFileSystemCode } from '../../../base/errors/agent-error.ts';
import { collect } from '../../../base/tasks/batches.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { isRemoteName, requireRemoteName, sortedFiles } from '../remote/remote-name.ts';
import type { S3Settings } from '../remote/remote-settings.ts';
import {
  UNFINISHED_UPLOAD_MS,
  type AccessOptions,
  type ByteRange,
  type PutOptions,
  type RemoteFile,
  type RemoteStore,
  type UploadOptions,
} from '../remote/remote-store.ts';
import { S3Bucket, type WriteCondition } from './s3-bucket.ts';
import { openS3Client, SILENCE_TIMEOUT_MS } from './s3-client.ts';
import { answerOf, withAdvice } from './s3-errors.ts';
import { listedSize, listObjects, listUploads } from './s3-list.ts';
import { probeBucket } from './s3-probe.ts';
import { readS3Object } from './s3-read.ts';
import { abortUpload, firstPartTime, uploadInParts, type FileToUpload } from './s3-upload.ts';

/**
 * Larger files are sent in parts, so that only small requests need a permission or have a condition. A
 * server that refuses a large request closes the connection, and its reason is lost.
 */
const ONE_REQUEST_BYTES = 256 << 10;

/** Copies in a bucket of S3, or of a server with the same protocol. Only `remove` needs the permission to delete. */
export class S3Store implements RemoteStore {
  readonly location: string;
  readonly #bucket: S3Bucket;
  readonly #clock: Clock;
  readonly #clockOffsetMs: () => number | undefined;

  private constructor(client: S3Client, settings: S3Settings, clock: Clock) {
    this.#bucket = new S3Bucket(client, settings);
    this.location = this.#bucket.location;
    this.#clock = clock;
    this.#clockOffsetMs = watchServerClock(client, clock);
  }

  /**
   * Does not connect yet.
   *
   * @throws {AgentError} If the file with the certificates cannot be read.
   */
  static async open(
    settings: S3Settings,
    clock: Clock,
    silenceTimeoutMs = SILENCE_TIMEOUT_MS,
  ): Promise<S3Store> {
    return new S3Store(await openS3Client(settings, silenceTimeoutMs), settings, clock);
  }

  async putIfAbsent(
    name: string,
    content: Uint8Array,
    signal: AbortSignal,
    { isNameRandom = false }: PutOptions = {},
  ): Promise<boolean> {
    requireRemoteName(name);
    // Not every server honours the condition.
    if (!isNameRandom && (await listedSize(this.#bucket, name, signal)) !== undefined) return false;
    try {
      await this.#bucket.create(name, signal, (condition) =>
        this.#bucket.put(name, { content }, { signal, condition }),
      );
      return true;
    } catch (error) {
      const answer = answerOf(error);
      if (answer?.status !== 412) throw error;
      // The response to the first attempt can have been lost.
      return answer.attempts > 1 && (await this.#hasContent(name, content, signal));
    }
  }

  async uploadFile(name: string, path: string, options: UploadOptions): Promise<void> {
    requireRemoteName(name);
    const { signal } = options;
    try {
      const { size: sizeBytes } = await stat(path);
      const storedBytes = await listedSize(this.#bucket, name, signal);
      if (storedBytes === sizeBytes) return;
      // The name identifies the bytes, so an object of another size is damaged.
      await this.#upload({ name, path, sizeBytes, replaces: storedBytes !== undefined }, options);
    } catch (error) {
      signal.throwIfAborted();
      throw withFileSystemCode(error);
    }
  }

  read(name: string, range: ByteRange, signal: AbortSignal): AsyncIterable<Uint8Array> {
    requireRemoteName(name);
    return readS3Object(this.#bucket, name, { range, signal });
  }

  async list(prefix: string, signal: AbortSignal): Promise<RemoteFile[]> {
    return sortedFiles(await collect(this.scan(prefix, signal)));
  }

  async *scan(prefix: string, signal: AbortSignal, after?: string): AsyncIterable<RemoteFile> {
    const listing = { bucket: this.#bucket, prefix, after, action: 'list the copies', signal };
    for await (const file of listObjects(listing)) if (isRemoteName(file.name)) yield file;
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    requireRemoteName(name);
    try {
      await this.#bucket.call(`remove ${name}`, signal, (client, options) =>
        client.send(new DeleteObjectCommand(this.#bucket.object(name)), options),
      );
    } catch (error) {
      // AWS reports success for an object that does not exist. Other servers do not.
      if (answerOf(error)?.name !== 'NoSuchKey') throw error;
    }
  }

  async removeUnfinishedUploads(prefix: string, signal: AbortSignal): Promise<string[]> {
    const removed: string[] = [];
    const action = 'list the unfinished uploads';
    const uploads = await listUploads({ bucket: this.#bucket, prefix, action, signal });
    const storeNow = this.#storeNowMs();
    for (const { Key = '', UploadId = '', Initiated } of uploads) {
      const upload = { name: Key.slice(this.#bucket.prefix.length), uploadId: UploadId };
      const isOld = (beganAt: Date): boolean => storeNow - beganAt.getTime() >= UNFINISHED_UPLOAD_MS;
      if (await this.#removeUploadIf(isOld, { ...upload, beganAt: Initiated }, signal))
        removed.push(upload.name);
    }
    return removed;
  }

  async clockOffsetMs(signal: AbortSignal): Promise<number> {
    if (this.#clockOffsetMs() === undefined) await listedSize(this.#bucket, 'clock', signal);
    const offsetMs = this.#clockOffsetMs();
    if (offsetMs !== undefined) return offsetMs;
    throw new AgentError('REMOTE_UNAVAILABLE', `${this.location}: the responses have no time`);
  }

  async checkAccess(signal: AbortSignal, { mayWrite }: AccessOptions): Promise<boolean | undefined> {
    const storeNowMs = (): number => this.#storeNowMs();
    const probe = { store: this, bucket: this.#bucket, clock: this.#clock, storeNowMs };
    return await probeBucket(probe, { mayWrite, signal });
  }

  async keepsVersions(signal: AbortSignal): Promise<boolean | undefined> {
    try {
      const { Status } = await this.#bucket.call('ask for versioning', signal, (client, options) =>
        client.send(new GetBucketVersioningCommand({ Bucket: this.#bucket.name }), options),
      );
      return Status === 'Enabled';
    } catch (error) {
      // This host lacks the permission, or the server does not know the request.
      if (answerOf(error) === undefined) throw error;
      return undefined;
    }
  }

  async #removeUploadIf(
    isOld: (beganAt: Date) => boolean,
    upload: { readonly name: string; readonly uploadId: string; readonly beganAt: Date | undefined },
    signal: AbortSignal,
  ): Promise<boolean> {
    try {
      // Some servers do not say when an upload began.
      const beganAt = upload.beganAt ?? (await firstPartTime(this.#bucket, upload, signal));
      if (beganAt === undefined || !isOld(beganAt)) return false;
      await abortUpload(this.#bucket, upload, signal);
      return true;
    } catch (error) {
      // Another host removed or completed it.
      if (answerOf(error)?.name === 'NoSuchUpload') return false;
      throw error;
    }
  }

  #storeNowMs(): number {
    return this.#clock.now() + (this.#clockOffsetMs() ?? 0);
  }

  async #hasContent(name: string, content: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const chunks: Uint8Array[] = [];
    const range = { startByte: 0, lengthBytes: content.length + 1 };
    for await (const chunk of this.read(name, range, signal)) chunks.push(chunk);
    return Buffer.concat(chunks).equals(content);
  }

  async #upload(file: FileToUpload & { readonly sizeBytes: number }, options: UploadOptions): Promise<void> {
    const { name, path, sizeBytes, replaces } = file;
    const { signal, onBytes } = options;
    try {
      if (sizeBytes > ONE_REQUEST_BYTES) {
        await uploadInParts(this.#bucket, file, options);
        return;
      }
      const content = await readFile(path);
      const put = (condition: WriteCondition): Promise<void> =>
        this.#bucket.put(name, { content }, { signal, condition });
      await (replaces ? put({}) : this.#bucket.create(name, signal, put));
      onBytes?.(sizeBytes);
    } catch (error) {
      const { name: answer, status } = answerOf(error) ?? {};
      // Another host can have completed the same upload, or the response to this host was lost.
      const isEnded = answer === 'NoSuchUpload' || status === 412;
      if (isEnded && (await listedSize(this.#bucket, name, signal)) === sizeBytes) return;
      throw replaces ? explainFailedReplacement(error) : error;
    }
  }
}

function explainFailedReplacement(error: unknown): unknown {
  if (answerOf(error)?.name !== 'AccessDenied') return error;
  return withAdvice(
    error,
    'The bucket has a damaged object of this name. If a policy forbids overwriting, delete the object',
  );
}

/** The part of a response that the SDK passes to its middleware. */
interface Answer {
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * Compares the clock of the server with this one at each response.
 *
 * @returns A function that returns by how many milliseconds the server is ahead, or `undefined` before the first response.
 */
function watchServerClock(client: S3Client, clock: Clock): () => number | undefined {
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
