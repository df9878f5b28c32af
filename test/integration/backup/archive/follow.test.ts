import { randomBytes } from 'node:crypto';
import { cp, readdir, rename, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it } from 'vitest';
import { chainsIn } from '../../../../src/backup/archive/piece-retention.ts';
import { StoredPieces } from '../../../../src/backup/archive/stored-pieces.ts';
import { WriteTimes } from '../../../../src/backup/changes/log-marks.ts';
import { markedTimes, stretchesOf } from '../../../../src/backup/pieces/coverage.ts';
import type { LogBlock } from '../../../../src/backup/pieces/log-block.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { compareHistories } from '../../../../src/formats/cluster/history.ts';
import { openLinksOf } from '../../../../src/host/procfs/open-file-scan.ts';
import { collectLog } from '../../../support/control-agent.ts';
import { startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { putMany } from '../../../support/etcd/put-many.ts';
import { freePorts } from '../../../support/free-port.ts';
import { followMember, keysIn } from '../../../support/log/followed-member.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const { signal } = new AbortController();

/** Starts another etcd with the addresses and the directory of a stopped one, and so with its IDs. */
async function startInPlaceOf(etcd: RunningEtcd, ...flags: string[]): Promise<RunningEtcd> {
  return await startEtcd({ dataDir: etcd.dataDir, clientUrl: etcd.endpoint, peerUrl: etcd.peerUrl, flags });
}

async function filesIn(directory: string): Promise<string[]> {
  const names = await readdir(directory, { recursive: true });
  return names.filter((name) => /\.(open|piece)$/.test(name)).map((name) => join(directory, name));
}

describe('following the log of one member', () => {
  it('warns of a missing WAL only while etcd runs, because a new host has none', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    const [port = 0] = await freePorts(1);
    const loggedBy = async (endpoint: string): Promise<string[]> => {
      const lines: string[] = [];
      let waits = 0;
      const sleep = (_ms: number, closing?: AbortSignal): Promise<void> => {
        waits += 1;
        return systemClock.sleep(1, closing);
      };
      const options = { log: collectLog(lines), clock: { now: Date.now, sleep } };
      await using member = followMember({ endpoint, dataDir: directory.path }, directory.path, options);
      await expect.poll(() => waits, { timeout: 30_000 }).toBeGreaterThan(5);
      expect(member.archive.state.problem).toContain('ENOENT');
      return [...lines];
    };

    expect(await loggedBy(`http://127.0.0.1:${port}`)).toEqual([]);
    expect(await loggedBy(etcd.endpoint)).toEqual(['warn cannot follow the log of the member; retrying']);
  });

  it('stores each write with its time and revision, also the last one, and holds no file of etcd', async () => {
    await using directory = await temporaryDirectory();
    const walDir = join(directory.path, 'wal');
    await using etcd = await startEtcd({ flags: ['--wal-dir', walDir] });
    await using member = followMember(etcd, directory.path, { walDir });
    const { archive } = member;
    await member.catchUp();
    const blocks: LogBlock[] = [];
    archive.onAppended((_chain, block) => {
      blocks.push(block);
    });
    const before = archive.state;
    await etcd.ctl('put', 'key-a', '1');
    const writtenMs = Date.now();
    await member.catchUp();

    const { revision, raftAppliedIndex, clusterId } = await member.client.status(signal);
    expect(blocks.at(-1)).toMatchObject({ lastIndex: raftAppliedIndex, revisionAtMost: revision });
    expect(blocks.at(-1)?.atMs).toBeGreaterThanOrEqual(writtenMs);
    expect(archive.state.chain).toEqual({ clusterId, origin: expect.stringMatching(/^\w{64}$/) as string });
    expect(await keysIn(archive.source, await member.pieces())).toEqual(['key-a']);
    const read = [];
    for await (const block of archive.blocksAfter({ clusterId }, before.lastIndex ?? 0, signal))
      read.push(block);
    expect(read).toEqual(blocks);
    const links = openLinksOf(process.pid);
    expect(links === 'unreadable' ? links : links.filter(({ path }) => path.startsWith(walDir))).toEqual([]);
    const [file = ''] = await filesIn(directory.path);
    expect((await stat(file)).mode & 0o777).toBe(0o600);

    // A member that is down is as quiet as an idle one, but proves nothing.
    const { lookedAtMs } = archive.state;
    await etcd.stop('SIGKILL');
    await member.look();
    expect(archive.state).toMatchObject({ lookedAtMs, problem: 'the member does not answer' });
  });

  it('goes on in the next segment, and leaves a gap where etcd has removed one', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    const [walDir, late] = [join(etcd.dataDir, 'member', 'wal'), join(directory.path, 'late')];
    await using member = followMember(etcd, directory.path);
    await using lateMember = followMember(etcd, late);
    await Promise.all([member.catchUp(), lateMember.catchUp()]);

    // Each entry is larger than the buffer of a read.
    const writing = putMany(etcd, 56, 1_300_000).then(() => false);
    while (await Promise.race([writing, member.look().then(() => true)]));
    await etcd.ctl('put', 'key-last', '1');
    await member.catchUp();
    const segments = (await readdir(walDir)).filter((name) => name.endsWith('.wal')).sort();
    expect(segments).toHaveLength(2);
    expect(new Set(await keysIn(member.archive.source, await member.pieces())).size).toBe(57);

    await rm(join(walDir, segments[0] ?? ''));
    await lateMember.catchUp();
    const [first, second, ...others] = stretchesOf(await lateMember.pieces());
    expect([first?.firstIndex, second?.lastIndex, others]).toEqual([1, member.archive.state.lastIndex, []]);
    expect(second?.pieces[0]?.origin).toBe(first?.pieces[0]?.origin);
    expect(lateMember.archive.keeper.needsBase).toBe(true);
  });

  it('goes on after the last good block, wherever a crash has cut the open piece', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    const killed = join(directory.path, 'killed');
    await using member = followMember(etcd, killed);
    for (const key of ['key-a', 'key-b', 'key-c']) {
      await etcd.ctl('put', key, '1');
      await member.catchUp();
    }
    const { header, blocks, summary } = openPieceOf(member);
    const ends = [0, header.length, ...blocks.map(({ offset }) => offset).slice(1), summary.sizeBytes];
    await etcd.ctl('put', 'key-d', '1');

    for (const sizeBytes of ends.flatMap((end) => [end, end + 30, end + 110])) {
      const copy = join(directory.path, `${sizeBytes}`);
      await cp(killed, copy, { recursive: true });
      await truncate((await filesIn(copy))[0] ?? '', sizeBytes);
      const left = await new StoredPieces(copy, 'host-a').list();
      expect(left.map((piece) => ends.includes(piece.sizeBytes))).not.toContain(false);
      await using next = followMember(etcd, copy);
      await next.catchUp();
      expect(await keysIn(next.archive.source, await next.pieces())).toEqual([
        'key-a',
        'key-b',
        'key-c',
        'key-d',
      ]);
    }
  });

  it('covers idle time, but not a pause in which something was written, nor a clock that jumps back', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    let nowMs = 100_000;
    await using member = followMember(etcd, directory.path, { now: () => nowMs });
    const lookAt = async (ms: number, key?: string): Promise<void> => {
      if (key !== undefined) await etcd.ctl('put', key, '1');
      nowMs = ms;
      await member.catchUp();
    };
    await lookAt(100_000, 'key-a');
    await lookAt(200_000);
    await lookAt(201_000, 'key-b');
    await lookAt(300_000, 'key-c');
    await lookAt(310_000);
    await lookAt(20_000, 'key-d');
    await lookAt(30_000);

    expect(stretchesOf(await member.pieces()).map(markedTimes)).toEqual([
      [
        { fromMs: 20_000, toMs: 30_000 },
        { fromMs: 100_000, toMs: 201_000 },
        { fromMs: 300_000, toMs: 310_000 },
      ],
    ]);
  });

  it('writes nothing into the space that etcd needs, and catches up when there is more', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    let [reservedBytes, nowMs] = [0, 100_000];
    const options = { now: () => nowMs, reservedBytes: () => Promise.resolve(reservedBytes) };
    await using member = followMember(etcd, directory.path, options);
    await member.catchUp();
    await etcd.ctl('put', 'key-a', '1');
    nowMs += 10_000;
    await member.catchUp();
    expect(await member.pieces()).toHaveLength(2);

    [reservedBytes, nowMs] = [2 ** 60, nowMs + 60_000];
    await member.look();
    await etcd.ctl('put', 'key-b', '1');
    await member.look();
    expect(member.archive.state.problem).toContain('must stay free for etcd');
    expect(await member.pieces()).toHaveLength(1);

    [reservedBytes, nowMs] = [0, nowMs + 60_000];
    await member.catchUp();
    expect(await keysIn(member.archive.source, await member.pieces())).toEqual(['key-a', 'key-b']);
  });

  it('names the size limit that has cut the window, also after a restart, until it is raised', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    const cutWith = async (maxSizeBytes: number, puts: number) => {
      await using member = followMember(etcd, directory.path, { maxSizeBytes });
      for (let count = 0; count <= puts; count += 1) {
        await etcd.ctl('put', 'key', randomBytes(count === 0 ? 1 : 20_000).toString('base64'));
        await member.catchUp();
      }
      await member.look();
      return member.archive.state.cut;
    };

    expect(await cutWith(65_536, 1)).toBeUndefined();
    const cut = await cutWith(65_536, 5);
    expect(cut).toMatchObject({ by: 'size', limitBytes: 65_536 });
    expect(cut?.neededBytes).toBeGreaterThan(6 * 20_000);
    expect(await cutWith(65_536, 0)).toMatchObject({ by: 'size' });
    expect(await cutWith(1 << 20, 0)).toBeUndefined();
  });

  it('keeps its pieces if their space would not suffice for a recovery', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    await using member = followMember(etcd, directory.path, {
      recoveryBytes: () => Promise.resolve(2 ** 60),
    });
    await etcd.ctl('put', 'key-a', '1');
    await member.catchUp();

    expect(await member.archive.keeper.missingForRecovery()).toBeGreaterThan(0);
    expect(await keysIn(member.archive.source, await member.pieces())).toEqual(['key-a']);
  });

  it('begins at the newest snapshot that the log still has', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    await etcd.ctl('put', 'key-a', '1');
    await using first = followMember(etcd, join(directory.path, 'first'));
    const { clusterId, raftAppliedIndex: index, revision } = await first.client.status(signal);
    await etcd.ctl('put', 'key-b', '1');
    const base = { id: 'base', clusterId, index, revision, takenAtMs: Date.now() };
    const ofWipedCluster = { ...base, id: 'wiped', index: 5000 };

    await using member = followMember(etcd, directory.path, {
      bases: () => Promise.resolve([base, ofWipedCluster]),
    });
    await member.catchUp();

    expect(await member.pieces()).toMatchObject([{ firstIndex: index }]);
    expect(await member.archive.keeper.decide()).toMatchObject({ baseIds: ['base'], needsBase: false });
  });
});

