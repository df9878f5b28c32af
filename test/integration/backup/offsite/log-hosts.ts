import { readdir } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { onTestFinished } from 'vitest';
import { ChainUpload } from '../../../../src/backup/offsite/log-upload/chain-upload.ts';
import { PieceStore } from '../../../../src/backup/offsite/log-upload/piece-store.ts';
import type { OffsiteContext, StoreContext } from '../../../../src/backup/offsite/store/offsite-context.ts';
import { openStoredLog, type StoredLog } from '../../../../src/backup/offsite/stored-log/stored-log.ts';
import { readPiece } from '../../../../src/backup/pieces/piece-file.ts';
import { ifPresent } from '../../../../src/base/files/if-present.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import { CLUSTER_ID, samplePiece } from '../../../support/log/sample-pieces.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { openClaim } from '../../../support/stores/offsite-host.ts';
import { remoteThread, type TestStore } from './signed-copies.ts';

const { signal } = new AbortController();

/** Returns a host that may write to the store, unless it has no claim and the store is in use. */
export async function openLogHost(
  host: StoreContext,
  recipients: readonly string[],
  isOwner = true,
): Promise<OffsiteContext> {
  const opened = await openTestCatalog();
  onTestFinished(() => opened[Symbol.asyncDispose]());
  return {
    ...host,
    ...(await openClaim({ isOwner })),
    catalog: opened.catalog,
    threadProgram: remoteThread,
    recipients,
  };
}

export function openLog(context: OffsiteContext, identities: readonly string[] = []): StoredLog {
  const log = openStoredLog({ context, identities });
  onTestFinished(() => log.close());
  return log;
}

/** Stores a `samplePiece` for each range of entries. */
export async function storePieces(
  context: OffsiteContext,
  ranges: readonly (readonly [number, number])[],
  lacksRevision = false,
): Promise<void> {
  const store = new PieceStore(context, 1000);
  const upload = new ChainUpload({ clusterId: CLUSTER_ID }, { blocksAfter: () => blocksOf(1, 1) });
  try {
    for (const [first, last] of ranges)
      upload.learn(await store.put(upload, await collect(blocksOf(first, last, lacksRevision)), signal));
  } finally {
    await store.close();
  }
}

async function* blocksOf(firstIndex: number, lastIndex: number, lacksRevision = false) {
  const piece = samplePiece(firstIndex, lastIndex, { lacksRevision });
  for await (const { block } of readPiece(piece.source.read(piece, signal))) yield block;
}

/** Returns the names of the objects of the log, the oldest first. */
export async function pieceNamesIn({ files }: TestStore): Promise<string[]> {
  const entries = await ifPresent(readdir(join(files, 'log'), { recursive: true, withFileTypes: true }));
  return (entries ?? [])
    .filter((entry) => entry.isFile() && !entry.name.startsWith('.'))
    .map(({ parentPath, name }) => relative(files, join(parentPath, name)))
    .sort();
}
