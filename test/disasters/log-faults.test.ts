import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { RUNS_ALL, variant } from '../support/all-cases.ts';
import { LIFEBOAT, type LabHost } from '../support/lab-cluster.ts';
import { QUICK_NODE } from '../support/quick-node/quick-node.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { until } from '../support/until.ts';
import { inflict } from './faults.ts';
import { filesMatching } from './log/damage-files.ts';
import {
  compactAll,
  crashListOf,
  expectEqual,
  expectEqualOrGap,
  expectEqualSoon,
  expectGap,
  padLog,
  shareScene,
  type Place,
} from './log/fault-scene.ts';
import { bringBack, leaderOf, othersOf } from './log/leaders.ts';
import { isRefusal, restoreWith, saveBase, seePoint, untilFollowed } from './log/points.ts';
import { Writers } from './log/writers.ts';
import type { Run } from './terminal.ts';

const noServer = whyNoS3Server();
const REASON = noServer === undefined ? '' : ` (${noServer})`;
const BUCKET_AWAY_SECONDS = 300;
/** A member sends a raft snapshot to a follower that lacks more entries than this. */
const KEPT_ENTRIES = 5000;
const SEGMENT_MEGABYTES = 64;
const AT_REMOVAL = 'log/after remove piece';

describe.skipIf(noServer !== undefined)(`the log of one member${REASON}`, () => {
  const begin = shareScene(1);

  test('goes on, on the host and in the bucket, after the agent was killed at its steps', async () => {
    const { run, inBucket, onHost, writers } = await begin();
    const host = run.site.lab.host(0);
    await untilFollowed(run, host);
    await rm(crashListOf(host), { force: true });
    await restartAgent(run, host);
    await writeAndStore(run, writers);
    const points = new Set((await readFile(crashListOf(host), 'utf8')).match(/^log[/-].*/gm));
    expect([...points].join()).toMatch(/^(?=.*log\/)(?=.*log-upload\/)/);

    const crashAt = async (point: string): Promise<void> => {
      run.note(`kill at ${point}`);
      await run.site.lab.stopAgent(host, 'SIGKILL');
      const signal = await writers.during(() => runAgentUntil(host, point), 'slow');
      await run.site.startAgent(host);
      expect([point, signal]).toEqual([point, 'SIGKILL']);
      await writers.write(20);
      await untilFollowed(run, host);
    };
    // The gate takes the last step on the host and that of an upload, and the matrix all.
    const steps = [...points].filter((point) => point !== AT_REMOVAL);
    const chosen = RUNS_ALL
      ? steps
      : ['log/', 'log-upload/'].flatMap((kind) => steps.findLast((point) => point.startsWith(kind)) ?? []);
    for (const point of chosen) await crashAt(point);
    const revision = await writers.write();
    await expectEqual(writers, onHost(host), { revision });
    await expectEqualSoon(writers, inBucket, { revision });

    // Without their bases, the next agent removes the old pieces.
    const { snapshots } = await run.site.lab.ask(host, 'snapshot.list', {});
    await saveBase(run, host);
    for (const { id } of snapshots) await run.site.lab.ask(host, 'snapshot.delete', { id, force: true });
    await crashAt(AT_REMOVAL);
    await expectEqual(writers, onHost(host), { revision: await writers.write() });
  });

  variant(
    `reaches the bucket without a gap after that was away for ${BUCKET_AWAY_SECONDS} s, which the status shows`,
    async () => {
      const { run, bucket, inBucket, writers } = await begin();
      bucket.isAway = true;
      const timeMs = Date.now() + BUCKET_AWAY_SECONDS * 500;
      try {
        await writers.during(() => sleep(BUCKET_AWAY_SECONDS * 1000), 'slow');
        const atRisk = async () => (await run.site.lab.ask(run.site.lab.host(0), 'status', {})).atRisk;
        // The check of the store can fail before an upload does.
        await until('a figure', async () => (await atRisk())?.what !== 'unknown');
        expect((await atRisk())?.seconds).toBeGreaterThanOrEqual(BUCKET_AWAY_SECONDS - 1);
      } finally {
        bucket.isAway = false;
      }
      await expectEqualSoon(writers, inBucket, { revision: await writers.write() });
      await expectEqual(writers, inBucket, { timeMs });
    },
  );

  test('is refused after a changed byte or a missing piece, unless the other place has the entries', async () => {
    const { run, bucket, inBucket, onHost, writers } = await begin();
    const host = run.site.lab.host(0);
    const writePiece = async (): Promise<{ revision: number; stored: string[]; local: string[] }> => {
      const revision = await writeAndStore(run, writers);
      // A new agent closes the open piece.
      await restartAgent(run, host);
      await untilFollowed(run, host);
      const stored = await filesMatching(bucket.directory, /^log\//);
      return { revision, stored, local: await filesMatching(join(host.directory, 'state'), /\.piece$/) };
    };
    const [first, second] = [await writePiece(), await writePiece()];
    const revision = await writeAndStore(run, writers);
    await compactAll(run, writers);
    const inBoth: Place = (point) => seePoint(run, host, point, { bucket });

    // The agent would mend the store.
    await run.site.lab.stopAgent(host, 'SIGKILL');
    // The gate has each damage in one place.
    for (const damage of RUNS_ALL ? [changeByte, hide] : [changeByte]) {
      await whileDamaged(
        second.stored.filter((file) => !first.stored.includes(file)),
        damage,
        async () => {
          await expectGap(inBucket, { revision });
          await expectEqualOrGap(writers, inBucket, 'now');
          await expectEqual(writers, inBucket, { revision: first.revision });
        },
      );
    }
    await run.site.startAgent(host);
    for (const damage of RUNS_ALL ? [changeByte, hide] : [hide]) {
      await whileDamaged(
        second.local.filter((file) => !first.local.includes(file)),
        damage,
        async () => {
          expect(isRefusal(await onHost(host)({ revision }))).toBe(true);
          await expectEqual(writers, inBoth, { revision });
        },
      );
    }
  });

  variant('begins anew after a restore, and continues the old one after the undo', async () => {
    const scene = await begin();
    const { run, inBucket, onHost } = scene;
    const host = run.site.lab.host(0);
    const old = scene.writers;
    const kept = await old.write();
    const discarded = await old.write();
    await untilFollowed(run, host);
    await old[Symbol.asyncDispose]();

    const { decided } = await restoreWith(run, host, `--discard-current --revision ${kept}`);
    await using restored = await Writers.open(run.site, 1);
    const early = { revision: await restored.write() };
    await compactAll(run, restored);
    // The restored snapshot is the first base.
    for (const place of [onHost(host), inBucket]) await expectEqualSoon(restored, place, early);
    await restored[Symbol.asyncDispose]();

    await restoreWith(run, host, `--undo ${decided.operation}`);
    await using undone = await Writers.open(run.site, 2);
    // Only a write after a look of the agent proves that this cluster has gone on.
    await untilFollowed(run, host);
    const revision = await undone.write();
    await compactAll(run, undone);
    await expectEqual(old, onHost(host), { revision: discarded });
    await expectEqual(undone, onHost(host), { revision });
    await expectEqualSoon(undone, inBucket, { revision });
    // The discarded cluster has the higher revisions.
    await expectEqual(undone, inBucket, 'now');
  });

  variant('shows the gap of a purged segment with both ends, and goes on after it', async () => {
    const { run, bucket, inBucket, onHost, writers } = await begin();
    const host = run.site.lab.host(0);
    const before = await writeAndStore(run, writers);
    await run.site.lab.stopAgent(host, 'SIGKILL');
    await writers.write();
    const missed = { timeMs: Date.now(), revision: await writers.write() };
    const segments = await filesMatching(host.dataDir, /^member\/wal\/.*\.wal$/);
    await padLog(run, SEGMENT_MEGABYTES + 1, 1_000_000);
    await padLog(run, 200, 1);
    await compactAll(run, writers);
    await until(
      'the purge',
      async () => !(await filesMatching(host.dataDir, /\.wal$/)).some((file) => segments.includes(file)),
    );
    await run.site.startAgent(host);
    await saveBase(run, host, bucket);
    await expectEqualSoon(writers, inBucket, { revision: await writers.write() });

    for (const place of [onHost(host), inBucket]) {
      const message = await expectGap(place, { timeMs: missed.timeMs });
      const times = (message.match(/\d{4}-\d\d-\d\dT[\d:.]+Z/g) ?? []).map((text) => Date.parse(text));
      const hasEnds = times.some((ms) => ms < missed.timeMs) && times.some((ms) => ms > missed.timeMs);
      expect({ message, hasEnds }).toEqual({ message, hasEnds: true });
      await expectGap(place, { revision: missed.revision });
      await expectEqual(writers, place, { revision: before });
    }
    const { log } = await run.site.lab.ask(host, 'status', {});
    const covers = log?.covered?.map(
      ({ from, to }) => Date.parse(from) <= missed.timeMs && missed.timeMs <= Date.parse(to),
    );
    expect(new Set(covers)).toEqual(new Set([false]));
  });
});

describe.skipIf(noServer !== undefined)(`the log of three members${REASON}`, () => {
  const begin = shareScene(3);

  test('reaches the bucket without a gap when the agent that uploads it is killed', async () => {
    const { run, inBucket, writers } = await begin();
    const { lab } = run.site;
    await writeAndStore(run, writers);
    const { log } = await lab.ask(lab.host(0), 'status', {});
    const uploaders = lab.hosts.filter(({ name }) => name === log?.uploader);
    expect(uploaders).toHaveLength(1);
    try {
      await writers.during(() => inflict(run.site, 'stop-agent', uploaders));
      await expectEqualSoon(writers, inBucket, { revision: await writers.write() });
    } finally {
      for (const host of uploaders) await run.site.startAgent(host);
      await run.site.untilLinked();
    }
  });

  variant('has a gap on a follower that received a raft snapshot, which the other hosts fill', async () => {
    const { run, inBucket, onHost, writers } = await begin();
    const { site } = run;
    const [follower = site.lab.host(0)] = othersOf(site, await leaderOf(site));
    await saveBase(run, follower);
    await inflict(site, 'kill', [follower]);
    const missed = { revision: await writers.write() };
    await padLog(run, KEPT_ENTRIES + 300, 1);
    await compactAll(run, writers);
    await bringBack(site, [follower]);
    expect(await site.client.gateway.metrics(follower.clientUrl)).toMatch(
      /^etcd_network_snapshot_receive_success\S* [1-9]/m,
    );
    const later = { revision: await writers.write() };
    await compactAll(run, writers);
    for (const point of [missed, later]) await expectEqual(writers, onHost(follower), point);
    await expectEqualSoon(writers, inBucket, later);

    await inflict(site, 'stop-agent', othersOf(site, follower));
    try {
      expect(isRefusal(await onHost(follower)(missed))).toBe(true);
      await saveBase(run, follower);
      await expectEqualSoon(writers, onHost(follower), { revision: await writers.write() });
    } finally {
      for (const host of othersOf(site, follower)) await site.startAgent(host);
    }
  });
});

/** Returns the last revision when the status says that the store has it. */
async function writeAndStore({ site: { lab } }: Run, writers: Writers): Promise<number> {
  const revision = await writers.write();
  const isStored = async (): Promise<boolean> => {
    const { atRisk, log } = await lab.ask(lab.host(0), 'status', {});
    return atRisk?.what === 'nothing' && log?.uploader !== undefined;
  };
  await until('all writes in the store', isStored, 120_000);
  return revision;
}

async function restartAgent({ site }: Run, host: LabHost): Promise<void> {
  await site.lab.stopAgent(host, 'SIGKILL');
  await site.startAgent(host);
}

/** Returns the signal that ended the agent: SIGABRT if it did not reach the point. Neither stops its etcd. */
async function runAgentUntil({ configFile }: LabHost, point: string): Promise<string | undefined> {
  const { signal } = await execa(QUICK_NODE, [LIFEBOAT, 'agent', '--config', configFile], {
    env: { LIFEBOAT_CRASH_AT: point },
    stdio: 'ignore',
    reject: false,
    timeout: 60_000,
    killSignal: 'SIGABRT',
  });
  return signal;
}

/** Returns what repairs the file. Both keep the file itself, because the bucket stores its ETag with it. */
type Damage = (file: string) => Promise<() => Promise<void>>;

async function changeByte(file: string): ReturnType<Damage> {
  const original = await readFile(file);
  const changed = Buffer.from(original);
  changed.writeUInt8(changed.readUInt8(changed.length - 20) ^ 1, changed.length - 20);
  await writeFile(file, changed);
  return () => writeFile(file, original);
}

async function hide(file: string): ReturnType<Damage> {
  // Outside of the bucket, and of `log/` on a host.
  const hidden = join(file, '../../../..', `hidden-${basename(file)}`);
  await rename(file, hidden);
  return () => rename(hidden, file);
}

async function whileDamaged(
  files: readonly string[],
  damage: Damage,
  check: () => Promise<void>,
): Promise<void> {
  expect(files).not.toEqual([]);
  const repairs = await Promise.all(files.map(damage));
  try {
    await check();
  } finally {
    for (const repair of repairs) await repair();
  }
}
