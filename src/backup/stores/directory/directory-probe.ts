import { randomBytes } from 'node:crypto';
import { access, constants, lstat, opendir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PARTIAL_SUFFIX } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { CHECKED_PREFIX, requireOneReadable, samplesOf } from '../remote/probe-reading.ts';
import { ABANDONED_PROBE_MS, type RemoteStore } from '../remote/remote-store.ts';
import { makeDirectoryBelow } from './mounted-directory.ts';

/** Begins the name of the directory of a probe. No list has hidden names. */
const PROBE_PREFIX = '.probe-';
/** Several writes. A file server has no limit for one request that a larger file would find. */
const PROBE_BYTES = 4 << 20;
const MAX_LISTED_COPIES = 20;

/** Lists some copies, and reads one of their files. Creates nothing. */
export async function probeDirectoryReading(store: RemoteStore, signal: AbortSignal): Promise<void> {
  const directories: string[] = [];
  for await (const entry of (await ifPresent(opendir(join(store.location, CHECKED_PREFIX)))) ?? []) {
    if (entry.isDirectory() && directories.push(`${CHECKED_PREFIX}${entry.name}/`) >= MAX_LISTED_COPIES)
      break;
  }
  const names: string[] = [];
  for (const directory of directories) {
    const files = await store.list(directory, signal);
    names.push(...files.filter(({ problem }) => problem === undefined).map(({ name }) => name));
  }
  const samples = samplesOf(names);
  const [first] = directories;
  // The directories are empty, or they belong to another user.
  if (samples.length === 0 && first !== undefined) await ifPresent(readdir(join(store.location, first)));
  await requireOneReadable(store, samples, { signal });
}

/**
 * Stores a copy in a hidden directory of its own, reads it, and removes the directory. Also removes
 * those of killed probes.
 *
 * @param open - Returns a store in a directory.
 */
export async function probeDirectoryWriting(
  location: string,
  open: (path: string) => RemoteStore,
  signal: AbortSignal,
): Promise<void> {
  // It can have another owner than the directory above it.
  await ifPresent(access(join(location, CHECKED_PREFIX), constants.W_OK));
  const path = join(location, `${PROBE_PREFIX}${randomBytes(8).toString('hex')}${PARTIAL_SUFFIX}`);
  await makeDirectoryBelow(location, path);
  try {
    await removeAbandoned(location, (await lstat(path)).mtimeMs);
    const store = open(path);
    await store.putIfAbsent('source', randomBytes(PROBE_BYTES), signal);
    await store.uploadFile('copy/data', join(path, 'source'), { signal });
    await requireOneReadable(store, ['copy/data'], { signal });
  } finally {
    await rm(path, { recursive: true, force: true });
  }
}

/** @param storeNowMs - By the clock of the file server. */
async function removeAbandoned(location: string, storeNowMs: number): Promise<void> {
  for (const name of await readdir(location)) {
    if (!name.startsWith(PROBE_PREFIX) || !name.endsWith(PARTIAL_SUFFIX)) continue;
    const changedAtMs = (await ifPresent(lstat(join(location, name))))?.mtimeMs ?? storeNowMs;
    if (storeNowMs - changedAtMs < ABANDONED_PROBE_MS) continue;
    await rm(join(location, name), { recursive: true, force: true });
  }
}
