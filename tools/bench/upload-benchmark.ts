import { readdir } from 'node:fs/promises';
import { setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { RemoteCalls } from '../../src/backup/stores/thread/remote-calls.ts';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import { MOUNTED } from '../../test/support/stores/directory-store-fixture.ts';
import { filesIn } from '../../test/support/stores/files-in-store.ts';
import { startS3Server, whyNoS3Server, type S3Server } from '../../test/support/stores/s3-server.ts';
import { bundleRemoteThread } from '../../test/support/thread-programs.ts';
import type { BenchmarkResult, BenchmarkRun } from './benchmark-result.ts';
import { fillDatabase, LARGE_DATABASE_FLAGS } from './fill-database.ts';
import { objectValue } from './object-values.ts';
import { packagedNode } from './packaged-node.ts';
import { measurePairs, median, timed, type Pair } from './paired-rounds.ts';
import { totalMs, withCpuTimes } from './process-cpu.ts';
import { peakRssMib, resetPeakRss } from './process-memory.ts';
import { steadyPutsDuring, type PutLoad } from './put-latency.ts';
import { settleDisk } from './save-benchmark.ts';
import { openTools, whyNoTools, type UploadTools } from './upload-tools.ts';

/** Of the same file, without compression and encryption. */
const PLAIN_LIMITS = { rclone: 0.8, aws: 1 } as const;
/** Ours also compares the SHA-256 of the snapshot, and keeps the encrypted file until the upload has ended. */
const ENCRYPTED_LIMIT = 1.8;
/** With 200 puts a second, compared with an idle cluster. */
const BUSY_LIMIT = 2;
/** The time for which the puts are measured without an upload. */
const CONTROL_MS = 10_000;
const RSS_LIMIT_MIB = 280;
const LARGE_FACTOR = 4;
const OBJECTS = { smallestBytes: 1024, largestBytes: 16 * 1024, makeValue: objectValue } as const;
/** The name of the object that the other tools write. */
const OTHER = 'other-tool';
const { signal } = new AbortController();

/** What the measurements need. */
interface Uploads extends BenchmarkRun {
  readonly lab: LabCluster;
  readonly store: RemoteCalls;
}

interface Bench extends Uploads {
  readonly tools: UploadTools;
}

interface Snapshot {
  readonly id: string;
  readonly path: string;
}

/**
 * Uploads a snapshot to an S3 server on loopback, by lifeboat and by other tools. The agent runs on the Node of the
 * packages. The server keeps its files in memory, because it would not share the disk of etcd.
 */
export async function benchmarkUpload(benchmark: BenchmarkRun): Promise<readonly BenchmarkResult[]> {
  const missing = whyNoS3Server() ?? (await whyNoTools());
  if (missing !== undefined) {
    benchmark.say(`upload: skipped: ${missing}`);
    return [];
  }
  await using server = await startS3Server(undefined, MOUNTED);
  const recipient = await identityToRecipient(await generateX25519Identity());
  await using lab = await startUploadingLab(benchmark.directory, server, recipient);
  const store = new RemoteCalls(await bundleRemoteThread(), { s3: server.settings });
  const tools = await openTools(server, { name: OTHER, recipient });
  const bench = { ...benchmark, lab, store, tools };
  const { sizeMib, rounds } = benchmark;
  const snapshot = await saveSnapshot(bench, sizeMib);
  await untilFirstCopy(store);
  const results = [
    await comparePlain(bench, 'rclone', snapshot),
    await comparePlain(bench, 'aws', snapshot),
    await compareEncrypted(bench, { name: 'upload-encrypted', snapshot, rounds }),
  ];
  const large = await saveSnapshot(bench, sizeMib * LARGE_FACTOR);
  results.push(await compareEncrypted(bench, { name: 'upload-encrypted-large', snapshot: large, rounds: 1 }));
  return results;
}

/** Uploads a snapshot while a client writes to etcd. Needs no other tools. */
export async function benchmarkBusyUpload(benchmark: BenchmarkRun): Promise<readonly BenchmarkResult[]> {
  const missing = whyNoS3Server();
  if (missing !== undefined) {
    benchmark.say(`upload-busy: skipped: ${missing}`);
    return [];
  }
  await using server = await startS3Server(undefined, MOUNTED);
  const recipient = await identityToRecipient(await generateX25519Identity());
  await using lab = await startUploadingLab(benchmark.directory, server, recipient);
  const store = new RemoteCalls(await bundleRemoteThread(), { s3: server.settings });
  const bench = { ...benchmark, lab, store };
  const snapshot = await saveSnapshot(bench, benchmark.sizeMib);
  await untilFirstCopy(store);
  await makeWay(server.pid);
  return [await compareWithIdle(bench, snapshot)];
}

/** The agent begins with an upload of its own. */
async function untilFirstCopy(store: RemoteCalls): Promise<void> {
  while ((await filesIn(store, 'snapshots/')).length < 2) await sleep(100);
}

/** Gives the server the lowest priority. Otherwise etcd would wait for a process that runs on another machine in reality. */
async function makeWay(pid: number): Promise<void> {
  for (const thread of await readdir(`/proc/${pid}/task`)) setPriority(Number(thread), 19);
}

async function startUploadingLab(
  directory: string,
  { settings }: S3Server,
  recipient: string,
): Promise<LabCluster> {
  const offsite = { s3: settings, encryptTo: [recipient], everyMinutes: 10_080 };
  const lab = await startLab({
    hosts: 1,
    directory: join(directory, 'lab'),
    etcdFlags: LARGE_DATABASE_FLAGS,
    node: await packagedNode(directory),
    overrides: () => ({ snapshots: { copies: 0, offsite } }),
  });
  await lab.untilHealthy();
  return lab;
}

async function saveSnapshot({ lab, say }: Uploads, sizeMib: number): Promise<Snapshot> {
  say(`upload: filling a database of ${sizeMib} MiB`);
  await fillDatabase(lab.host(0).clientUrl, sizeMib, OBJECTS);
  const { manifest, path } = await lab.json<{ manifest: { id: string }; path: string }>(
    lab.host(0),
    'snapshot',
    'save',
  );
  return { id: manifest.id, path };
}

/** The same file to the same server. Ours is the call that the agent makes for the encrypted file. */
async function comparePlain(
  { rounds, say, store, tools }: Bench,
  tool: 'rclone' | 'aws',
  { path }: Snapshot,
): Promise<BenchmarkResult> {
  const name = `upload-plain (${tool})`;
  const data = { name: 'lifeboat', path };
  const results = await measurePairs(
    rounds,
    {
      ours: async () => {
        await settleDisk();
        const tookMs = await timed(() => store.publishFiles({ data, texts: [] }, { signal }));
        await store.removeFiles([data.name], { signal });
        return tookMs;
      },
      theirs: async () => {
        await settleDisk();
        const tookMs = await timed(() => tools[tool](path));
        await store.removeFiles([OTHER], { signal });
        return tookMs;
      },
    },
    (round, ours, theirs) => {
      say(`${name}: round ${round}: ${Math.round(ours)} ms against ${Math.round(theirs)} ms`);
    },
  );
  return { name, limit: PLAIN_LIMITS[tool], pairs: pairsOf(results) };
}

/** `lifeboat snapshot push` against `zstd | age | aws`. */
async function compareEncrypted(
  bench: Bench,
  { name, snapshot, rounds }: { readonly name: string; readonly snapshot: Snapshot; readonly rounds: number },
): Promise<BenchmarkResult> {
  const { say, store, tools } = bench;
  const peaks: number[] = [];
  const results = await measurePairs(
    rounds,
    {
      ours: async () => {
        const { tookMs, peakMib } = await push(bench, name, snapshot);
        peaks.push(peakMib);
        return tookMs;
      },
      theirs: async () => {
        await settleDisk();
        const tookMs = await timed(() => tools.pipeline(snapshot.path));
        await store.removeFiles([OTHER], { signal });
        return tookMs;
      },
    },
    (round, ours, theirs) => {
      say(`${name}: round ${round}: ${Math.round(ours)} ms against ${Math.round(theirs)} ms`);
    },
  );
  const peakRssMib = Math.max(...peaks);
  return { name, limit: ENCRYPTED_LIMIT, pairs: pairsOf(results), peakRssMib, rssLimitMib: RSS_LIMIT_MIB };
}

/** Uploads the snapshot, and removes the copy afterwards. */
async function push(
  { lab, store, say }: Bench,
  name: string,
  snapshot: Snapshot,
): Promise<{ tookMs: number; peakMib: number }> {
  const host = lab.host(0);
  await removeCopies(store);
  await settleDisk();
  const processes = { etcdPid: await lab.etcdPid(host), agentPid: lab.agentPid(host) };
  await resetPeakRss(processes.agentPid);
  let tookMs = 0;
  const cpu = await withCpuTimes(processes, async () => {
    tookMs = await timed(() => pushSnapshot(lab, snapshot));
  });
  const peakMib = await peakRssMib(processes.agentPid);
  say(`${name}: CPU ${Math.round(totalMs(cpu))} ms, memory ${Math.ceil(peakMib)} MiB`);
  await removeCopies(store);
  return { tookMs, peakMib };
}

async function pushSnapshot(lab: LabCluster, { id }: Snapshot): Promise<void> {
  const { exitCode, stdout, stderr } = await lab.cli(lab.host(0), 'snapshot', 'push', id);
  if (exitCode !== 0 || !stdout.startsWith('stored')) throw new Error(`snapshot push: ${stdout}${stderr}`);
}

async function removeCopies(store: RemoteCalls): Promise<void> {
  const files = await filesIn(store, 'snapshots/');
  await store.removeFiles(
    files.map(({ name }) => name),
    { signal },
  );
}

/** `snapshot push` while a client writes, against the same command on an idle cluster. */
async function compareWithIdle(bench: Uploads, snapshot: Snapshot): Promise<BenchmarkResult> {
  const { lab, rounds, say, store } = bench;
  const name = 'upload-busy';
  const { clientUrl } = lab.host(0);
  const loads: { readonly during: PutLoad; readonly without: PutLoad }[] = [];
  const prepare = async (): Promise<void> => {
    await removeCopies(store);
    await settleDisk();
  };
  const results = await measurePairs(
    rounds,
    {
      ours: async (round) => {
        await prepare();
        const without = await steadyPutsDuring(clientUrl, () => sleep(CONTROL_MS));
        let tookMs = 0;
        const during = await steadyPutsDuring(clientUrl, async () => {
          tookMs = await timed(() => pushSnapshot(lab, snapshot));
        });
        if (round > 0) loads.push({ during, without });
        say(`${name}: round ${round}: ${putsText([{ during, without }])}`);
        return tookMs;
      },
      theirs: async () => {
        await prepare();
        return await timed(() => pushSnapshot(lab, snapshot));
      },
    },
    (round, ours, theirs) => {
      say(`${name}: round ${round}: ${Math.round(ours)} ms against ${Math.round(theirs)} ms`);
    },
  );
  return { name, limit: BUSY_LIMIT, pairs: pairsOf(results), remark: putsText(loads) };
}

function putsText(loads: readonly { readonly during: PutLoad; readonly without: PutLoad }[]): string {
  const rate = median(loads.map(({ during }) => during.putsPerSecond)).toFixed(0);
  const duringMs = median(loads.map(({ during }) => during.slowestMs)).toFixed(1);
  const withoutMs = median(loads.map(({ without }) => without.slowestMs)).toFixed(1);
  return `${rate} puts a second; their 99th percentile is ${duringMs} ms with the upload, and ${withoutMs} ms without it`;
}

function pairsOf(results: readonly { readonly ours: number; readonly theirs: number }[]): Pair[] {
  return results.map(({ ours, theirs }) => ({ oursMs: ours, theirsMs: theirs }));
}
