import { createHash } from 'node:crypto';
import { readSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  ListPartsCommand,
  UploadPartCommand,
  type CompletedPart,
  type Part,
} from '@aws-sdk/client-s3';
import { AgentError, asAgentError, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { transferSteps, isThrottled, type Throttle } from '../../../base/threads/throttle.ts';
import type { UploadOptions } from '../remote/remote-store.ts';
import type { S3Bucket, WriteCondition } from './s3-bucket.ts';
import { answerOf, SIZE_LIMIT_ADVICE, withAdvice } from './s3-errors.ts';
import { listUploads } from './s3-list.ts';

/** S3 needs at least 5 MiB for each part but the last one. */
export const PART_BYTES = 8 << 20;
/** S3's limit. */
const MAX_PARTS = 10_000;
const PARTS_AT_ONCE = 2;

/** The parts of a request of the SDK that `sendInSteps` changes. */
interface HttpRequest {
  readonly headers: Record<string, string>;
  readonly body: unknown;
}

export interface FileToUpload {
  readonly name: string;
  readonly path: string;
  /** Whether it takes the place of an object. Otherwise, the upload fails with the status 412 if there is one. */
  readonly replaces: boolean;
}

interface Upload {
  readonly bucket: S3Bucket;
  readonly name: string;
  readonly uploadId: string;
  readonly file: FileHandle;
  readonly sizeBytes: number;
  readonly partBytes: number;
  readonly throttle: Throttle | undefined;
  /** See `sendPart`. */
  needsMd5: boolean;
}

/**
 * Uploads a file in parts. The bucket remembers the parts of an interrupted upload, so this host needs no record of it.
 * Sends only parts that are missing or have another MD5. With encryption by KMS, the bucket does not tell the MD5, and all
 * parts are sent again.
 *
 * Memory: two parts of 8 MiB, more only for files above 80 GB.
 */
export async function uploadInParts(
  bucket: S3Bucket,
  { name, path, replaces }: FileToUpload,
  options: UploadOptions,
): Promise<void> {
  await using file = await open(path, 'r');
  const { size: sizeBytes } = await file.stat();
  const uploadId =
    (await findUploads(bucket, name, options.signal))[0]?.uploadId ??
    (await beginUpload(bucket, name, options.signal));
  const partBytes = Math.max(PART_BYTES, Math.ceil(sizeBytes / MAX_PARTS));
  const upload = {
    bucket,
    name,
    uploadId,
    file,
    sizeBytes,
    partBytes,
    throttle: options.throttle,
    // A refusal would cost more than the MD5 of one part.
    needsMd5: sizeBytes <= partBytes,
  };
  const parts = await sendParts(upload, options);
  await completeUpload(upload, { parts, replaces }, options.signal);
}

async function completeUpload(
  upload: Upload,
  { parts, replaces }: { readonly parts: CompletedPart[]; readonly replaces: boolean },
  signal: AbortSignal,
): Promise<void> {
  const { bucket, name } = upload;
  const complete = (condition: WriteCondition): Promise<void> =>
    sendCompletion(upload, { parts, condition }, signal);
  try {
    await (replaces ? complete({}) : bucket.create(name, signal, complete));
  } catch (error) {
    // The object exists, so nobody needs these parts.
    if (answerOf(error)?.status === 412) await abortUpload(bucket, upload, signal);
    throw error;
  }
}

/** Asks the server to make an object of the parts. */
export async function sendCompletion(
  { bucket, name, uploadId }: Pick<Upload, 'bucket' | 'name' | 'uploadId'>,
  { parts, condition }: { readonly parts: CompletedPart[]; readonly condition: WriteCondition },
  signal: AbortSignal,
): Promise<void> {
  const command = new CompleteMultipartUploadCommand({
    ...bucket.object(name),
    ...condition,
    UploadId: uploadId,
    MultipartUpload: { Parts: parts },
  });
  await bucket.call(`complete ${name}`, signal, (client, call) => client.send(command, call));
}

/** Returns the unfinished uploads of this name, the newest first. Some servers do not say when one began. */
export async function findUploads(
  bucket: S3Bucket,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly uploadId: string; readonly beganAtMs: number | undefined }[]> {
  const { Key } = bucket.object(name);
  const uploads = await listUploads({ bucket, prefix: name, action: `list the uploads of ${name}`, signal });
  return uploads
    .filter((upload) => upload.Key === Key)
    .map(({ UploadId = '', Initiated }) => ({ uploadId: UploadId, beganAtMs: Initiated?.getTime() }))
    .toSorted((a, b) => (b.beganAtMs ?? 0) - (a.beganAtMs ?? 0));
}

/** Returns the ID of a new upload. */
export async function beginUpload(bucket: S3Bucket, name: string, signal: AbortSignal): Promise<string> {
  const { UploadId } = await bucket.call(`begin the upload of ${name}`, signal, (client, call) =>
    client.send(new CreateMultipartUploadCommand({ ...bucket.object(name), ...bucket.encryption }), call),
  );
  if (UploadId !== undefined) return UploadId;
  throw new AgentError('REMOTE_UNAVAILABLE', `${bucket.location}: the server began an upload without an ID`);
}

/** Sends some parts at a time. After an error, no request of this upload runs any more. */
async function sendParts(upload: Upload, { signal, onBytes }: UploadOptions): Promise<CompletedPart[]> {
  const stored = await listParts(upload, signal);
  const failed = new AbortController();
  const either = AbortSignal.any([signal, failed.signal]);
  const count = Math.ceil(upload.sizeBytes / upload.partBytes);
  const done: CompletedPart[] = [];
  let [next, sentBytes] = [1, 0];
  const sendSome = async (): Promise<void> => {
    const buffer = Buffer.allocUnsafeSlow(Math.min(upload.partBytes, upload.sizeBytes));
    while (next <= count) {
      const number = next++;
      const bytes = readPart(upload, buffer, number);
      const etag =
        (await etagIfEqual(upload, stored.get(number), bytes)) ??
        (await sendPart(upload, { number, bytes }, either));
      done.push({ PartNumber: number, ETag: etag });
      onBytes?.((sentBytes += bytes.length));
    }
  };
  const workers = Array.from({ length: PARTS_AT_ONCE }, async () => {
    try {
      await sendSome();
    } catch (error) {
      failed.abort(error);
      throw error;
    }
  });
  await Promise.allSettled(workers);
  either.throwIfAborted();
  return done.toSorted((a, b) => (a.PartNumber ?? 0) - (b.PartNumber ?? 0));
}

/** Returns when the first part of an unfinished upload was stored, or `undefined` if there is none. */
export async function firstPartTime(
  bucket: S3Bucket,
  upload: Pick<Upload, 'name' | 'uploadId'>,
  signal: AbortSignal,
): Promise<Date | undefined> {
  const parts = [...(await listParts({ bucket, ...upload }, signal)).values()];
  return parts
    .flatMap(({ LastModified }) => LastModified ?? [])
    .toSorted((a, b) => a.getTime() - b.getTime())[0];
}

/** Removes the parts of an unfinished upload. */
export async function abortUpload(
  bucket: S3Bucket,
  { name, uploadId }: Pick<Upload, 'name' | 'uploadId'>,
  signal: AbortSignal,
): Promise<void> {
  await bucket.call(`abort the upload of ${name}`, signal, (client, call) =>
    client.send(new AbortMultipartUploadCommand({ ...bucket.object(name), UploadId: uploadId }), call),
  );
}

/** Returns the stored parts of an unfinished upload, by their numbers. */
export async function listParts(
  { bucket, name, uploadId }: Pick<Upload, 'bucket' | 'name' | 'uploadId'>,
  signal: AbortSignal,
): Promise<ReadonlyMap<number, Part>> {
  const parts = new Map<number, Part>();
  let marker: string | undefined;
  do {
    const page = await bucket.call(`list the parts of ${name}`, signal, (client, call) =>
      client.send(
        new ListPartsCommand({ ...bucket.object(name), UploadId: uploadId, PartNumberMarker: marker }),
        call,
      ),
    );
    const before = parts.size;
    for (const part of page.Parts ?? []) parts.set(part.PartNumber ?? 0, part);
    // Not every server sends the marker, or honours it. A part that is not listed is only sent again.
    marker = page.IsTruncated === true && parts.size > before ? String(Math.max(...parts.keys())) : undefined;
  } while (marker !== undefined && parts.size < MAX_PARTS);
  return parts;
}

/** Blocks, so that the work has the priority of the worker thread: see `takeLowestPriority`. */
function readPart(upload: Upload, buffer: Buffer, number: number): Buffer {
  const start = (number - 1) * upload.partBytes;
  const length = Math.min(upload.partBytes, upload.sizeBytes - start);
  let filled = 0;
  while (filled < length) {
    const bytesRead = readSync(upload.file.fd, buffer, filled, length - filled, start + filled);
    if (bytesRead === 0) throw new AgentError('COPY_TORN', `the file of ${upload.name} shrank`);
    filled += bytesRead;
  }
  return buffer.subarray(0, length);
}

/** Returns the ETag of a stored part if it has these bytes. */
async function etagIfEqual(
  { throttle }: Upload,
  stored: Part | undefined,
  bytes: Buffer,
): Promise<string | undefined> {
  if (stored?.Size !== bytes.length) return undefined;
  const md5 = await hashInSteps('md5', bytes, throttle);
  return stored.ETag === `"${md5.toString('hex')}"` ? stored.ETag : undefined;
}

async function hashInSteps(
  algorithm: 'md5' | 'sha256',
  bytes: Buffer,
  throttle: Throttle | undefined,
): Promise<Buffer> {
  const hash = createHash(algorithm);
  for await (const step of transferSteps(bytes, throttle)) hash.update(step);
  return hash.digest();
}

/**
 * Returns the ETag of the part. The server compares the SHA-256 of the part, which is in the signature of the request.
 * An MD5 takes longer than all other work, so only a server that refuses a part without it gets one. Buckets with
 * object lock do that.
 */
export async function sendPart(
  upload: Pick<Upload, 'bucket' | 'name' | 'uploadId' | 'needsMd5' | 'throttle'>,
  part: { readonly number: number; readonly bytes: Buffer },
  signal: AbortSignal,
): Promise<string | undefined> {
  const { bucket, name, uploadId, needsMd5, throttle } = upload;
  const command = new UploadPartCommand({
    ...bucket.object(name),
    UploadId: uploadId,
    PartNumber: part.number,
    Body: part.bytes,
    ContentMD5: needsMd5 ? (await hashInSteps('md5', part.bytes, throttle)).toString('base64') : undefined,
  });
  if (isThrottled(throttle)) await sendInSteps(command, part.bytes, throttle);
  try {
    const action = `send part ${part.number} of ${name}`;
    return (await bucket.call(action, signal, (client, call) => client.send(command, call))).ETag;
  } catch (error) {
    const { code, cause } = asAgentError(error);
    // A server can close the connection with its refusal, while this host still sends.
    const isClosed = ['ECONNRESET', 'EPIPE'].includes(systemCodeOf(cause) ?? '');
    if (needsMd5 && isClosed) throw withAdvice(error, `Small requests work. ${SIZE_LIMIT_ADVICE}`);
    if (needsMd5 || !(isClosed || code === 'REMOTE_REFUSED')) throw error;
    upload.needsMd5 = true;
    return await sendPart(upload, part, signal);
  }
}

/** Makes the command hash and send its part in steps. The SDK would do each of them at once. */
async function sendInSteps(command: UploadPartCommand, bytes: Buffer, throttle: Throttle): Promise<void> {
  const sha256 = (await hashInSteps('sha256', bytes, throttle)).toString('hex');
  command.middlewareStack.add(
    (next) => (call) => {
      (call.request as HttpRequest).headers['x-amz-content-sha256'] = sha256;
      return next(call);
    },
    { step: 'build' },
  );
  // The last step, with a new stream for each attempt: the SDK does not repeat a request whose body is a stream.
  command.middlewareStack.add(
    (next) => (call) => {
      const request = {
        ...(call.request as HttpRequest),
        body: Readable.from(transferSteps(bytes, throttle)),
      };
      return next({ ...call, request });
    },
    { step: 'deserialize', priority: 'low' },
  );
}
