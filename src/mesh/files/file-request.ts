/** A file ID in a URL. It cannot contain a path, so it cannot lead out of the directory. */
const FILE_ID = /^(?!\.)[A-Za-z0-9._-]{1,128}$/;
const FILES_PATH = '/v1/files/';

/** The part of the file to send, or the status of the rejection. */
export type ServedRange =
  | { readonly status: 200 | 206; readonly firstByte: number }
  | { readonly status: 412 }
  | { readonly status: 416 };

export function isFileId(text: string): boolean {
  return FILE_ID.test(text);
}

export function filePath(fileId: string): string {
  return `${FILES_PATH}${fileId}`;
}

/**
 * Returns the file ID in a raw request target, or `undefined`. Encoded characters are not accepted.
 */
export function fileIdOf(target: string): string | undefined {
  if (!target.startsWith(FILES_PATH)) return undefined;
  const id = target.slice(FILES_PATH.length);
  return isFileId(id) ? id : undefined;
}

export function etagOf(sha256: string): string {
  return `"${sha256}"`;
}

/**
 * Returns which part of a file to send (RFC 9110, sections 13 and 14). Only `bytes=N-` is
 * supported. For any other range, the complete file is sent, as the RFC allows. `If-Match` ensures
 * that a resumed download continues the same file.
 */
export function resolveRange(
  headers: { readonly range?: string | undefined; readonly 'if-match'?: string | undefined },
  file: { readonly sizeBytes: number; readonly sha256: string },
): ServedRange {
  const wanted = headers['if-match'];
  if (wanted !== undefined && wanted !== '*' && wanted !== etagOf(file.sha256)) return { status: 412 };
  const range = /^bytes=(\d{1,15})-$/.exec(headers.range ?? '');
  if (range === null) return { status: 200, firstByte: 0 };
  const firstByte = Number(range[1]);
  return firstByte < file.sizeBytes ? { status: 206, firstByte } : { status: 416 };
}
