import { randomInt } from 'node:crypto';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { findBucket, rootBucket } from '../../../../src/etcd/bbolt/bucket.ts';
import { entries } from '../../../../src/etcd/bbolt/cursor.ts';
import { openPageFile } from '../../../../src/etcd/bbolt/page-file.ts';
import {
  verifyKeyspace,
  type KeyspaceVerification,
} from '../../../../src/etcd/mvcc/verify/verify-keyspace.ts';
import { RUNS_ALL } from '../../../support/all-cases.ts';
import { snapshotStatus } from '../../../support/etcd/restore-snapshot.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const FIXTURE = join(import.meta.dirname, '..', '..', '..', 'fixtures', 'etcd-3.6.16', 'copied.db.gz');
const CHANGES = RUNS_ALL ? 20_000 : 5000;
const TOOL_CHANGES = 200;
const PAGE_BYTES = 4096;
const REFUSALS = ['SNAPSHOT_DAMAGED', 'SNAPSHOT_NOT_A_DATABASE'];

/** Names of buckets, and every key and value of them, in order. */
function contentOf(path: string): string {
  using file = openPageFile(path);
  const root = rootBucket(file);
  return [...entries(root)]
    .flatMap(({ key: name }) => {
      const bucket = findBucket(root, name.toString('latin1'));
      const inside = bucket === undefined ? [] : [...entries(bucket)];
      return [name, ...inside.flatMap(({ key, value }) => [key, value])];
    })
    .map((bytes) => bytes.toString('hex'))
    .join(' ');
}

async function verificationOf(path: string): Promise<KeyspaceVerification | string> {
  try {
    return await verifyKeyspace(path, { withStatus: true });
  } catch (error) {
    return error instanceof AgentError ? error.code : String(error);
  }
}

type Outcome = 'refused' | 'found' | 'by HashKV' | 'by hash' | 'no content' | 'missed';

/**
 * Returns how the verification detects a changed byte. The structure does not show a changed key or
 * value, or a reference to a page from an older state. The hashes detect those changes, and so do
 * the trailer and the SHA-256 in the manifest.
 */
async function outcomeOf(path: string, sound: KeyspaceVerification, content: string): Promise<Outcome> {
  const verification = await verificationOf(path);
  if (typeof verification === 'string') return REFUSALS.includes(verification) ? 'refused' : 'missed';
  if (verification.findingCount > 0) return 'found';
  // HashKV covers only the keyspace, and excludes superseded changes.
  const told = hashThatDiffers(verification, sound) ?? 'no content';
  return (contentOf(path) !== content) === (told !== 'no content') ? told : 'missed';
}

function hashThatDiffers(
  verification: KeyspaceVerification,
  sound: KeyspaceVerification,
): Outcome | undefined {
  if (verification.hashKv?.hash !== sound.hashKv?.hash) return 'by HashKV';
  return verification.status?.hash === sound.status?.hash ? undefined : 'by hash';
}

test(`of ${CHANGES} changed bytes none crashes the verification, and every change of the content is reported`, async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'db');
  const original = gunzipSync(readFileSync(FIXTURE));
  writeFileSync(path, original);
  const content = contentOf(path);
  const sound = await verifyKeyspace(path, { withStatus: true });
  const seed = randomInt(2 ** 31);
  const change = fc.tuple(fc.nat(original.length - 1), fc.integer({ min: 1, max: 255 }));
  const seen = new Map<Outcome, string[]>();
  const file = openSync(path, 'r+');
  try {
    for (const [at, mask] of fc.sample(change, { numRuns: CHANGES, seed })) {
      writeSync(file, Uint8Array.of((original[at] ?? 0) ^ mask), 0, 1, at);
      const outcome = await outcomeOf(path, sound, content);
      seen.set(outcome, (seen.get(outcome) ?? []).concat(`byte ${at} ^ ${mask}`));
      writeSync(file, original, at, 1, at);
    }
  } finally {
    closeSync(file);
  }
  expect({ seed, missed: seen.get('missed') }).toEqual({ seed, missed: undefined });
  for (const outcome of ['found', 'by HashKV', 'by hash', 'no content'] as const) {
    expect(seen.get(outcome)?.length ?? 0).toBeGreaterThan(CHANGES / 200);
  }
  expect(await verifyKeyspace(path, { withStatus: true })).toEqual(sound);
}, 180_000);

test('the verification refuses every file that the etcd tool refuses', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'db');
  const original = gunzipSync(readFileSync(FIXTURE));
  const pages = Array.from(
    { length: Math.floor(original.length / PAGE_BYTES) },
    (_, page) => page * PAGE_BYTES,
  );
  // The positions of headers and elements, because the tool detects damage only there.
  const where = fc.tuple(fc.constantFrom(...pages), fc.nat(120)).map(([page, offset]) => page + offset);
  let refusals = 0;
  for (const [at, mask] of fc.sample(fc.tuple(where, fc.integer({ min: 1, max: 255 })), TOOL_CHANGES)) {
    const bytes = Buffer.from(original);
    bytes.writeUInt8(bytes.readUInt8(at) ^ mask, at);
    writeFileSync(path, bytes);
    if (await isAcceptedByTool(path)) continue;
    refusals += 1;
    const verification = await verificationOf(path);
    expect({
      at,
      mask,
      isRefused: typeof verification === 'string' || verification.findingCount > 0,
    }).toEqual({
      at,
      mask,
      isRefused: true,
    });
  }
  expect(refusals).toBeGreaterThan(TOOL_CHANGES / 20);
}, 180_000);

/** A tool that hangs counts as a refusal. Older tools follow a loop of pages forever. */
async function isAcceptedByTool(path: string): Promise<boolean> {
  try {
    await snapshotStatus(path, { timeoutMs: 3000 });
    return true;
  } catch {
    return false;
  }
}
