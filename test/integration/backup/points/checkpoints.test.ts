import { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logStartOf } from '../../../../src/backup/catalog/ranking/base-index.ts';
import { readChain, type EntryRun } from '../../../../src/backup/pieces/read-chain.ts';
import type { RunsAfter } from '../../../../src/backup/points/check-ahead.ts';
import { makePointSnapshot } from '../../../../src/backup/points/make-point-snapshot.ts';
import { collect } from '../../../../src/base/tasks/batches.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import type { ReplayTarget } from '../../../../src/host/temporary-etcd/replay-types.ts';
import { followMember } from '../../../support/log/followed-member.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { NEVER, put, startRecording, type Recording } from './recording.ts';

let its: Recording;
let base: SnapshotManifest;
let recorded: EntryRun[];
const doubted: boolean[] = [];

/** An update as Kubernetes sends it, which fails. */
const CONFLICT = {
  compare: [{ key: btoa('key-a'), target: 'MOD', mod_revision: 999 }],
  success: [{ request_put: put('key-conflict') }],
  failure: [{ request_range: { key: btoa('key-a') } }],
};

beforeAll(async () => {
  its = await startRecording();
  await using directory = await temporaryDirectory();
  await using member = followMember(its.member, directory.path);
  await its.call('kv/put', put('first'));
  await member.catchUp();
  base = await its.save();
  const look = async (...calls: (readonly [string, object])[]): Promise<void> => {
    for (const [path, body] of calls) await its.call(path, body);
    // etcd writes its database before a snapshot, so the look need not wait for that.
    await its.member.ctl('snapshot', 'save', `${directory.path}/db`);
    await member.catchUp();
    doubted.push(member.archive.state.doubtedIndex !== undefined);
  };
  await look(['kv/put', put('key-a')], ['kv/put', put('key-b')], ['kv/put', put('key-c')]);
  await look(['kv/put', put('key-d')]);
  await look(['kv/txn', CONFLICT], ['kv/put', put('key-e')], ['kv/put', put('key-f')]);
  await look(['auth/role/add', { name: 'key-role' }]);
  const { source, state } = member.archive;
  const pieces = (await member.pieces()).map((piece) => ({ ...piece, source }));
  recorded = await collect(
    readChain(pieces, { ...logStartOf(base), lastIndex: state.lastIndex ?? 0 }, NEVER),
  );
  await look([
    'kv/txn',
    { success: [{ request_put: put('x') }, { request_range: { key: btoa('x'), revision: 999 } }] },
  ]);
  await its.member.stop();
});

afterAll(() => its[Symbol.asyncDispose]());

/** Replays the log, with other requests in place of those that name these keys. */
async function replay(target: ReplayTarget, others: Record<string, string> = {}, runs = recorded) {
  const requestOf = (key: string) =>
    runs.flatMap(({ entries }) => entries).find(({ request }) => request?.includes(key))?.request;
  const replaced = new Map(Object.entries(others).map(([key, other]) => [requestOf(key), requestOf(other)]));
  const runsAfter: RunsAfter = (afterIndex) =>
    Readable.from(
      runs.map((run) => ({
        ...run,
        entries: run.entries
          .filter(({ index }) => index > afterIndex)
          .map((entry) =>
            replaced.has(entry.request) ? { ...entry, request: replaced.get(entry.request) } : entry,
          ),
      })),
    );
  const point = await makePointSnapshot(its.context, { base, runs: runsAfter(0), runsAfter, target }, NEVER);
  await its.context.catalog.remove(point.id, { force: true });
  return point.replayCheck;
}

test.each<[ReplayTarget, number]>([
  ['end', 4],
  [{ revision: 4 }, 1],
  [{ revision: 7 }, 3],
])('a replay to %o meets %i checkpoint(s), the last one after its target', async (target, checkpoints) => {
  expect(await replay(target)).toMatchObject({ checkpoints, uncheckedEntries: 0 });
});

test.each<[string, ReplayTarget, Record<string, string>]>([
  ['a lost write that a later one makes up for', 'end', { 'key-b': 'nothing', 'key-conflict': 'key-b' }],
  ['a lost write just before the target', { revision: 3 }, { 'key-a': 'nothing' }],
  ['an added write just before the target', { revision: 7 }, { 'key-conflict': 'key-b' }],
  ['a lost role', 'end', { 'key-role': 'nothing' }],
])('%s is a difference', async (_name, target, others) => {
  await expect(replay(target, others)).rejects.toThrow(/the replay .*, but the member/);
  expect(await its.leftovers()).toEqual([]);
});

test('the entries after the last checkpoint are counted', async () => {
  const runs = recorded.map((run, place) => (place < 2 ? run : { ...run, note: { checkpoints: [] } }));
  expect(await replay('end', {}, runs)).toMatchObject({ checkpoints: 2, uncheckedEntries: 4 });
});

test('an older etcd does not replay what it may not know', async () => {
  const runs = recorded.map((run) => ({ ...run, note: { checkpoints: [], etcdVersion: '3.99.0' } }));
  await expect(replay('end', {}, runs)).rejects.toThrow('etcd 3.99.0 logged entry');
});

test('a conflict asks for no new base, but a refused read does, before etcd 3.7', () => {
  expect(doubted).toEqual([false, false, false, false, /^3\.[456]\./.test(base.etcdVersion ?? '')]);
});
