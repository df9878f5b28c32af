import { copyFile, readFile, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Decrypter } from 'age-encryption';
import { describe, expect, test } from 'vitest';
import { markExpired } from '../../../../src/backup/offsite/retention/mark-expired.ts';
import { pruneCopies, type PrunedPieces } from '../../../../src/backup/offsite/retention/prune-copies.ts';
import { listLiveCopies } from '../../../../src/backup/offsite/stored-copies/list-copies.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import type { PieceSummary } from '../../../../src/formats/log/log-piece.ts';
import { makeRecipients } from '../../../support/age-recipients.ts';
import { flipByte } from '../../../support/etcd/damage.ts';
import { entriesIn } from '../../../support/log/followed-member.ts';
import { CLUSTER_ID, sampleEntry, samplePiece } from '../../../support/log/sample-pieces.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { whyNoS3Server } from '../../../support/stores/s3-server.ts';
import { openLog, openLogHost, pieceNamesIn, storePieces } from './log-hosts.ts';
import { ageFiles, idOf, KEEP_ONE, openTestStore, storeCopy } from './signed-copies.ts';

const { signal } = new AbortController();
const keys = await makeRecipients();
const [RECIPIENTS, IDENTITIES] = [[keys.recipients.classic], [keys.identities.classic]];
const KINDS = whyNoS3Server() === undefined ? (['directory', 'S3'] as const) : (['directory'] as const);

/** Pieces of ten entries each, from entry 11 on. */
function tens(count: number): [number, number][] {
  return Array.from({ length: count }, (_, n) => [10 * n + 11, 10 * n + 20]);
}

function rangesOf(pieces: readonly PieceSummary[]): number[][] {
  return pieces.map(({ firstIndex, lastIndex }) => [firstIndex, lastIndex]);
}

function entries(first: number, last: number): unknown[] {
  return Array.from({ length: last - first + 1 }, (_, n) => sampleEntry(first + n));
}

describe.each(KINDS)('the log in a store (%s)', (kind) => {
  test('another host lists the pieces without a key, and reads them with it', async () => {
    await using store = await openTestStore(kind);
    await storePieces(await openLogHost(store.openHost('h1'), RECIPIENTS), tens(40));
    const h2 = await openLogHost(store.openHost('h2'), []);
    const [keyless, log] = [openLog(h2), openLog(h2, IDENTITIES)];
    const pieces = await keyless.list({}, signal);
    expect(rangesOf(pieces)).toEqual(tens(40));
    const { name: _name, sizeBytes: _size, source: _source, ...summary } = samplePiece(11, 20);
    expect(pieces[0]).toMatchObject(summary);
    expect(rangesOf(await keyless.list({ sinceMs: 400_000 }, signal))).toEqual(tens(40).slice(-2));
    expect(rangesOf(await keyless.list({ untilMs: 15_000 }, signal))).toEqual(tens(31));
    expect(await entriesIn(log, await log.list({}, signal))).toEqual(entries(11, 410));
    expect(log.problems).toEqual([]);
    await expect(entriesIn(keyless, pieces)).rejects.toThrow(/is encrypted.*--identity-file/);
    await expect(entriesIn(openLog(h2, [keys.identities.hybrid]), pieces)).rejects.toThrow(
      'none of the 1 secret key',
    );
  });
});

test('after its first line, an object is a file of age', async () => {
  await using store = await openTestStore('directory');
  await storePieces(await openLogHost(store.openHost('h1'), RECIPIENTS), tens(2));
  const object = await readFile(join(store.files, (await pieceNamesIn(store))[1] ?? ''));
  const decrypter = new Decrypter();
  decrypter.addIdentity(keys.identities.classic);
  const content = Buffer.from(await decrypter.decrypt(object.subarray(object.indexOf('\n') + 1)));
  const piece = samplePiece(21, 30);
  const expected = Buffer.concat(await collect(piece.source.read(piece, signal)));
  expect(content.equals(expected)).toBe(true);
});

