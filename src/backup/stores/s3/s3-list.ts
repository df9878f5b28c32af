import {
  ListMultipartUploadsCommand,
  ListObjectsCommand,
  ListObjectsV2Command,
  type ListObjectsOutput,
  type MultipartUpload,
  type OptionalObjectAttributes,
} from '@aws-sdk/client-s3';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { RemoteFile } from '../remote/remote-store.ts';
import type { S3Bucket } from './s3-bucket.ts';
import { answerOf, isUnsupported } from './s3-errors.ts';
import { wholeList, type Page, type PageRequest } from './whole-list.ts';

type ListedObject = RemoteFile & { readonly key: string };

/** The storage classes whose objects cannot be read before they are restored. */
const ARCHIVES = ['GLACIER', 'DEEP_ARCHIVE'];
/** More are no uploads of one cluster. The limit protects the memory of the agent. */
const MAX_UPLOADS = 100_000;

interface Listing {
  readonly bucket: S3Bucket;
  /** Of the names. */
  readonly prefix: string;
  /** Only names after this one. */
  readonly after?: string | undefined;
  /** For the message of an error. */
  readonly action: string;
  readonly signal: AbortSignal;
}

/**
 * Returns all objects whose names begin with the prefix, also those of other programs.
 *
 * @throws {AgentError} The errors of `wholeList` and `S3Bucket.call`.
 */
export async function* listObjects(listing: Listing): AsyncIterable<RemoteFile> {
  let attributes: OptionalObjectAttributes[] | undefined;
  let hasAsked = false;
  const read = async (request: PageRequest): Promise<Page<ListedObject>> => {
    const page = await readPage(listing, request, attributes);
    if (hasAsked || page.objects.every(({ archivedIn }) => archivedIn === undefined)) return page;
    // Only on request does a list show that an object was restored. Not every server accepts this header.
    hasAsked = true;
    const exact = await readPage(listing, request, ['RestoreStatus']).catch(() => undefined);
    if (exact === undefined || exact.objects.length === 0) return page;
    attributes = ['RestoreStatus'];
    return exact;
  };
  for await (const { key: _, ...file } of wholeList(read, listing.bucket.location)) yield file;
}

/**
 * Returns the size of an object, or `undefined` if it does not exist. Uses a list, because a server
 * answers the direct question with 403 if this host has no permission to list.
 */
export async function listedSize(
  bucket: S3Bucket,
  name: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  for await (const file of listObjects({ bucket, prefix: name, action: `list ${name}`, signal })) {
    if (file.name === name) return file.sizeBytes;
  }
  return undefined;
}

async function readPage(
  listing: Listing,
  request: PageRequest,
  attributes: OptionalObjectAttributes[] | undefined,
): Promise<Page<ListedObject>> {
  const { bucket, prefix, action, signal } = listing;
  const place = { Bucket: bucket.name, Prefix: bucket.prefix + prefix, OptionalObjectAttributes: attributes };
  const start = listing.after === undefined ? undefined : bucket.prefix + listing.after;
  if (request.version === 1) {
    const command = new ListObjectsCommand({ ...place, Marker: request.marker ?? start });
    const answer = await bucket.call(action, signal, (client, call) => client.send(command, call));
    return pageOf(listing, answer, answer.NextMarker);
  }
  try {
    const command = new ListObjectsV2Command({
      ...place,
      ...(request.token === undefined ? { StartAfter: start } : { ContinuationToken: request.token }),
    });
    const answer = await bucket.call(action, signal, (client, call) => client.send(command, call));
    return pageOf(listing, answer, answer.NextContinuationToken);
  } catch (error) {
    if (!isUnsupported(error) && answerOf(error)?.name !== 'InvalidArgument') throw error;
    // The server does not know this version, or its own token. Such a page leads to version 1.
    return { objects: [], isTruncated: true, next: undefined };
  }
}

function pageOf(
  { bucket, action }: Listing,
  { Contents = [], IsTruncated, Name }: ListObjectsOutput,
  next: string | undefined,
): Page<ListedObject> {
  // The SDK reads an empty response, or the page of a web server, as an empty list.
  if (Contents.length === 0 && IsTruncated === undefined && Name === undefined) {
    const problem = 'the response is not a list of S3. Check `endpoint` and `pathStyle`';
    throw new AgentError('REMOTE_MISCONFIGURED', `${bucket.location}: cannot ${action}: ${problem}`);
  }
  const objects = Contents.map(({ Key = '', Size = 0, LastModified, StorageClass = '', RestoreStatus }) => ({
    key: Key,
    name: Key.slice(bucket.prefix.length),
    sizeBytes: Size,
    storedAtMs: LastModified?.getTime() ?? 0,
    ...(ARCHIVES.includes(StorageClass) && RestoreStatus?.RestoreExpiryDate === undefined
      ? { archivedIn: StorageClass }
      : {}),
  }));
  return { objects, isTruncated: IsTruncated, next };
}

/**
 * Returns the uploads that began and did not end.
 *
 * @throws {AgentError} `REMOTE_LIST_INCOMPLETE`, and the errors of `S3Bucket.call`.
 */
export async function listUploads({ bucket, prefix, action, signal }: Listing): Promise<MultipartUpload[]> {
  const uploads = new Map<string, MultipartUpload>();
  let last: MultipartUpload | undefined;
  for (;;) {
    // Not every server sends the markers for the next page. They are those of the last upload.
    const command = new ListMultipartUploadsCommand({
      Bucket: bucket.name,
      Prefix: bucket.prefix + prefix,
      KeyMarker: last?.Key,
      UploadIdMarker: last?.UploadId,
    });
    const { Uploads = [], IsTruncated } = await bucket.call(action, signal, (client, call) =>
      client.send(command, call),
    );
    const before = uploads.size;
    for (const upload of Uploads) uploads.set(JSON.stringify([upload.Key, upload.UploadId]), upload);
    if (uploads.size > MAX_UPLOADS) {
      const problem = `more than ${MAX_UPLOADS} unfinished uploads. Use a prefix that has only the copies of this cluster`;
      throw new AgentError('REMOTE_MISCONFIGURED', `${bucket.location} has ${problem}`);
    }
    if (IsTruncated !== true) return [...uploads.values()];
    if (uploads.size === before) {
      const problem = `the server ends its list after ${before} unfinished uploads, and does not send the rest`;
      throw new AgentError('REMOTE_LIST_INCOMPLETE', `${bucket.location}: ${problem}`);
    }
    last = Uploads.at(-1);
  }
}
