import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { RUNS_ALL } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  advised,
  contentsOf,
  expectContentsEverywhere,
  openHealthyScene,
  plan,
  putKeys,
  refused,
  run,
  save,
  threeOf,
} from '../restore-scene.ts';

interface Store extends AsyncDisposable {
  /** Keys of `snapshots.offsite`. */
  readonly settings: object;
  /** The directory with the copies. Whoever can write to the store can change it. */
  readonly copies: string;
}

async function openDirectory(): Promise<Store> {
  const directory = await temporaryDirectory(MOUNTED);
  return {
    settings: { directory: { path: join(directory.path, 'copies') } },
    copies: join(directory.path, 'copies', 'snapshots'),
    [Symbol.asyncDispose]: () => directory[Symbol.asyncDispose](),
  };
}

async function openBucket(): Promise<Store> {
  const server = await startS3Server();
  return {
    settings: { s3: { ...server.settings, prefix: 'prod' } },
    copies: join(server.bucketDirectory, 'prod', 'snapshots'),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

const STORES = [
  ...(whyNoS3Server() === undefined ? [{ store: 'a bucket', open: openBucket }] : []),
  { store: 'a mounted directory', open: openDirectory },
];

test.each(RUNS_ALL ? STORES : STORES.slice(0, 1))(
  'three wiped hosts get every key back from a copy in $store',
  async ({ open }) => {
    await expectDataBackFrom(open);
  },
);

/** The hosts keep their configuration and their certificates, and the operator has the secret key. */
async function expectDataBackFrom(openStore: () => Promise<Store>): Promise<void> {
  await using store = await openStore();
  await using keys = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(keys.path, ['h1', 'h2', 'h3']);
  const identity = await generateX25519Identity();
  const identityFile = join(keys.path, 'backup.key');
  await writeFile(identityFile, `# the key of the operator\n${identity}\n`);
  const encryptTo = [await identityToRecipient(identity)];
  await using scene = await openHealthyScene({
    hosts: 3,
    configure: ({ mesh = {}, ...config }, { name }) => ({
      ...config,
      snapshots: { offsite: { ...store.settings, encryptTo } },
      mesh: {
        listen: mesh['listen'],
        peers: (mesh['peers'] as { name: string; url: string }[]).map((peer) => ({
          ...peer,
          url: peer.url.replace('ws://', 'wss://'),
        })),
        tls: { caFile, ...certs[name] },
      },
    }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 3000);
  const held = await contentsOf(scene, h1);
  const saved = await save(scene, h1);
  await lab.json(h1, 'snapshot', 'push');
  const forgedId = await forgeCopy(store.copies, saved);

  for (const host of scene.hosts) {
    await lab.stopAgent(host, 'SIGTERM');
    for (const name of ['etcd', 'state']) await rm(join(host.directory, name), { recursive: true });
  }
  await Promise.all([h1, h2, h3].map((host) => lab.startAgent(host)));
  // The empty hosts start a new cluster.
  await lab.untilHealthy();
  const fetch = ['snapshot', 'fetch', 'latest', '--identity-file', identityFile];
  expect((await lab.cli(h2, 'snapshot', 'list', '--offsite')).stdout).toContain(`not trusted: ${forgedId}`);
  expect(await refused(scene, h2, 'snapshot', 'fetch', forgedId)).toMatchObject({ code: 'COPY_UNSIGNED' });
  const { stderr } = await lab.cli(h2, 'restore', 'plan', '--discard-current');
  expect(stderr).toContain(advised(h2, `lifeboat snapshot fetch ${saved.id}`));
  expect(stderr).not.toContain(forgedId);
  const [manifest = '', data = ''] = await filesOf(join(store.copies, saved.id));
  await withChangedByte(manifest, async () => {
    const { stdout } = await lab.cli(h2, 'snapshot', 'list', '--offsite');
    expect(stdout).toMatch(new RegExp(`(not trusted|damaged): ${saved.id}`));
    expect(await refused(scene, h2, ...fetch)).toMatchObject({ code: 'SNAPSHOT_UNKNOWN' });
  });
  await withChangedByte(data, async () => {
    expect(await refused(scene, h2, ...fetch)).toMatchObject({ code: 'SNAPSHOT_DAMAGED' });
  });
  await lab.json(h2, ...fetch);
  const made = await plan(scene, h2, '--discard-current');
  const { exitCode, view } = await run(scene, h2, made);

  expect(made.decided.snapshot).toMatchObject({ id: saved.id });
  expect({ exitCode, phase: view.phase }).toEqual({ exitCode: 0, phase: 'finished' });
  expect(held).toHaveLength(3000);
  await expectContentsEverywhere(scene, held);
  // One command lets all hosts write again.
  await save(scene, h3);
  expect(await refused(scene, h3, 'snapshot', 'push')).toMatchObject({ code: 'REMOTE_READ_ONLY' });
  await lab.json(h2, 'snapshot', 'take-over-store');
  await lab.json(h3, 'snapshot', 'push');
  for (const host of scene.hosts) {
    expect(await lab.agentLog(host)).not.toContain(identity);
    expect(await readFile(host.configFile, 'utf8')).not.toContain(identity);
  }
}

/** Adds a copy with a higher revision, as somebody without the key of a host can. Returns its ID. */
async function forgeCopy(copies: string, { id, revision }: SnapshotManifest): Promise<string> {
  const forgedId = id.replace(/.{6}$/, 'f00000');
  await cp(join(copies, id), join(copies, forgedId), { recursive: true });
  const [manifest = ''] = await filesOf(join(copies, forgedId));
  const copied = JSON.parse(await readFile(manifest, 'utf8')) as object;
  await writeFile(manifest, JSON.stringify({ ...copied, id: forgedId, revision: revision + 1000 }));
  return forgedId;
}

/** Returns the manifest and the encrypted file of a copy. */
async function filesOf(directory: string): Promise<string[]> {
  const data = (await readdir(directory)).filter((name) => name.includes('.db.'));
  return ['manifest.json', ...data].map((name) => join(directory, name));
}

async function withChangedByte(file: string, check: () => Promise<void>): Promise<void> {
  const bytes = await readFile(file);
  const changed = Buffer.from(bytes);
  const middle = bytes.length >> 1;
  changed[middle] = (changed[middle] ?? 0) ^ 1;
  await writeFile(file, changed);
  await check();
  await writeFile(file, bytes);
}
