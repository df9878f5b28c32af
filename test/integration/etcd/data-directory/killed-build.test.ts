import { copyFile, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { execa } from 'execa';
import { expect, test } from 'vitest';
import type { MemberToBuild } from '../../../../src/etcd/data-directory/build-member.ts';
import { memberBuilder } from '../../../../src/etcd/data-directory/member-builder.ts';
import { raftSnapshotName } from '../../../../src/etcd/wal/write/raft-snapshot.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bundledThread } from '../../../support/thread-programs.ts';
import { wholeMember } from './whole-member.ts';

const NEVER = new AbortController().signal;
const FIXTURE = join(import.meta.dirname, '..', '..', '..', 'fixtures', 'etcd-3.6.16', 'streamed.db.gz');
/** The system calls that change a file or make a change durable. */
const CALLS = ['pwrite64', 'write', 'ftruncate', 'fsync', 'rename'];
const MEMBERS = [{ name: 'm1', peerUrls: ['http://10.0.0.1:2380'] }];

const tracing = await execa('strace', ['-o', '/dev/null', 'true'], { reject: false });
const why = tracing.exitCode === 0 ? '' : ' (skipped: strace does not work here)';

interface KillPoint {
  readonly paths: readonly string[];
  readonly call: string;
  readonly count: number;
}

/** Starts the job in a process that strace kills at a call for one of the files. Returns whether it was killed. */
async function buildAndKill(root: string, member: MemberToBuild, at: KillPoint): Promise<boolean> {
  const program = join(root, 'main.cjs');
  await writeFile(join(root, 'thread.cjs'), String(bundledThread.code));
  const job = JSON.stringify({ workerData: { job: 'build-member', params: member } });
  await writeFile(program, `new (require('worker_threads').Worker)(__dirname + '/thread.cjs', ${job})`);
  const { signal, exitCode, all } = await execa(
    'strace',
    [
      ...['-f', '-qq', '-o', '/dev/null', ...at.paths.flatMap((path) => ['-P', path])],
      ...['-e', `trace=${at.call}`, '-e', `inject=${at.call}:signal=SIGKILL:when=${at.count}`],
      ...[process.execPath, program],
    ],
    // strace counts the calls of each thread. With one thread for files, their order is fixed.
    { reject: false, all: true, env: { UV_THREADPOOL_SIZE: '1' } },
  );
  if (signal === 'SIGKILL' || exitCode === 137) return true;
  expect(all).toBe('');
  return false;
}

test.skipIf(why !== '')(
  `a build that is killed at any write or sync can be repeated${why}`,
  { timeout: 180_000 },
  async () => {
    await using scratch = await temporaryDirectory();
    const snapshot = join(scratch.path, 'snapshot.db');
    await writeFile(snapshot, gunzipSync(await readFile(FIXTURE)));
    const member = {
      dataDir: join(scratch.path, 'data'),
      name: 'm1',
      cluster: { token: 'new', members: MEMBERS },
      raiseRevisionTo: 5000,
    };
    const [snapDir, walDir] = ['snap', 'wal'].map((name) => join(member.dataDir, 'member', name)) as [
      string,
      string,
    ];
    const freshSnapshot = async (): Promise<void> => {
      await rm(member.dataDir, { recursive: true, force: true });
      await mkdir(snapDir, { recursive: true });
      await copyFile(snapshot, join(snapDir, 'db'));
    };
    await freshSnapshot();
    const build = memberBuilder(bundledThread);
    await build(member, NEVER);
    const expected = await wholeMember(member.dataDir);

    const raftSnapshot = join(snapDir, `${raftSnapshotName([{ id: '', ...MEMBERS[0] } as never])}.partial`);
    const segment = join(walDir, `${'0'.repeat(16)}-${'0'.repeat(16)}.wal.partial`);
    // The log and the raft snapshot are written by another thread than the database.
    const files = [
      [join(snapDir, 'db')],
      [raftSnapshot, segment, snapDir, walDir, join(member.dataDir, 'member'), member.dataDir],
    ];
    let kills = 0;
    for (const [paths, call] of files.flatMap((each) => CALLS.map((name) => [each, name] as const))) {
      for (let count = 1; ; count += 1) {
        await freshSnapshot();
        const at = { paths, call, count };
        if (!(await buildAndKill(scratch.path, member, at))) break;
        kills += 1;
        await build(member, NEVER);
        expect({ at, ...(await wholeMember(member.dataDir)) }).toEqual({ at, ...expected });
      }
    }
    expect(kills).toBeGreaterThanOrEqual(15);
  },
);
