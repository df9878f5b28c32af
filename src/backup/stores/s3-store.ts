import { readFile, stat } from 'node:fs/promises';
import {
  AbortMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetBucketVersioningCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type MultipartUpload,
  type S3Client,
} from '@aws-sdk/client-s3';
import { AgentError, withFileSystemCode } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import { isRemoteName, requireFewFiles, requireRemoteName, sortedFiles } from './remote-name.ts';
import type { S3Settings } from './remote-settings.ts';
import {
  UNFINISHED_UPLOAD_MS,
  type ByteRange,
  type RemoteFile,
  type RemoteStore,
  type UploadOptions,
} from './remote-store.ts';
import { contentMd5, S3Bucket } from './s3-bucket.ts';
import { openS3Client, SILENCE_TIMEOUT_MS } from './s3-client.ts';
import { readObject } from './s3-read.ts';
import { abortUpload, firstPartTime, PART_BYTES, uploadInParts } from './s3-upload.ts';
import { watchServerClock } from './server-clock.ts';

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

  async putIfAbsent(name: string, content: Uint8Array, signal: AbortSignal): Promise<boolean> {
    requireRemoteName(name);
    // Not every server honours the condition.
    if ((await this.#bucket.sizeOf(name, signal)) !== undefined) return false;
    try {
      await this.#put(name, content, { signal, ifAbsent: true });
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
    const { signal, onBytes } = options;
    try {
      const { size } = await stat(path);
      if ((await this.#bucket.sizeOf(name, signal)) === size) return;
      if (size <= PART_BYTES) {
        await this.#put(name, await readFile(path), { signal, ifAbsent: false });
        onBytes?.(size);
        return;
      }
      await this.#uploadInParts({ name, path, sizeBytes: size }, options);
    } catch (error) {
      signal.throwIfAborted();
      throw withFileSystemCode(error);
    }
  }

  read(name: string, range: ByteRange, signal: AbortSignal): AsyncIterable<Uint8Array> {
    requireRemoteName(name);
    return readObject(this.#bucket, name, { range, signal });
  }

  async list(prefix: string, signal: AbortSignal): Promise<RemoteFile[]> {
    const files: RemoteFile[] = [];
    let next: string | undefined;
    do {
      const page = await this.#listPage(prefix, next, signal);
      for (const { Key = '', Size = 0, LastModified } of page.Contents ?? []) {
        const name = Key.slice(this.#bucket.prefix.length);
        if (!isRemoteName(name)) continue;
        files.push({ name, sizeBytes: Size, storedAtMs: LastModified?.getTime() ?? 0 });
      }
      requireFewFiles(files.length, this.location);
      next = page.NextContinuationToken;
    } while (next !== undefined);
    return sortedFiles(files);
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    requireRemoteName(name);
    await this.#bucket.call(`remove ${name}`, signal, (client, options) =>
      client.send(new DeleteObjectCommand(this.#bucket.object(name)), options),
    );
  }

  async removeUnfinishedUploads(prefix: string, signal: AbortSignal): Promise<string[]> {
    const removed: string[] = [];
    const uploads = await this.#unfinishedUploads(prefix, signal);
    const storeNow = this.#clock.now() + (this.#clockOffsetMs() ?? 0);
    for (const { Key = '', UploadId = '', Initiated } of uploads) {
      const upload = { name: Key.slice(this.#bucket.prefix.length), uploadId: UploadId };
      const isOld = (beganAt: Date): boolean => storeNow - beganAt.getTime() >= UNFINISHED_UPLOAD_MS;
      if (await this.#removeUploadIf(isOld, { ...upload, beganAt: Initiated }, signal))
        removed.push(upload.name);
    }
    return removed;
  }

  async clockOffsetMs(signal: AbortSignal): Promise<number> {
    await this.#bucket.sizeOf('clock', signal);
    const offsetMs = this.#clockOffsetMs();
    if (offsetMs !== undefined) return offsetMs;
    throw new AgentError('REMOTE_UNAVAILABLE', `${this.location}: the responses have no time`);
  }

  /** An upload needs the same permission as an object, and leaves nothing when it is aborted. */
  async checkAccess(signal: AbortSignal): Promise<boolean> {
    const object = this.#bucket.object('access-check');
    await this.#bucket.call('upload', signal, async (client, options) => {
      const begin = new CreateMultipartUploadCommand({ ...object, ...this.#bucket.encryption });
      const { UploadId } = await client.send(begin, options);
      await client.send(new AbortMultipartUploadCommand({ ...object, UploadId }), options);
    });
    try {
      // There is no such object. The condition prevents a mark for a deleted object.
      await this.#bucket.call('remove', signal, (client, options) =>
        client.send(new DeleteObjectCommand({ ...object, IfMatch: '"none"' }), options),
      );
    } catch (error) {
      const status = answerOf(error)?.status;
      if (status === undefined) throw error;
      return status !== 403;
    }
    return true;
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

  async #put(
    name: string,
    content: Uint8Array,
    { signal, ifAbsent }: { readonly signal: AbortSignal; readonly ifAbsent: boolean },
  ): Promise<void> {
    const command = new PutObjectCommand({
      ...this.#bucket.object(name),
      ...this.#bucket.encryption,
      Body: content,
      ContentMD5: contentMd5(content),
      ...(ifAbsent ? { IfNoneMatch: '*' } : {}),
    });
    await this.#bucket.call(`store ${name}`, signal, (client, options) => client.send(command, options));
  }

  async #hasContent(name: string, content: Uint8Array, signal: AbortSignal): Promise<boolean> {
    const chunks: Uint8Array[] = [];
    const range = { startByte: 0, lengthBytes: content.length + 1 };
    for await (const chunk of this.read(name, range, signal)) chunks.push(chunk);
    return Buffer.concat(chunks).equals(content);
  }

  async #uploadInParts(
    { name, path, sizeBytes }: { readonly name: string; readonly path: string; readonly sizeBytes: number },
    options: UploadOptions,
  ): Promise<void> {
    try {
      await uploadInParts(this.#bucket, { name, path }, options);
    } catch (error) {
      // Another host can have completed the same upload, or the response to this host was lost.
      const isEnded = answerOf(error)?.name === 'NoSuchUpload';
      if (!isEnded || (await this.#bucket.sizeOf(name, options.signal)) !== sizeBytes) throw error;
    }
  }

  async #listPage(prefix: string, next: string | undefined, signal: AbortSignal) {
    const command = new ListObjectsV2Command({
      Bucket: this.#bucket.name,
      Prefix: this.#bucket.prefix + prefix,
      ContinuationToken: next,
    });
    return await this.#bucket.call('list the copies', signal, (client, options) =>
      client.send(command, options),
    );
  }

  async #unfinishedUploads(prefix: string, signal: AbortSignal): Promise<MultipartUpload[]> {
    const uploads: MultipartUpload[] = [];
    let marker: { KeyMarker?: string | undefined; UploadIdMarker?: string | undefined } | undefined = {};
    while (marker !== undefined) {
      const command: ListMultipartUploadsCommand = new ListMultipartUploadsCommand({
        Bucket: this.#bucket.name,
        Prefix: this.#bucket.prefix + prefix,
        ...marker,
      });
      const page = await this.#bucket.call('list the unfinished uploads', signal, (client, options) =>
        client.send(command, options),
      );
      uploads.push(...(page.Uploads ?? []));
      requireFewFiles(uploads.length, this.location);
      marker =
        page.IsTruncated === true
          ? { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker }
          : undefined;
    }
    return uploads;
  }
}

/** What the server answered, from the error of `S3Bucket.call`. */
function answerOf(error: unknown): { name: string; status: number; attempts: number } | undefined {
  const cause = error instanceof AgentError ? error.cause : undefined;
  if (!(cause instanceof Error) || !('$metadata' in cause)) return undefined;
  const { httpStatusCode = 0, attempts = 1 } = cause.$metadata as {
    httpStatusCode?: number;
    attempts?: number;
  };
  return { name: cause.name, status: httpStatusCode, attempts };
}
