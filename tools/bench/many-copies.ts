import { createPrivateKey, sign as signBytes } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { decideCopies } from '../../src/backup/offsite/retention/copy-retention.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import type { AgentSignature } from '../../src/formats/offsite/copy-manifest.ts';
import { snapshotManifest, type SnapshotManifest } from '../../src/formats/snapshot/snapshot-manifest.ts';
import { makeCertificates, type CertificateFiles } from '../../test/support/certificates.ts';
import { LIFEBOAT, startLab, type LabCluster } from '../../test/support/lab-cluster.ts';
import { startCountingFront, type CountingFront } from '../../test/support/stores/counting-front.ts';
import { MOUNTED } from '../../test/support/stores/directory-store-fixture.ts';
import { startS3Server } from '../../test/support/stores/s3-server.ts';
import { copyAt, writeCopy } from '../../test/support/stores/write-copies.ts';
import { temporaryDirectory } from '../../test/support/temporary-directory.ts';
import { peakRssMib, peakRssOfRun, resetPeakRss } from './process-memory.ts';

const USAGE = `Measures an agent with a bucket that nobody has pruned for years. It has a copy for each hour, signed
with a certificate.

npm run bench:copies -- [--copies 20000] [--unmarked] [--only uploads|list|fetch|prune]

  --unmarked  No copy is marked as expired yet. The first upload marks them.
`;

const HOUR_MS = 3_600_000;
const KEEP = { last: 12, hourly: 24, daily: 7, weekly: 4, monthly: 12 } as const;
const UPLOADS = 3;
/** The last request of each look at the store. */
const END_OF_LOOK = /^GET .*prefix=snapshots%2F&uploads/;

interface Bench {
  readonly lab: LabCluster;
  readonly front: CountingFront;
  readonly identityFile: string;
  /** Of the oldest copy. */
  readonly oldId: string;
}

const { values: options } = parseArgs({
  options: {
    copies: { type: 'string', default: '20000' },
    unmarked: { type: 'boolean', default: false },
    only: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
});

const STEPS: Readonly<Record<string, (bench: Bench) => Promise<void>>> = {
  list: async (bench) => {
    await measureCommand(bench, 'snapshot', 'list', '--offsite');
    await measureCommand(bench, '-o', 'json', 'snapshot', 'list', '--offsite');
  },
  fetch: async (bench) => {
    await measureCommand(bench, 'snapshot', 'fetch', 'latest', '--identity-file', bench.identityFile);
    await measureCommand(
      bench,
      'snapshot',
      'pin',
      bench.oldId.slice(0, 16),
      '--offsite',
      '--reason',
      'short',
    );
    await measureCommand(bench, 'restore', 'plan', '--discard-current');
  },
  uploads: async (bench) => {
    for (let upload = 1; upload <= UPLOADS; upload += 1) {
      await measure(bench, `upload ${upload}, with the wait for it`, () => causeUpload(bench));
    }
  },
  prune: async (bench) => {
    await measureCommand(bench, 'snapshot', 'prune', '--offsite', '--yes');
  },
};

function print(cells: readonly (string | number)[]): void {
  const [name = '', ...figures] = cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(0) : cell));
  process.stdout.write(
    `${name.slice(0, 36).padEnd(36)}${figures.map((each) => each.padStart(13)).join('')}\n`,
  );
}

/** @param work - Returns the peak RSS of its command. */
async function measure({ lab, front }: Bench, name: string, work: () => Promise<unknown>): Promise<void> {
  const pid = lab.agentPid(lab.host(0));
  await resetPeakRss(pid);
  const [before, startMs] = [front.requests.length, systemClock.now()];
  const commandMib = await work();
  const [requests, seconds] = [front.requests.length - before, (systemClock.now() - startMs) / 1000];
  print([name, requests, seconds, await peakRssMib(pid), typeof commandMib === 'number' ? commandMib : '-']);
}

async function measureCommand(bench: Bench, ...words: string[]): Promise<void> {
  await measure(bench, words.join(' '), async () => {
    const run = execa(process.execPath, [LIFEBOAT, '--socket', bench.lab.host(0).socket, ...words]);
    return await peakRssOfRun(run.pid ?? 0, run);
  });
}

