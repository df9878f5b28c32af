import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { CertificateFiles } from '../certificates.ts';

/** What other servers do differently. A test can change it between requests. */
export interface Habits {
  /** Answers 501 to a change with a condition, as Backblaze B2 does. */
  noConditions?: boolean;
  /** Refuses to create an object without `If-None-Match`, as AWS does with the policy in docs/offsite.md. */
  onlyNew?: boolean;
  /** Ends a list after so many objects, and gives no token or marker for the rest. */
  pageSize?: number;
  /** The last page of a list has an empty token. */
  emptyToken?: boolean;
  /** Answers 501 to version 2 of the request for a list. */
  onlyOldLists?: boolean;
  /** Leaves these objects out of lists, without a sign. */
  unlisted?: RegExp;
  /** Refuses data without `Content-MD5`, as a bucket with object lock does. */
  needsMd5?: boolean;
  /** Answers 413 to a larger request, as nginx does. */
  maxBodyBytes?: number;
  /** For requests whose `METHOD URL` matches: an answer, no answer at all, or a closed connection. */
  only?: readonly [request: RegExp, reaction: Answer | 'silence' | 'close'];
  /** Answers each request with this. */
  answer?: Answer;
}

type Answer = readonly [status: number, body: string];

export interface S3Front extends AsyncDisposable {
  readonly endpoint: string;
  /** `METHOD URL` of each request. */
  readonly requests: string[];
}

export function s3Error(status: number, code: string, message = 'simulated by the test'): Answer {
  return [status, `<Error><Code>${code}</Code><Message>${message}</Message></Error>`];
}

/** Starts a server on loopback that passes requests to an S3 server without TLS, and has the habits of others. */
export async function startS3Front(port: number, habits: Habits, tls?: CertificateFiles): Promise<S3Front> {
  const requests: string[] = [];
  const serve = (asked: IncomingMessage, response: ServerResponse): void => {
    const line = `${asked.method ?? ''} ${asked.url ?? ''}`;
    requests.push(line);
    const answer = habits.only?.[0].test(line) ? habits.only[1] : (habits.answer ?? refusalOf(asked, habits));
    if (answer === undefined) pass({ asked, response }, port, habits);
    else if (answer === 'silence') asked.resume();
    else if (answer === 'close') asked.destroy();
    else asked.resume().on('end', () => void response.writeHead(answer[0]).end(answer[1]));
  };
  const server =
    tls === undefined
      ? createServer(serve)
      : createTlsServer({ cert: await readFile(tls.certFile), key: await readFile(tls.keyFile) }, serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    endpoint: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${(server.address() as AddressInfo).port}`,
    requests,
    [Symbol.asyncDispose]: async () => {
      server.close().closeAllConnections();
      await once(server, 'close');
    },
  };
}

function refusalOf(asked: IncomingMessage, habits: Habits): Answer | undefined {
  const { method, headers, url = '' } = asked;
  const hasCondition = method !== 'GET' && ['if-none-match', 'if-match'].some((name) => name in headers);
  const creates = method === (url.includes('uploadId=') ? 'POST' : 'PUT');
  const isTooLarge = Number(headers['content-length']) > (habits.maxBodyBytes ?? Infinity);
  const refusals = [
    [true, isTooLarge, [413, '<html><body><h1>413 Request Entity Too Large</h1><hr></body></html>']],
    [habits.needsMd5, method === 'PUT' && !('content-md5' in headers), s3Error(400, 'InvalidRequest')],
    [habits.noConditions, hasCondition, s3Error(501, 'NotImplemented')],
    [habits.onlyOldLists, url.includes('list-type=2'), s3Error(501, 'NotImplemented')],
    [habits.onlyNew, creates && headers['if-none-match'] !== '*', s3Error(403, 'AccessDenied')],
  ] as const;
  return refusals.find(([hasHabit = false, applies]) => hasHabit && applies)?.[2];
}

function pass(
  { asked, response }: { readonly asked: IncomingMessage; readonly response: ServerResponse },
  port: number,
  habits: Habits,
): void {
  const { method, headers, url: path = '' } = asked;
  const fail = (): void => void response.destroy();
  const passed = request({ host: '127.0.0.1', port, method, path, headers, agent: false }, (answer) => {
    const { statusCode = 500 } = answer;
    if (method !== 'GET' || !/^\/[^/]+\/?\?/.test(path)) {
      answer.pipe(response.writeHead(statusCode, answer.headers));
      return;
    }
    text(answer).then((xml) => response.writeHead(statusCode).end(changeList(xml, habits)), fail);
  });
  response.on('close', () => void passed.destroy());
  asked.pipe(passed.on('error', fail));
}

function changeList(xml: string, { pageSize = Infinity, emptyToken = false, unlisted }: Habits): string {
  let count = 0;
  const changed = xml.replaceAll(/<Contents>.*?<\/Contents>/gs, (object) =>
    unlisted?.test(object) === true || (count += 1) > pageSize ? '' : object,
  );
  if (count > pageSize) {
    return changed
      .replaceAll(/<(NextContinuationToken|NextMarker)>.*?<\/\1>/g, '')
      .replace('<IsTruncated>false', '<IsTruncated>true');
  }
  return emptyToken ? changed.replace('</ListBucketResult>', '<NextContinuationToken/>$&') : changed;
}
