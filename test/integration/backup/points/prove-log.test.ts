import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LogEntry } from '../../../../src/backup/pieces/log-block.ts';
import { proveLog } from '../../../../src/backup/points/prove-log.ts';
import { requestTypeOf } from '../../../../src/etcd/wal/requests/write-kind.ts';
import { lastLogProof } from '../../../../src/formats/snapshot/log-proof.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { testRestore, testRestoreContext } from '../../recovery/test-restore/of.ts';
import { NEVER, put, startRecording, type Recording } from './recording.ts';

let its: Recording;
let base: SnapshotManifest;
let tested: SnapshotManifest;

beforeAll(async () => {
  its = await startRecording();
  await its.call('kv/put', put('first'));
  base = await its.save();
  for (const ID of [1, 2]) await its.call('lease/grant', { ID, TTL: 600 });
  await its.call('auth/user/add', { name: 'app', password: 'secret' });
  await its.call('kv/put', put('second'));
  // etcd 3.4 does not store the index of these.
  await its.call('lease/revoke', { ID: 2 });
  await its.call('lease/grant', { ID: 3, TTL: 600 });
  await its.call('kv/compaction', { revision: 3 });
  tested = await its.save();
});

afterAll(() => its[Symbol.asyncDispose]());

function onProgress(): void {
  // Not tested here.
}

test('the log leads from one snapshot to the next, and the first has nothing to prove', async () => {
  const { source } = await its.piece();
  expect(await proveLog(its.context, { tested, source, onProgress }, NEVER)).toMatchObject({
    outcome: 'passed',
  });
  expect(await proveLog(its.context, { tested: base, source, onProgress }, NEVER)).toMatchObject({
    outcome: 'skipped',
  });
  expect(lastLogProof(await its.context.catalog.list())?.outcome).toBe('passed');
});

test('a log with other keys, leases and users fails the proof, but not the snapshot', async () => {
  const alter = ({ request, ...entry }: LogEntry): LogEntry => {
    const type = request && requestTypeOf({ bytes: request, sizeBytes: request.length });
    const text = request?.toString('latin1').replace('of second', 'of SECOND');
    return {
      ...entry,
      request: text === undefined || type === 8 || type === 1100 ? undefined : Buffer.from(text, 'latin1'),
    };
  };
  const archive = {
    source: (await its.piece(alter)).source,
    state: {},
    doubt: () => undefined,
    lookNow: () => Promise.resolve(),
  };
  const { catalog } = its.context;

  const { report } = await testRestore(testRestoreContext(catalog), { id: tested.id, archive });

  expect(report.logProof?.message).toMatch(
    /HashKV is \d+, expected \d+; \d lease\(s\) differ; .*users or roles differ/,
  );
  expect((await catalog.get(tested.id)).grade).toBe('booted');
  expect(lastLogProof(await catalog.list())?.outcome).toBe('failed');
  expect(await its.leftovers()).toEqual([]);
});