/** Saves a snapshot with new data, and waits until the agent has uploaded it and marked the expired copies. */
async function causeUpload({ lab, front }: Pick<Bench, 'lab' | 'front'>): Promise<SnapshotManifest> {
  const host = lab.host(0);
  await lab.ctl(host, 'put', 'key', 'value');
  const { manifest } = await lab.json<{ manifest: SnapshotManifest }>(host, 'snapshot', 'save');
  const isManifest = (each: string): boolean =>
    each.startsWith('PUT') && each.includes(`${manifest.id}/manifest`);
  for (;;) {
    const index = front.requests.findLastIndex(isManifest);
    if (index !== -1 && front.requests.findLastIndex((each) => END_OF_LOOK.test(each)) > index)
      return manifest;
    await sleep(500);
  }
}

/** `signText` reads and checks the files for each signature, which would take minutes. */
async function openSigner({
  certFile,
  keyFile,
}: CertificateFiles): Promise<(text: string) => AgentSignature> {
  const [certificates, key] = [await readFile(certFile, 'utf8'), createPrivateKey(await readFile(keyFile))];
  return (text) => ({
    method: 'certificate',
    value: signBytes('sha256', Buffer.from(text), key).toString('base64'),
    certificates,
  });
}

async function main(): Promise<void> {
  const steps = Object.entries(STEPS).filter(([name]) => (options.only ?? name) === name);
  await using directory = await temporaryDirectory();
  await using server = await startS3Server(undefined, MOUNTED);
  await using front = await startCountingFront(server.port);
  const identityFile = join(directory.path, 'age.key');
  const key = await generateX25519Identity();
  await writeFile(identityFile, key, { mode: 0o600 });
  const recipients = [await identityToRecipient(key)];
  const { caFile, certs } = await makeCertificates(directory.path, ['h1']);
  const tls = { caFile, certFile: '', keyFile: '', ...certs['h1'] };
  // In the other steps, uploads would add their requests.
  const everyMinutes = (options.only ?? 'uploads') === 'uploads' ? 1 : 600;
  const offsite = {
    s3: { ...server.settings, endpoint: front.endpoint },
    encryptTo: recipients,
    everyMinutes,
    keep: KEEP,
  };
  await using lab = await startLab({
    hosts: 1,
    directory: join(directory.path, 'lab'),
    overrides: () => ({ snapshots: { copies: 0, offsite }, mesh: { secretFile: undefined, tls } }),
  });
  await lab.untilHealthy();
  const first = snapshotManifest.parse(await causeUpload({ lab, front }));
  const sign = await openSigner(tls);
  const copies = Array.from({ length: Number(options.copies) - 1 }, (_, index) => {
    const storedAtMs = Date.parse(first.takenAt) - (index + 1) * HOUR_MS;
    const manifest = copyAt({ ...first, revision: 1 }, 'h1', storedAtMs);
    // The certificate was not valid earlier.
    return { manifest: { ...manifest, stored: { ...manifest.stored, at: first.takenAt } }, storedAtMs };
  });
  await lab.stopAgent(lab.host(0), 'SIGTERM');
  for (const { copy, isKept } of decideCopies(copies, { keep: KEEP, lineage: () => 'own' })) {
    const isMarked = !isKept && !options.unmarked;
    await writeCopy(server.bucketDirectory, copy.manifest, { sign, recipients, isMarked });
  }
  print(['', 'requests', 'seconds', 'agent MiB', 'command MiB']);
  const bench = { lab, front, identityFile, oldId: copies.at(-1)?.manifest.id ?? '' };
  front.requests.length = 0;
  await lab.startAgent(lab.host(0));
  await measure(bench, 'first look of the agent', async () => {
    while (!front.requests.some((each) => END_OF_LOOK.test(each))) await sleep(500);
  });
  for (const [, step] of steps) await step(bench);
  print(['copies at the end', (await readdir(join(server.bucketDirectory, 'snapshots'))).length]);
}

if (options.help) process.stdout.write(USAGE);
else await main();
