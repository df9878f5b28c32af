import { createHash } from 'node:crypto';
import { HeadObjectCommand, PutObjectCommand, type S3Client } from '@aws-sdk/client-s3';
import type { S3Settings } from '../remote/remote-settings.ts';
import { answerOf, explainS3Error, isUnsupported } from './s3-errors.ts';

interface CallOptions {
  readonly abortSignal: AbortSignal;
}

/** For the request that creates an object. */
export interface WriteCondition {
  readonly IfNoneMatch?: '*';
}

/** The part of a bucket that has the copies of one cluster. */
export class S3Bucket {
  /** For messages: `s3://BUCKET/PREFIX`. */
  readonly location: string;
  readonly name: string;
  /** Begins all keys. Empty, or ends with `/`. */
  readonly prefix: string;
  /** For each new object. */
  readonly encryption: { readonly ServerSideEncryption?: 'aws:kms'; readonly SSEKMSKeyId?: string };
  readonly #client: S3Client;
  #knowsConditions = true;

  constructor(client: S3Client, { bucket, prefix, kmsKeyId }: S3Settings) {
    this.#client = client;
    this.name = bucket;
    this.prefix = prefix === undefined ? '' : `${prefix}/`;
    this.location = `s3://${bucket}${prefix === undefined ? '' : `/${prefix}`}`;
    this.encryption =
      kmsKeyId === undefined ? {} : { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: kmsKeyId };
  }

  /** The parameters that name an object in a request. */
  object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.name, Key: this.prefix + name };
  }

  /**
   * Sends requests. The SDK repeats each one after errors that can pass.
   *
   * @param action - For the message of an error: `read snapshots/a/data`.
   * @throws {AgentError} See `explainS3Error`. Rejects with the reason of an aborted signal.
   */
  async call<T>(
    action: string,
    signal: AbortSignal,
    send: (client: S3Client, options: CallOptions) => Promise<T>,
  ): Promise<T> {
    signal.throwIfAborted();
    try {
      return await send(this.#client, { abortSignal: signal });
    } catch (error) {
      signal.throwIfAborted();
      throw explainS3Error(error, this.location, action);
    }
  }

  /**
   * Creates an object, with the condition that it does not exist. A policy can require the condition.
   * A server that does not know it gets the request again without it.
   *
   * @param write - Sends the request with `call`.
   * @throws {AgentError} The errors of `write`. The status is 412 if the object exists.
   */
  async create(
    name: string,
    signal: AbortSignal,
    write: (condition: WriteCondition) => Promise<unknown>,
  ): Promise<void> {
    if (this.#knowsConditions) {
      try {
        await write({ IfNoneMatch: '*' });
        return;
      } catch (error) {
        if (isUnsupported(error)) this.#knowsConditions = false;
        // Some servers also refuse the name of a deleted object that has old versions.
        else if (answerOf(error)?.status !== 412 || (await this.#mayExist(name, signal))) throw error;
      }
    }
    await write({});
  }

  /** Stores an object with one request. See `call`. */
  async put(
    name: string,
    { content, md5 = contentMd5(content) }: { readonly content: Uint8Array; readonly md5?: string },
    { signal, condition }: { readonly signal: AbortSignal; readonly condition: WriteCondition },
  ): Promise<void> {
    const command = new PutObjectCommand({
      ...this.object(name),
      ...this.encryption,
      Body: content,
      ContentMD5: md5,
      ...condition,
    });
    await this.call(`store ${name}`, signal, (client, options) => client.send(command, options));
  }

  async #mayExist(name: string, signal: AbortSignal): Promise<boolean> {
    const command = new HeadObjectCommand(this.object(name));
    try {
      await this.call(`ask for ${name}`, signal, (client, options) => client.send(command, options));
      return true;
    } catch (error) {
      signal.throwIfAborted();
      return answerOf(error)?.status !== 404;
    }
  }
}

/** The value of the header `Content-MD5`. All servers compare it, and object lock requires it. */
export function contentMd5(content: Uint8Array): string {
  return createHash('md5').update(content).digest('base64');
}