describe('another history under the same cluster ID', () => {
  it('gets its own chain after a wipe, and an old directory continues the old chain', async () => {
    await using directory = await temporaryDirectory();
    await using etcd = await startEtcd();
    await using member = followMember(etcd, directory.path);
    await etcd.ctl('put', 'key-a', '1');
    await member.catchUp();
    await etcd.stop();
    const [memberDir, aside] = [join(etcd.dataDir, 'member'), join(etcd.dataDir, 'aside')];
    await rename(memberDir, aside);

    await using wiped = await startInPlaceOf(etcd);
    await wiped.ctl('put', 'key-wiped', '1');
    await member.catchUp();
    await wiped.stop();
    await rm(memberDir, { recursive: true });
    await rename(aside, memberDir);
    await using undone = await startInPlaceOf(etcd);
    await undone.ctl('put', 'key-b', '1');
    await member.catchUp();

    const chains = chainsIn(await member.pieces());
    expect(new Set(chains.flat().map(({ clusterId }) => clusterId)).size).toBe(1);
    expect(await Promise.all(chains.map((chain) => keysIn(member.archive.source, chain)))).toEqual([
      ['key-wiped'],
      ['key-a', 'key-b'],
    ]);
  });

  it.each([
    { name: 'shorter', writes: 1, hasOrigin: true },
    { name: 'longer', writes: 40, hasOrigin: false },
  ])(
    'gets its own chain if an earlier copy of the disk goes on, with a $name log',
    async ({ writes, hasOrigin }) => {
      await using directory = await temporaryDirectory();
      await using etcd = await startEtcd();
      const [memberDir, earlier] = [join(etcd.dataDir, 'member'), join(etcd.dataDir, 'earlier')];
      await etcd.stop();
      await execa('cp', ['-r', '--sparse=always', memberDir, earlier]);
      await using old = await startInPlaceOf(etcd);
      await putMany(old, 20);
      {
        await using first = followMember(etcd, directory.path);
        await first.catchUp();
      }
      await old.stop();
      if (!hasOrigin) {
        // As for a follower that began after etcd had removed its first segment.
        const chains = join(directory.path, 'log', 'host-a');
        const [name = ''] = await readdir(chains);
        await rename(join(chains, name), join(chains, name.slice(0, 16)));
      }
      await rm(memberDir, { recursive: true });
      await rename(earlier, memberDir);
      await using other = await startInPlaceOf(etcd);
      await putMany(other, writes);

      for (let start = 1; start <= 2; start += 1) {
        await using member = followMember(etcd, directory.path);
        await member.catchUp();
        const [before = [], after = [], ...more] = chainsIn(await member.pieces());
        expect(more).toEqual([]);
        expect(
          before.some((one) => after.some((another) => compareHistories(one, another) !== 'other')),
        ).toBe(false);
        expect(await keysIn(member.archive.source, after)).toHaveLength(writes);
        // The end of the earlier chain does not date the first writes of this one.
        await using times = new WriteTimes(
          after.map((piece) => ({ ...piece, source: member.archive.source })),
          signal,
        );
        expect(await times.of(2)).toBeUndefined();
      }
    },
  );
});

function openPieceOf({ archive: { source } }: ReturnType<typeof followMember>) {
  if (source.open === undefined) throw new Error('no piece is open');
  return source.open;
}
