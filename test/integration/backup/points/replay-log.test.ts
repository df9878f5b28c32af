import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { makePointSnapshot } from '../../../../src/backup/points/make-point-snapshot.ts';
import { replayLog } from '../../../../src/backup/points/replay-log.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { compactionRequest } from '../../../../src/etcd/wal/requests/encode-request.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import type { ReplayRun } from '../../../../src/host/temporary-etcd/replay-types.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { testVerifier } from '../../../support/thread-programs.ts';
import { dataOf, NEVER, put, runsAfter, startRecording, type Recording } from './recording.ts';

let its: Recording;
let piece: Piece;
/** `middle` is taken right after a write, and between two marks. */
let [base, middle, last] = [] as unknown as [SnapshotManifest, SnapshotManifest, SnapshotManifest];
let lastIndex: number;

beforeAll(async () => {
  its = await startRecording(['--max-txn-ops=500', '--max-request-bytes=4000000']);
  await its.call('kv/put', put('first'));
  base = await its.save();
  await its.call('lease/grant', { ID: 7, TTL: 600 });
  await its.call('kv/put', put('leased', { lease: 7 }));
  await its.call('kv/put', put('large', { value: btoa('x'.repeat(2_500_000)) }));
  await its.call('kv/txn', {
    success: Array.from({ length: 300 }, (_, n) => ({ request_put: put(`t${n}`) })),
  });
  await its.call('kv/compaction', { revision: 4 });
  await its.look();
  for (let n = 0; n < 20; n += 1)
    await its.call('kv/deleterange', { key: btoa(n % 7 === 0 ? `t${n}` : 'none') });
  await its.call('auth/user/add', { name: 'before', password: 'secret' });
  await its.call('lease/revoke', { ID: 7 });
  middle = await its.save();
  await its.call('lease/grant', { ID: 8, TTL: 600 });
  await its.call('auth/user/add', { name: 'after', password: 'secret' });
  await its.call('kv/put', put('later'));
  await its.call('maintenance/alarm', { action: 'ACTIVATE', alarm: 'NOSPACE', memberID: '7' });
  await its.call('kv/put', put('refused'));
  await its.call('kv/deleterange', { key: btoa('later') });
  await its.call('kv/compaction', { revision: middle.revision + 2 });
  last = await its.save();
  piece = await its.piece();
  lastIndex = piece.lastIndex;
  await its.member.stop();
});

afterAll(() => its[Symbol.asyncDispose]());

async function* changed(change: (run: ReplayRun) => ReplayRun): AsyncGenerator<ReplayRun> {
  for await (const run of runsAfter(base, piece)) yield change(run);
}

async function factsOf({ id }: SnapshotManifest): ReturnType<typeof testVerifier.readFactsAndMembers> {
  return await testVerifier.readFactsAndMembers(its.context.catalog.pathOf(id), NEVER);
}

test('an entry of the log becomes a verified snapshot, once', async () => {
  const make = (): Promise<SnapshotManifest> =>
    makePointSnapshot(
      its.context,
      { base, runs: runsAfter(base, piece), target: { index: lastIndex } },
      NEVER,
    );
  const point = await make();

  expect(dataOf(point)).toEqual(dataOf(last));
  expect(point).toMatchObject({ grade: 'hashed', consistentIndex: lastIndex, clusterId: base.clusterId });
  expect(Date.parse(point.takenAt)).toBe(piece.lastMs);
  const [made, real] = [await factsOf(point), await factsOf(last)];
  expect([made.membership, made.facts.auth]).toEqual([real.membership, real.facts.auth]);
  expect(await its.context.catalog.verifiedFiles.findRecent(point)).toBeDefined();
  expect((await its.context.catalog.verify(point.id, NEVER)).grade).toBe('hashed');
  expect((await make()).id).toBe(point.id);
  expect(await its.leftovers()).toEqual([]);
});

test('a revision ends with its write, also without marks and with a gap after it', async () => {
  async function* runs(): AsyncGenerator<ReplayRun> {
    yield* changed(({ entries }) => ({ entries }));
    throw new AgentError('LOG_GAP', 'no more');
  }
  const point = await makePointSnapshot(
    its.context,
    { base, runs: runs(), target: { revision: middle.revision } },
    NEVER,
  );

  expect(dataOf(point)).toEqual(dataOf(middle));
  expect(point.consistentIndex).toBe(middle.consistentIndex);
  expect((await factsOf(point)).facts.auth).toEqual((await factsOf(middle)).facts.auth);
  await using restored = await startRestored(its.context.catalog.pathOf(point.id), { skipHashCheck: false });
  expect(await restored.ctl('get', 'first', '--print-value-only')).toBe('value of first');
  const next = { base: point, runs: runsAfter(point, piece), target: 'end' } as const;
  expect(dataOf(await makePointSnapshot(its.context, next, NEVER))).toEqual(dataOf(last));
});

