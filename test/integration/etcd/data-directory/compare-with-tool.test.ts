import { copyFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import { memberBuilder } from '../../../../src/etcd/data-directory/member-builder.ts';
import type { NewCluster } from '../../../../src/etcd/data-directory/restored-cluster.ts';
import { etcdBinary, findEtcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { snapshotStatus } from '../../../support/etcd/restore-snapshot.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { randomFrom, writeAtRandom } from './random-writes.ts';
import { wholeMember, type WholeMember } from './whole-member.ts';

// Compares the data directories of restored members with those of etcd's own restore tool, for random databases.
// LIFEBOAT_RANDOM_DATABASES sets their number.

const DATABASES = Number(process.env['LIFEBOAT_RANDOM_DATABASES'] ?? 4);
/** A new etcd starts after this number of databases, so that some are small. */
const DATABASES_PER_ETCD = 10;
const NEVER = new AbortController().signal;
const build = memberBuilder(bundledThread);

const { stdout } = await execa(etcdBinary('etcd'), ['--version']);
const is34 = stdout.includes('etcd Version: 3.4');

test(
  `${DATABASES} random databases are restored as by etcd's own tool`,
  { timeout: 30_000 + DATABASES * 5000 },
  async () => {
    for (let first = 0; first < DATABASES; first += DATABASES_PER_ETCD) {
      await using etcd = await startEtcd();
      for (let seed = first; seed < Math.min(first + DATABASES_PER_ETCD, DATABASES); seed += 1) {
        await using scratch = await temporaryDirectory();
        const snapshotPath = join(scratch.path, 'snapshot.db');
        await writeAtRandom(etcd.endpoint, randomFrom(seed));
        await etcd.ctl('snapshot', 'save', snapshotPath);
        const restoring = restoringAtRandom(scratch.path, snapshotPath, seed);
        const [built = fail(), again] = await restoreTwice(restoring);
        const expected = withoutDefects(await restoreByTool(restoring), built);
        expect({ seed, built, again }).toEqual({ seed, built: expected, again: expected });
      }
    }
  },
);

function fail(): never {
  throw new Error('nothing was built');
}

interface Restoring {
  readonly root: string;
  readonly snapshotPath: string;
  readonly cluster: NewCluster;
  readonly name: string;
  readonly separateWal: boolean;
  readonly bump: number;
}

function restoringAtRandom(root: string, snapshotPath: string, seed: number): Restoring {
  const random = randomFrom(seed);
  const members = Array.from({ length: 1 + random(7) }, (_, index) => ({
    name: `m${index + 1}`,
    peerUrls: Array.from({ length: 1 + random(2) }, (__, url) => `http://10.0.${url}.${index}:2380`),
  }));
  return {
    root,
    snapshotPath,
    cluster: { token: `token-${seed}`, members },
    name: `m${1 + random(members.length)}`,
    separateWal: random(2) === 0,
    // The tool of 3.4.23 cannot raise the revision.
    bump: is34 || random(2) === 0 ? 0 : 1 + random(1_000_000),
  };
}

async function restoreByTool({ root, snapshotPath, cluster, ...member }: Restoring): Promise<WholeMember> {
  const [dataDir, walDir] = [join(root, 'tool'), join(root, 'tool-wal')];
  const pairs = cluster.members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`));
  const own = pairs.filter((pair) => pair.startsWith(`${member.name}=`));
  const flags = [
    ...[`--name=${member.name}`, `--data-dir=${dataDir}`, `--initial-cluster=${pairs.join(',')}`],
    `--initial-cluster-token=${cluster.token}`,
    `--initial-advertise-peer-urls=${own.map((pair) => pair.slice(member.name.length + 1)).join(',')}`,
    ...(member.separateWal ? [`--wal-dir=${walDir}`] : []),
    ...(member.bump === 0 ? [] : [`--bump-revision=${member.bump}`, '--mark-compacted']),
  ];
  const tool = findEtcdBinary('etcdutl') ?? etcdBinary('etcdctl');
  await execa(tool, ['snapshot', 'restore', snapshotPath, ...flags], { env: { ETCDCTL_API: '3' } });
  return await wholeMember(dataDir, member.separateWal ? walDir : undefined);
}

/** Returns the results of the first build, and of the same build again. */
async function restoreTwice(restoring: Restoring): Promise<WholeMember[]> {
  const { root, snapshotPath, cluster, name, separateWal, bump } = restoring;
  const dataDir = join(root, 'ours');
  const walDir = separateWal ? join(root, 'our-wal') : undefined;
  await mkdir(join(dataDir, 'member', 'snap'), { recursive: true });
  await copyFile(snapshotPath, join(dataDir, 'member', 'snap', 'db'));
  // The tool adds to the revision of the newest entry in the file.
  const { revision } = (await snapshotStatus(snapshotPath)) as { readonly revision: number };
  const raiseRevisionTo = bump === 0 ? undefined : revision + bump;
  const results: WholeMember[] = [];
  while (results.length < 2) {
    await build({ dataDir, walDir, name, cluster, raiseRevisionTo }, NEVER);
    results.push(await wholeMember(dataDir, walDir));
  }
  // Fails unless `Tx.Check` of bbolt is clean, which is also what `bbolt check` runs.
  await snapshotStatus(join(dataDir, 'member', 'snap', 'db'));
  return results;
}

/**
 * Returns the result of etcd's tool with the known defects of 3.4 corrected: it keeps the members of the old cluster in the
 * database, and writes neither the term nor the members of the snapshot record.
 */
function withoutDefects(tool: WholeMember, ours: WholeMember): WholeMember {
  if (!is34) return tool;
  const { members = {}, members_removed = {}, meta } = ours.buckets;
  return {
    ...tool,
    buckets: {
      ...tool.buckets,
      members,
      members_removed,
      meta: { ...tool.buckets['meta'], term: meta?.['term'] ?? '' },
    },
    records: [...tool.records.slice(0, -1), ours.records.at(-1) ?? ''],
  };
}
