import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pieceNameOf } from '../../src/backup/offsite/stored-log/piece-names.ts';
import { sealPiece } from '../../src/backup/offsite/stored-log/sealed-piece.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import { MOUNTED } from '../../test/support/stores/directory-store-fixture.ts';
import { startS3Server } from '../../test/support/stores/s3-server.ts';
import type { BenchmarkRun, BenchmarkResult } from './benchmark-result.ts';
import { packagedNode } from './packaged-node.ts';
import { peakRssMib, resetPeakRss, rssMib } from './process-memory.ts';

const DAY_MS = 24 * 3_600_000;
/** With the default of `snapshots.log.everySeconds`, and with its lowest value. */
const PIECES_A_DAY = [8640, 86_400] as const;
const GROWTH_LIMIT = 1.25;
/** Longer than an agent keeps the threads of an earlier command. */
const PAUSE_MS = 12_000;
const CHAIN = { clusterId: '0123456789abcdef', origin: 'ab'.repeat(32) };

type PiecesRun = Pick<BenchmarkRun, 'directory' | 'say'>;

/** Compares the peak memory of an agent whose bucket has ten times the pieces of a day with one day. */
export async function benchmarkPieces(run: PiecesRun): Promise<readonly BenchmarkResult[]> {
  const node = await packagedNode(run.directory);
  const [few, many] = [await measure(run, node, PIECES_A_DAY[0]), await measure(run, node, PIECES_A_DAY[1])];
  return [...many].map(([name, mib]) => ({
    name: `pieces-${name}`,
    unit: 'MiB',
    limit: GROWTH_LIMIT,
    pairs: [{ oursMs: mib, theirsMs: few.get(name) ?? NaN }],
    peakRssMib: mib,
  }));
}

async function measure(run: PiecesRun, node: string, count: number): Promise<Map<string, number>> {
  const directory = join(run.directory, String(count));
  await using server = await startS3Server(undefined, MOUNTED);
  const [key, keyFile] = [await generateX25519Identity(), join(directory, 'age.key')];
  const offsite = { s3: server.settings, encryptTo: [await identityToRecipient(key)] };
  await using lab = await startLab({
    hosts: 1,
    directory,
    node,
    overrides: () => ({ snapshots: { log: {}, offsite } }),
  });
  await writeFile(keyFile, key, { mode: 0o600 });
  await lab.untilHealthy();
  await lab.ctl(lab.host(0), 'put', 'key', 'value');
  for (const command of ['save', 'push']) await lab.json(lab.host(0), 'snapshot', command);
  await writePieces(server.bucketDirectory, join(directory, 'mesh-secret'), count);
  const fetch = ['snapshot', 'fetch', '--identity-file', keyFile, '--at'];
  const commands = {
    doctor: ['doctor'],
    fetch: [...fetch, 'now'],
    // Only these two list all pieces.
    refusal: [...fetch, '48h ago'],
    prune: ['snapshot', 'prune', '--offsite', '--dry-run'],
  };
  const peaks = new Map<string, number>();
  for (const [name, words] of Object.entries(commands)) peaks.set(name, await peakOf(lab, words, run));
  return peaks;
}

async function peakOf(lab: LabCluster, words: readonly string[], { say }: PiecesRun): Promise<number> {
  const pid = lab.agentPid(lab.host(0));
  await sleep(PAUSE_MS);
  await resetPeakRss(pid);
  const [beforeMib, startedMs] = [await rssMib(pid), performance.now()];
  const { exitCode } = await lab.cli(lab.host(0), ...words);
  const mib = await peakRssMib(pid);
  const figures = `${Math.round(performance.now() - startedMs)} ms, from ${Math.round(beforeMib)} to ${Math.round(mib)} MiB`;
  say(`pieces: ${words.join(' ')}: exit status ${exitCode}, ${figures}`);
  return mib;
}

/** Writes the last day of an earlier cluster. The pieces are signed, but have no entries. */
async function writePieces(bucketDirectory: string, secretFile: string, count: number): Promise<void> {
  const signer = { identity: { self: 'h1', peers: [], secretFile }, clock: systemClock };
  const [startMs, stepMs] = [Date.now() - DAY_MS - 60_000, DAY_MS / count];
  for (let index = 1; index <= count; index += 1) {
    const endMs = startMs + index * stepMs;
    const times = { afterMs: endMs - stepMs, firstMs: endMs, lastMs: endMs, endMs };
    const name = pieceNameOf(
      { ...CHAIN, ...times, firstIndex: index, lastIndex: index, revisionAtMost: 1 },
      '00000000',
    );
    const path = join(bucketDirectory, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(
      path,
      await sealPiece(signer, { name, parts: [Buffer.of(0)], sinceIndex: 1, ageHeader: undefined }),
    );
  }
}
