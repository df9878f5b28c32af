import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { PARTIAL_SUFFIX } from '../../../../src/base/files/durable-file.ts';
import { memberBuilder } from '../../../../src/etcd/data-directory/member-builder.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { wholeMember } from './whole-member.ts';

// After kill -9, the kernel still has the writes that were not synced. After a power failure, any of them can be missing.
// This test creates such states from the files before and after a build.

const NEVER = new AbortController().signal;
const FIXTURE = join(import.meta.dirname, '..', '..', '..', 'fixtures', 'etcd-3.6.16', 'streamed.db.gz');
const PAGE_BYTES = 4096;
const META_PAGES = 2;
/** In the middle of the fields that a transaction changes in a meta page. */
const TORN_META_BYTES = 48;
const DATABASE = join('snap', 'db');
const CLUSTER = { token: 'new', members: [{ name: 'm1', peerUrls: ['http://10.0.0.1:2380'] }] };

/** The files in `member`, by their path in it. */
type Files = Readonly<Record<string, Buffer>>;
type State = readonly [name: string, files: Files];

function pageOf(file: Buffer, page: number): Buffer {
  return file.subarray(page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
}

/** The states of the database until its meta page is synced. */
function* databaseStates(before: Buffer, after: Buffer): Generator<State> {
  const changed = Array.from({ length: after.length / PAGE_BYTES }, (_, page) => page).filter(
    (page) => !pageOf(before, page).equals(pageOf(after, page)),
  );
  const [meta = 0, ...pages] = changed;
  expect(changed.filter((page) => page < META_PAGES)).toEqual([meta]);
  const withPages = (written: readonly number[], sizeBytes = after.length): Buffer => {
    const file = Buffer.alloc(sizeBytes);
    before.copy(file);
    for (const page of written) pageOf(after, page).copy(pageOf(file, page));
    return file;
  };
  for (const page of pages) {
    yield [`page ${page} is lost`, { [DATABASE]: withPages(pages.filter((other) => other !== page)) }];
    yield [
      `page ${page} and later ones are lost`,
      { [DATABASE]: withPages(pages.filter((other) => other < page)) },
    ];
  }
  yield ['the new size is lost', { [DATABASE]: withPages(pages, before.length) }];
  yield ['the meta page is lost', { [DATABASE]: withPages(pages) }];
  const torn = withPages(pages);
  pageOf(after, meta).copy(pageOf(torn, meta), 0, 0, TORN_META_BYTES);
  yield ['the meta page is torn', { [DATABASE]: torn }];
}

/** The states of a file that is written under a temporary name, synced and renamed. */
function* fileStates(path: string, { [path]: whole = Buffer.alloc(0), ...others }: Files): Generator<State> {
  const partial = path + PARTIAL_SUFFIX;
  yield [`${path} is lost`, others];
  yield [`the content of ${path} is lost`, { ...others, [partial]: Buffer.alloc(whole.length) }];
  yield [`the end of ${path} is lost`, { ...others, [partial]: whole.subarray(0, whole.length / 2) }];
  yield [`the rename of ${path} is lost`, { ...others, [partial]: whole }];
}

async function writeMember(member: string, files: Files): Promise<void> {
  await rm(member, { recursive: true, force: true });
  for (const name of ['snap', 'wal']) await mkdir(join(member, name), { recursive: true });
  for (const [path, bytes] of Object.entries(files)) await writeFile(join(member, path), bytes);
}

async function readMember(member: string): Promise<Files> {
  const files: Record<string, Buffer> = {};
  for (const directory of ['snap', 'wal']) {
    for (const name of await readdir(join(member, directory)))
      files[join(directory, name)] = await readFile(join(member, directory, name));
  }
  return files;
}

test('a build can be repeated after a power failure lost writes', { timeout: 120_000 }, async () => {
  await using scratch = await temporaryDirectory();
  const [dataDir, member] = [scratch.path, join(scratch.path, 'member')];
  const buildFrom = async (files: Files) => {
    await writeMember(member, files);
    await memberBuilder(bundledThread)(
      { dataDir, name: 'm1', cluster: CLUSTER, raiseRevisionTo: 5000 },
      NEVER,
    );
    return { ...(await wholeMember(dataDir)), paths: Object.keys(await readMember(member)) };
  };
  const snapshot = gunzipSync(await readFile(FIXTURE));
  const expected = await buildFrom({ [DATABASE]: snapshot });
  const built = await readMember(member);
  const { [DATABASE]: database = Buffer.alloc(0), ...others } = built;
  const states = [
    ...databaseStates(snapshot, database),
    ...Object.keys(others).flatMap((path) => [...fileStates(path, built)]),
  ];
  expect(states.length).toBeGreaterThanOrEqual(15);
  for (const [name, files] of states)
    expect({ name, ...(await buildFrom(files)) }).toEqual({ name, ...expected });
});
