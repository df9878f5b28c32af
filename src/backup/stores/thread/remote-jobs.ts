import { join } from 'node:path';
import { setMaxListeners } from 'node:events';
import { open } from 'node:fs/promises';
import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError, asAgentError, withFileSystemCode } from '../../../base/errors/agent-error.ts';
import { atPath } from '../../../base/errors/file-system-error.ts';
import { collect, inBatches } from '../../../base/tasks/batches.ts';
import { takeLowestPriority } from '../../../base/threads/lowest-priority.ts';
import type { RunJob } from '../../../base/threads/serve-thread-job.ts';
import { serveCalls } from '../../../base/threads/thread-calls.ts';
import { systemClock, type Clock } from '../../../base/time/clock.ts';
import { DirectoryStore } from '../directory/directory-store.ts';
import type { RemoteSettings } from '../remote/remote-settings.ts';
import type { ByteRange, RemoteFile, RemoteStore } from '../remote/remote-store.ts';
import { callUrl } from '../s3/call-url.ts';
import { answerOf } from '../s3/s3-errors.ts';
import type {
  AccessToCheck,
  FilesToPublish,
  FilesToRemove,
  FileToDownload,
  ReadFailure,
  SessionJob,
  SessionMethods,
  StoreAccess,
  StoreJob,
  TextOfFile,
} from './remote-job-types.ts';

/** One sync of gigabytes at the end would block etcd on the same disk. */
const SYNC_INTERVAL_BYTES = 32 << 20;

/** An abort ends the thread. */
const { signal } = new AbortController();
// Each running request of a session listens to it.
setMaxListeners(100, signal);

/** The jobs of the thread for remote stores. See `RemoteCalls`. */
export const REMOTE_JOBS = {
  session: async (job: SessionJob): Promise<void> => {
    await serveCalls(job.port, sessionMethods(await openStore(job), systemClock, signal));
  },
  'publish-files': async (job: FilesToPublish, onBytes): Promise<boolean[]> => {
    const store = await openStore(job);
    if (job.data !== undefined) {
      const { name, path, throttle } = job.data;
      takeLowestPriority();
      await store.uploadFile(name, path, { signal, onBytes, throttle });
    }
    if (job.attachment !== undefined)
      await store.uploadFile(job.attachment.name, job.attachment.path, { signal, onBytes: () => undefined });
    const stored: boolean[] = [];
    for (const { name, text } of job.texts) {
      stored.push(await store.putIfAbsent(name, Buffer.from(text), signal));
    }
    return stored;
  },
  'download-file': async (job: FileToDownload, onBytes): Promise<void> => {
    try {
      await download(await openStore(job), job, onBytes);
    } catch (error) {
      throw withFileSystemCode(error);
    }
  },
  'remove-files': async (job: FilesToRemove): Promise<void> => {
    const store = await openStore(job);
    for (const name of job.names) await store.remove(name, signal);
  },
  'check-access': async (job: AccessToCheck): Promise<StoreAccess> => {
    const store = await openStore(job);
    const canRemove = await store.checkAccess(signal, job);
    const keepsVersions = await store.keepsVersions(signal);
    return {
      location: store.location,
      canRemove,
      keepsVersions,
      clockOffsetMs: await store.clockOffsetMs(signal, job),
    };
  },
  'remove-unfinished-uploads': async (job: StoreJob & { readonly prefix: string }): Promise<string[]> =>
    await (await openStore(job)).removeUnfinishedUploads(job.prefix, signal),
  'call-url': callUrl,
} as const satisfies Record<string, RunJob>;

async function openStore({ store }: StoreJob): Promise<RemoteStore> {
  return await openRemoteStore(store, systemClock);
}

async function download(
  store: RemoteStore,
  { name, to, sizeBytes }: FileToDownload,
  onBytes: OnBytes,
): Promise<void> {
  await using file = await open(to, 'a', 0o600);
  let { size: position } = await file.stat();
  if (position > sizeBytes) await file.truncate((position = 0));
  let syncedBytes = position;
  const range = { startByte: position, lengthBytes: sizeBytes - position };
  for await (const chunk of store.read(name, range, signal)) {
    await atPath(to, file.appendFile(chunk));
    onBytes((position += chunk.length));
    if (position - syncedBytes < SYNC_INTERVAL_BYTES) continue;
    await atPath(to, file.datasync());
    syncedBytes = position;
  }
  await atPath(to, file.sync());
  if (position === sizeBytes) return;
  throw new AgentError('SNAPSHOT_TRUNCATED', `${name} ends after ${position} of ${sizeBytes} bytes`);
}

/** Opens the store without a connection. Loads the AWS SDK only for S3, so only the thread for remote copies calls it. */
async function openRemoteStore(settings: RemoteSettings, clock: Clock): Promise<RemoteStore> {
  if (!('s3' in settings)) return new DirectoryStore(settings.directory.path, clock);
  const { S3Store } = await import('../s3/s3-store.ts');
  return await S3Store.open(settings.s3, clock);
}

/** Manifests and signatures are much smaller. */
const MAX_TEXT_BYTES = 256 << 10;
const FILES_IN_MESSAGE = 500;

/** Refusals of all requests. Credentials can expire between a list and a read. */
const ABOUT_ALL_FILES = /Token|InvalidAccessKeyId|Signature|RequestTimeTooSkewed|Proxy/;

/** The side of a `StoreSession` in the thread. */
function sessionMethods(store: RemoteStore, clock: Clock, signal: AbortSignal): SessionMethods {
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
