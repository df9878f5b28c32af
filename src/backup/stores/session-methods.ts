import { join } from 'node:path';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { collect, inBatches } from '../../base/batches.ts';
import type { Clock } from '../../base/clock.ts';
import { atPath } from '../../base/file-system-error.ts';
import type { ReadFailure, SessionMethods, TextOfFile } from './remote-job-types.ts';
import type { ByteRange, RemoteFile, RemoteStore } from './remote-store.ts';
import { answerOf } from './s3-errors.ts';

/** Manifests and signatures are much smaller. */
const MAX_TEXT_BYTES = 256 << 10;
const FILES_IN_MESSAGE = 500;

/** Refusals of all requests. Credentials can expire between a list and a read. */
const ABOUT_ALL_FILES = /Token|InvalidAccessKeyId|Signature|RequestTimeTooSkewed|Proxy/;

/** The side of a `StoreSession` in the thread. */
export function sessionMethods(store: RemoteStore, clock: Clock, signal: AbortSignal): SessionMethods {
  const lists = new Map<number, AsyncIterator<RemoteFile[]>>();
  return {
    nextFiles: async ({ list, prefix, after }) => {
      const batches =
        lists.get(list) ??
        inBatches(store.scan(prefix, signal, after), FILES_IN_MESSAGE)[Symbol.asyncIterator]();
      lists.set(list, batches);
      const { value } = (await batches.next()) as IteratorResult<RemoteFile[], undefined>;
      return value;
    },
    endList: async (list) => {
      const batches = lists.get(list);
      lists.delete(list);
      await batches?.return?.();
    },
    readText: (name) => readText(store, name, signal),
    putIfAbsent: ({ name, text }) => store.putIfAbsent(name, Buffer.from(text), signal),
    readBytes: (part) => readBytes(store, part, signal),
    putNew: ({ name, bytes }) => store.putIfAbsent(name, bytes, signal, { isNameRandom: true }),
    remove: (name) => store.remove(name, signal),
    timeMs: async (options) => (await store.clockOffsetMs(signal, options)) + clock.now(),
    likelyTimeMs: async (options) =>
      (await store.clockOffsetMs(signal, options).catch(() => 0)) + clock.now(),
  };
}

async function readText(
  store: RemoteStore,
  name: string,
  signal: AbortSignal,
): Promise<TextOfFile | undefined> {
  const read = await readBytes(store, { name, startByte: 0, lengthBytes: MAX_TEXT_BYTES + 1 }, signal);
  if (read === undefined || 'failure' in read) return read;
  if (read.bytes.length <= MAX_TEXT_BYTES) return { text: read.bytes.toString('utf8') };
  const message = `${name} has more than ${MAX_TEXT_BYTES} bytes`;
  return { failure: { kind: 'state', code: 'FILE_UNREADABLE', message } };
}

async function readBytes(
  store: RemoteStore,
  { name, ...range }: { readonly name: string } & ByteRange,
  signal: AbortSignal,
): Promise<{ readonly bytes: Buffer } | { readonly failure: ReadFailure } | undefined> {
  try {
    // An error in the middle of a file has no path.
    const chunks = await atPath(join(store.location, name), collect(store.read(name, range, signal)));
    return { bytes: Buffer.concat(chunks) };
  } catch (thrown) {
    if (thrown instanceof AgentError && thrown.code === 'REMOTE_FILE_UNKNOWN') return undefined;
    const error = asAgentError(thrown);
    const kind = failureKindOf(error);
    if (kind === undefined) throw thrown;
    return { failure: { kind, code: error.code, message: error.message } };
  }
}

/** Returns `undefined` if the cause is not one file: the network, the credentials, a busy server. */
function failureKindOf(error: AgentError): ReadFailure['kind'] | undefined {
  const answer = answerOf(error);
  if (answer === undefined) return KINDS_IN_DIRECTORY[error.code];
  if (answer.status === 500) return 'fault';
  if (error.code !== 'REMOTE_REFUSED' || ABOUT_ALL_FILES.test(answer.name)) return undefined;
  return answer.status !== 403 || /^(InvalidObjectState|KMS\.)/.test(answer.name) ? 'state' : 'permission';
}

const KINDS_IN_DIRECTORY: Partial<Record<AgentError['code'], ReadFailure['kind']>> = {
  PATH_FORBIDDEN: 'permission',
  DISK_FAILED: 'fault',
  FILE_UNREADABLE: 'state',
};