test('rounds give the same data, and the end of a member log is not taken for committed', async () => {
  const runs = changed((run) => ({ ...run, mayBeUncommitted: (run.revisionAtMost ?? 0) > middle.revision }));
  await using replayed = await replayLog(its.context, { base, runs, target: 'end', roundBytes: 1e6 }, NEVER);

  expect(replayed).toMatchObject({ index: lastIndex, committedRevision: middle.revision });
  expect((await testVerifier.verifyKeyspace(replayed.database, { signal: NEVER })).hashKv).toEqual(
    last.hashKv,
  );
});

test('the end of a member log needs no etcd, unless it has a request', async () => {
  const context = { ...its.context, launch: { searchPath: '' }, isForRestore: true };
  const index = (last.consistentIndex ?? 0) + 1;
  async function* runs(request: Buffer | undefined): AsyncGenerator<ReplayRun> {
    const entries = [undefined, request].map((each, n) => ({ index: index + n, term: 9, request: each }));
    yield await Promise.resolve({ entries, mayBeUncommitted: true });
  }
  const { revision } = last;

  await using replayed = await replayLog(
    context,
    { base: last, runs: runs(undefined), target: 'end' },
    NEVER,
  );
  expect(replayed).toMatchObject({ index: index + 1, term: 9, revision, committedRevision: revision });
  const { facts, hashKv } = await testVerifier.verifyKeyspace(replayed.database, { signal: NEVER });
  expect([facts?.consistentIndex, hashKv]).toEqual([index + 1, last.hashKv]);

  const withRequest = { base: last, runs: runs(compactionRequest(revision)), target: 'end' } as const;
  await expect(replayLog(context, withRequest, NEVER)).rejects.toThrow('no program for etcd');
});

test('the hook after a round sees all changes of the round', async () => {
  const rounds: number[][] = [];
  const onRound: Parameters<typeof replayLog>[1]['onRound'] = async ({
    database,
    afterRevision,
    revision,
  }) => {
    rounds.push([(await testVerifier.readFacts(database, NEVER)).compactRevision, afterRevision, revision]);
  };
  const replay = { base, runs: runsAfter(base, piece), target: 'end', roundBytes: 1e6, onRound } as const;
  await using _ = await replayLog(its.context, replay, NEVER);

  expect(rounds).toEqual([
    [2, 2, 5],
    [5, 5, last.revision],
  ]);
});

test('a replay that fails says why, and leaves nothing behind', async () => {
  const make = (point: Omit<Parameters<typeof replayLog>[1], 'base'>, signal = NEVER): Promise<unknown> =>
    makePointSnapshot(its.context, { base, ...point }, signal);
  const lowMarks = changed((run) => ({ ...run, revisionAtMost: 3 }));
  await expect(make({ runs: lowMarks, target: 'end' })).rejects.toMatchObject({ code: 'REPLAY_MISMATCH' });
  await expect(make({ runs: runsAfter(base, piece), target: { revision: 99 } })).rejects.toThrow(
    `cannot reach revision 99: the log ends at entry ${lastIndex}, revision ${last.revision}`,
  );
  await expect(make({ runs: runsAfter(base, piece), target: { revision: 1 } })).rejects.toThrow(
    'the snapshot is already',
  );
  await expect(make({ runs: runsAfter(middle, piece), target: 'end' })).rejects.toMatchObject({
    code: 'LOG_GAP',
  });

  const abort = new AbortController();
  const aborted = make({ runs: runsAfter(base, piece), target: 'end' }, abort.signal).catch(
    (error: unknown) => error,
  );
  await expect
    .poll(async () => (await its.leftovers()).some((name) => name.endsWith('etcd.log')), { interval: 1 })
    .toBe(true);
  abort.abort(new AgentError('CANCELLED', 'enough'));
  expect(await aborted).toMatchObject({ code: 'CANCELLED' });
  expect(await its.leftovers()).toEqual([]);
});

test('writes are replayed with the rights of their users, also in a later round', async () => {
  await using own = await startRecording();
  for (const name of ['root', 'app']) {
    await own.call('auth/user/add', { name, password: 'secret' });
    await own.call('auth/role/add', { name });
    await own.call('auth/user/grant', { user: name, role: name });
  }
  await own.call('auth/role/grant', { name: 'app', perm: { permType: 'WRITE', key: btoa('allowed') } });
  const first = await own.save();
  const login = async (name: string): Promise<string | undefined> =>
    (await own.call('auth/authenticate', { name, password: 'secret' }))['token'];
  await own.call('auth/enable', {});
  const token = await login('app');
  for (const key of ['allowed', 'denied', 'allowed']) await own.call('kv/put', put(key), token);
  await own.call('auth/disable', {}, await login('root'));
  const second = await own.save();
  const runs = async function* (): AsyncGenerator<ReplayRun> {
    for await (const { entries } of runsAfter(first, await own.piece())) {
      yield { entries: entries.slice(0, 2) };
      yield { entries: entries.slice(2) };
    }
  };
  await using replayed = await replayLog(
    own.context,
    { base: first, runs: runs(), target: 'end', roundBytes: 1 },
    NEVER,
  );

  expect(second.revision).toBe(3);
  expect((await testVerifier.verifyKeyspace(replayed.database, { signal: NEVER })).hashKv).toEqual(
    second.hashKv,
  );
});
