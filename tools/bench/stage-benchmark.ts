import { copyFile, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { memberBuilder } from '../../src/etcd/data-directory/member-builder.ts';
import { etcdBinary, findEtcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { startEtcd } from '../../test/support/etcd/etcd-process.ts';
import { bundledThread } from '../../test/support/thread-programs.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { fillDatabase, LARGE_DATABASE_FLAGS } from './fill-database.ts';
import { measurePairs, timed } from './paired-rounds.ts';
import { settleDisk } from './save-benchmark.ts';

/** Ours changes a few pages. The tool copies and reads the whole file. */
const LIMIT = 0.02;
const MEMBER = { name: 'm1', peerUrl: 'http://127.0.0.1:1' } as const;

/** A received and synced snapshot that becomes the data of a member: by the agent, and by etcd's restore tool. */
export async function benchmarkStage(benchmark: BenchmarkRun): Promise<readonly BenchmarkResult[]> {
  const { sizeMib, rounds, directory, say } = benchmark;
  const snapshot = join(directory, 'filled.db');
  say(`restore-stage: filling a database of ${sizeMib} MiB`);
  await using etcd = await startEtcd({ flags: LARGE_DATABASE_FLAGS });
  await fillDatabase(etcd.endpoint, sizeMib);
  await etcd.ctl('snapshot', 'save', snapshot);
  await etcd.stop();
  const dataDir = join(directory, 'staged');
  const results = await measurePairs(
    rounds,
    {
      ours: () => stageWithLifeboat(snapshot, dataDir),
      theirs: () => stageWithTool(snapshot, dataDir),
    },
    (round, ours, theirs) => {
      say(`restore-stage: round ${round}: ${Math.round(ours)} ms against ${Math.round(theirs)} ms`);
    },
  );
  const pairs = results.map(({ ours, theirs }) => ({ oursMs: ours, theirsMs: theirs }));
  return [{ name: 'restore-stage', limit: LIMIT, pairs }];
}

async function stageWithLifeboat(snapshot: string, dataDir: string): Promise<number> {
  const snapDir = join(dataDir, 'member', 'snap');
  await mkdir(snapDir, { recursive: true });
  await copyFile(snapshot, join(snapDir, 'db'));
  await settleDisk();
  const { name, peerUrl } = MEMBER;
  const cluster = { token: 'bench', members: [{ name, peerUrls: [peerUrl] }] };
  const { signal } = new AbortController();
  const tookMs = await timed(() => memberBuilder(bundledThread)({ dataDir, name, cluster }, signal));
  await rm(dataDir, { recursive: true });
  return tookMs;
}

async function stageWithTool(snapshot: string, dataDir: string): Promise<number> {
  await settleDisk();
  const { name, peerUrl } = MEMBER;
  const flags = ['--name', name, '--data-dir', dataDir, '--initial-cluster', `${name}=${peerUrl}`];
  flags.push('--initial-advertise-peer-urls', peerUrl);
  const tool = findEtcdBinary('etcdutl') ?? etcdBinary('etcdctl');
  const tookMs = await timed(() =>
    execa(tool, ['snapshot', 'restore', snapshot, ...flags], { env: { ETCDCTL_API: '3' } }),
  );
  await rm(dataDir, { recursive: true });
  return tookMs;
}
