import { createHash } from 'node:crypto';
import { ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import type { S3Settings } from './remote-settings.ts';
import { explainS3Error } from './s3-errors.ts';

interface CallOptions {
  readonly abortSignal: AbortSignal;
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
   * Returns the size of an object, or `undefined` if it does not exist. Uses a list, because a server
   * answers the direct question with 403 if this host has no permission to list.
   */
  async sizeOf(name: string, signal: AbortSignal): Promise<number | undefined> {
    const { Bucket, Key } = this.object(name);
    const { Contents = [] } = await this.call(`list ${name}`, signal, (client, options) =>
      client.send(new ListObjectsV2Command({ Bucket, Prefix: Key, MaxKeys: 1 }), options),
    );
    return Contents.find((object) => object.Key === Key)?.Size;
  }
}

/** The value of the header `Content-MD5`. All servers compare it, and object lock requires it. */
export function contentMd5(content: Uint8Array): string {
  return createHash('md5').update(content).digest('base64');
}