test('pieces of a stranger and renamed ones are reported, and hide no good piece', async () => {
  await using store = await openTestStore('directory');
  await using foreign = await openTestStore('directory');
  const h1 = await openLogHost(store.openHost('h1'), RECIPIENTS);
  await storePieces(h1, tens(5));
  const [first = ''] = await pieceNamesIn(store);
  await copyFile(join(store.files, first), join(store.files, first.replace('_11-20_', '_1-10_')));
  await writeFile(join(store.files, 'log', 'notes.txt'), 'no piece');
  const stranger = { ...h1, identity: foreign.openHost('h1').identity };
  await storePieces(stranger, [[31, 40], [25, 55], ...tens(25).slice(5)]);
  const log = openLog(h1, IDENTITIES);
  const pieces = await log.list({}, signal);
  expect(rangesOf(pieces)).toEqual(tens(5));
  expect(await entriesIn(log, pieces)).toEqual(entries(11, 60));
  expect(log.problems.join('\n')).toMatch(/is not used: wrong signature[^]*19 more objects/);
});

test('a planted piece in a gap, or a changed byte, ends a read', async () => {
  await using store = await openTestStore('directory');
  await using foreign = await openTestStore('directory');
  const h1 = await openLogHost(store.openHost('h1'), []);
  await storePieces(h1, tens(7).toSpliced(4, 1));
  await storePieces({ ...h1, identity: foreign.openHost('h1').identity }, [[51, 60]]);
  const names = await pieceNamesIn(store);
  for (const path of [names[1], names[6]].map((name = '') => join(store.files, name)))
    await flipByte(path, (await stat(path)).size - 1);
  const log = openLog(h1);
  const pieces = await log.list({}, signal);
  expect(pieces.at(-1)?.lastIndex).toBe(70);
  expect(log.problems[0]).toContain('does not have its SHA-256');
  await expect(entriesIn(log, pieces)).rejects.toMatchObject({
    code: 'LOG_GAP',
    details: { lastIndex: '20' },
  });
  await expect(entriesIn(log, pieces.slice(2))).rejects.toMatchObject({
    code: 'LOG_GAP',
    details: { lastIndex: '50' },
  });
  expect(rangesOf(await log.list({}, signal))).toEqual([
    [11, 20],
    [31, 40],
    [41, 50],
    [61, 70],
  ]);
});

test('a host that only reads the store uploads no piece', async () => {
  await using store = await openTestStore('directory');
  await storeCopy(store.openHost('h1'), { revision: 1 });
  const newHost = await openLogHost(store.openHost('h2'), [], false);
  await expect(storePieces(newHost, tens(1))).rejects.toMatchObject({ code: 'REMOTE_READ_ONLY' });
  expect(await pieceNamesIn(store)).toEqual([]);
});

test('prune removes the pieces before the window, and spares the base of the others', async () => {
  await using store = await openTestStore(KINDS.at(-1) ?? 'directory');
  const h1 = await openLogHost(store.openHost('h1'), []);
  for (const revision of [15, 35, 60]) {
    const takenAt = new Date(revision === 60 ? Date.now() : revision * 1000).toISOString();
    await storeCopy(h1, { revision, consistentIndex: revision, clusterId: CLUSTER_ID, takenAt });
  }
  await markExpired(
    { ...h1, log: silentLog },
    { keep: KEEP_ONE, listed: await listLiveCopies(h1, signal) },
    signal,
  );
  await storePieces(h1, tens(5));
  await ageFiles(store, 25);
  const names = await pieceNamesIn(store);
  await utimes(join(store.files, names[4] ?? ''), new Date(), new Date());
  const prune = async (dryRun: boolean): Promise<unknown> => {
    let pieces: PrunedPieces | undefined;
    const onPieces = (sum: PrunedPieces): void => void (pieces = sum);
    const copies = await pruneCopies(
      h1,
      { keep: KEEP_ONE, dryRun, onRemoved: () => Promise.resolve(), onPieces },
      signal,
    );
    return { pieces, copies: copies.map(({ manifest, fate }) => [manifest.id, fate]) };
  };
  expect(await prune(true)).toMatchObject({ pieces: { count: 2, fate: 'removable' } });
  expect(await pieceNamesIn(store)).toEqual(names);
  expect(await prune(false)).toMatchObject({
    pieces: { count: 2, fate: 'removed' },
    copies: [
      [idOf(60), 'kept'],
      [idOf(35), 'kept'],
      [idOf(15), 'removed'],
    ],
  });
  expect(await pieceNamesIn(store)).toEqual(names.slice(2));
});
