import { createHash, randomBytes } from 'node:crypto';
import { readdir, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { KeepPolicy } from '../../../../src/backup/catalog/retention/keep-rules.ts';
import { dataNameOf, manifestNameOf } from '../../../../src/backup/offsite/store/copy-names.ts';
import type { StoreContext } from '../../../../src/backup/offsite/store/offsite-context.ts';
import type { RemoteSettings } from '../../../../src/backup/stores/remote/remote-settings.ts';
import { RemoteCalls } from '../../../../src/backup/stores/thread/remote-calls.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import {
  formatCopyManifest,
  textToSign,
  type CopyManifest,
} from '../../../../src/formats/offsite/copy-manifest.ts';
import { signText } from '../../../../src/mesh/agent-signature.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { MOUNTED } from '../../../support/stores/directory-store-fixture.ts';
import { startS3Server, type S3Server } from '../../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../../support/thread-programs.ts';

export const remoteThread = await bundleRemoteThread();
const { signal } = new AbortController();
const DATA_BYTES = 1000;

export interface TestStore extends AsyncDisposable {
  readonly settings: RemoteSettings;
  /** The directory with the files of the store. An object of the S3 server is a file, too. */
  readonly files: string;
  readonly server?: S3Server;
  openHost(name: string, changes?: Partial<StoreContext['identity']>): StoreContext;
}

/** Opens an empty store of a cluster with the hosts h1 and h2. */
export async function openTestStore(kind: 'directory' | 'S3'): Promise<TestStore> {
  const directory = await temporaryDirectory(MOUNTED);
  const secretFile = join(directory.path, 'secret');
  await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const server = kind === 'S3' ? await startS3Server() : undefined;
  const path = join(directory.path, 'copies');
  const settings =
    server === undefined ? { directory: { path } } : { s3: { ...server.settings, prefix: 'prod' } };
  return {
    settings,
    files: server === undefined ? path : join(server.bucketDirectory, 'prod'),
    ...(server === undefined ? {} : { server }),
    openHost: (self, changes = {}) => {
      const peers = ['h1', 'h2']
        .filter((name) => name !== self)
        .map((name) => ({ name, url: 'ws://[::1]:1' }));
      return {
        store: openCalls(settings),
        identity: { self, peers, secretFile, ...changes },
        lineage: () => 'own',
        clock: systemClock,
      };
    },
    [Symbol.asyncDispose]: async () => {
      await server?.[Symbol.asyncDispose]();
      await directory[Symbol.asyncDispose]();
    },
  };
}

export function openCalls(settings: RemoteSettings): RemoteCalls {
  return new RemoteCalls(remoteThread, settings);
}

export function idOf(revision: number): string {
  return `20261123T143000Z-host-a-r${revision}-0a1b2${revision % 10}`;
}

/** Stores a copy with random data, signed by this host at the time of its clock. */
export async function storeCopy(
  { store, identity, clock }: Omit<StoreContext, 'lineage'>,
  changes: Partial<CopyManifest> & { readonly revision: number },
): Promise<void> {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'data');
  const bytes = randomBytes(DATA_BYTES);
  await writeFile(path, bytes);
  const sha256 = createHash('sha256').update(bytes).digest('hex');
  const at = new Date(clock.now()).toISOString();
  const stored: CopyManifest['stored'] = {
    sizeBytes: DATA_BYTES,
    sha256,
    encoding: ['zstd'],
    by: identity.self,
    at,
  };
  const manifest = { ...sampleManifest({ id: idOf(changes.revision) }), stored, ...changes };
  const signature = await signText(textToSign(manifest), identity);
  const text = formatCopyManifest({ ...manifest, ...(signature === undefined ? {} : { signature }) });
  const data = { name: dataNameOf(manifest), path };
  await store.publishFiles({ data, texts: [{ name: manifestNameOf(manifest.id), text }] }, { signal });
}

/** Keeps the newest copy, apart from those that always stay. */
export const KEEP_ONE: KeepPolicy = { last: 1 };

/** Stores four copies. `KEEP_ONE` does not keep the revisions 1 and 3. */
export async function storeFourCopies(host: StoreContext): Promise<void> {
  await storeCopy(host, { revision: 1 });
  await storeCopy(host, { revision: 2, grade: 'booted' });
  await storeCopy(host, { revision: 3 });
  await storeCopy(host, { revision: 4 });
}

/** Lets all files of the store be older, by its clock. */
export async function ageFiles({ files }: TestStore, hours: number): Promise<void> {
  const time = new Date(systemClock.now() - hours * 3_600_000);
  for (const entry of await readdir(files, { recursive: true, withFileTypes: true })) {
    if (entry.isFile()) await utimes(join(entry.parentPath, entry.name), time, time);
  }
}
