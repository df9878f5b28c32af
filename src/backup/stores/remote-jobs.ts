import { setMaxListeners } from 'node:events';
import { open } from 'node:fs/promises';
import { AgentError, withFileSystemCode } from '../../base/agent-error.ts';
import { systemClock, type Clock } from '../../base/clock.ts';
import { atPath } from '../../base/file-system-error.ts';
import type { OnBytes } from '../../base/hash-file.ts';
import { takeLowestPriority } from '../../base/threads/lowest-priority.ts';
import type { RunJob } from '../../base/threads/serve-thread-job.ts';
import { serveCalls } from '../../base/threads/thread-calls.ts';
import { callUrl } from './call-url.ts';
import { DirectoryStore } from './directory-store.ts';
import type {
  AccessToCheck,
  FilesToPublish,
  FilesToRemove,
  FileToDownload,
  SessionJob,
  StoreAccess,
  StoreJob,
} from './remote-job-types.ts';
import type { RemoteSettings } from './remote-settings.ts';
import type { RemoteStore } from './remote-store.ts';
import { sessionMethods } from './session-methods.ts';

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
  const { S3Store } = await import('./s3-store.ts');
  return await S3Store.open(settings.s3, clock);
}
