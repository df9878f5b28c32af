import { open } from 'node:fs/promises';
import { AgentError, withFileSystemCode } from '../../base/agent-error.ts';
import { systemClock, type Clock } from '../../base/clock.ts';
import { atPath } from '../../base/file-system-error.ts';
import type { OnBytes } from '../../base/hash-file.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { serveCalls } from '../../base/threads/thread-calls.ts';
import { DirectoryStore } from './directory-store.ts';
import type {
  FilesToList,
  FilesToPublish,
  FilesToRemove,
  FileToDownload,
  ListedFiles,
  SessionJob,
  StoreAccess,
  StoreJob,
} from './remote-job-types.ts';
import type { RemoteSettings } from './remote-settings.ts';
import type { RemoteFile, RemoteStore } from './remote-store.ts';
import { sessionMethods } from './session-methods.ts';

/** Manifests and signatures are much smaller. */
const MAX_TEXT_BYTES = 256 << 10;
const TEXTS_AT_ONCE = 8;
/** One sync of gigabytes at the end would block etcd on the same disk. */
const SYNC_INTERVAL_BYTES = 32 << 20;

/** An abort ends the thread. */
const { signal } = new AbortController();

/** The jobs of the thread for remote stores. See `RemoteCalls`. */
export const REMOTE_JOBS = {
  session: async (job: SessionJob): Promise<void> => {
    await serveCalls(job.port, sessionMethods(await openStore(job), systemClock, signal));
  },
  'list-files': async (job: FilesToList): Promise<ListedFiles> => {
    const store = await openStore(job);
    const files: RemoteFile[] = [];
    for (const prefix of job.prefixes) files.push(...(await store.list(prefix, signal)));
    const toRead = files.filter(
      ({ name, sizeBytes }) => sizeBytes <= MAX_TEXT_BYTES && job.textNames.includes(lastPartOf(name)),
    );
    return {
      files,
      texts: await readTexts(store, [...toRead.map(({ name }) => name), ...(job.alsoRead ?? [])]),
    };
  },
  'publish-files': async (job: FilesToPublish, onBytes): Promise<boolean[]> => {
    const store = await openStore(job);
    if (job.data !== undefined) {
      const { name, path, throttle } = job.data;
      await store.uploadFile(name, path, { signal, onBytes, throttle });
    }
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
  'check-access': async (job: StoreJob): Promise<StoreAccess> => {
    const store = await openStore(job);
    const canRemove = await store.checkAccess(signal);
    const keepsVersions = await store.keepsVersions(signal);
    return {
      location: store.location,
      canRemove,
      keepsVersions,
      clockOffsetMs: await store.clockOffsetMs(signal),
    };
  },
  time: async (job: StoreJob): Promise<number> =>
    systemClock.now() + (await (await openStore(job)).clockOffsetMs(signal)),
  'remove-unfinished-uploads': async (job: StoreJob & { readonly prefix: string }): Promise<string[]> =>
    await (await openStore(job)).removeUnfinishedUploads(job.prefix, signal),
} as const satisfies Record<string, RunJob>;

async function openStore({ store }: StoreJob): Promise<RemoteStore> {
  return await openRemoteStore(store, systemClock);
}

function lastPartOf(name: string): string {
  return name.slice(name.lastIndexOf('/') + 1);
}

async function readTexts(store: RemoteStore, names: readonly string[]): Promise<Map<string, string>> {
  const texts = new Map<string, string>();
  const waiting = [...names];
  const readSome = async (): Promise<void> => {
    for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
      const text = await readText(store, name);
      if (text !== undefined) texts.set(name, text);
    }
  };
  await Promise.all(Array.from({ length: TEXTS_AT_ONCE }, readSome));
  return texts;
}

/** Returns `undefined` if another host has removed the file. */
async function readText(store: RemoteStore, name: string): Promise<string | undefined> {
  const chunks: Uint8Array[] = [];
  try {
    const range = { startByte: 0, lengthBytes: MAX_TEXT_BYTES };
    for await (const chunk of store.read(name, range, signal)) chunks.push(chunk);
  } catch (error) {
    if (error instanceof AgentError && error.code === 'REMOTE_FILE_UNKNOWN') return undefined;
    throw error;
  }
  return Buffer.concat(chunks).toString('utf8');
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
  const { S3Store } = await import('./s3-store.ts');
  return await S3Store.open(settings.s3, clock);
}
