import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { canonicalJson, canonicalSha256 } from '../../../src/formats/fields/canonical-json.ts';
import { textToSign } from '../../../src/formats/offsite/copy-manifest.ts';
import { signText } from '../../../src/mesh/agent-signature.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';
import { openHealthyScene, plan, refused, save, type Scene } from '../restore-scene.ts';

// Files as a later release can write them. state-files.test.ts covers the other state files.

type Fields = Record<string, unknown>;

const NEWER = { version: 2, writtenBy: '0.4.0' };
const UPGRADE = 'written by 0.4.0 (format version 2): upgrade this host';

let store: Awaited<ReturnType<typeof temporaryDirectory>>;
let scene: Scene;
let host: LabHost;

beforeAll(async () => {
  store = await temporaryDirectory(MOUNTED);
  const offsite = { directory: { path: store.path }, encryptTo: 'none' };
  scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { offsite, keep: 1 } }) });
  host = scene.lab.host(0);
});
afterAll(async () => {
  for (const opened of [scene, store]) await opened[Symbol.asyncDispose]();
});

async function change(path: string, how: (fields: Fields) => Fields | Promise<Fields>): Promise<void> {
  await writeFile(path, JSON.stringify(await how(JSON.parse(await readFile(path, 'utf8')) as Fields)));
}

async function signed(fields: Fields): Promise<Fields> {
  const identity = { self: host.name, peers: [], secretFile: join(scene.directory, 'mesh-secret') };
  return { ...fields, signature: await signText(textToSign(fields), identity) };
}

/** Returns the ID of a new snapshot with a copy, and the paths of both manifests. */
async function saveAndPush(): Promise<{ id: string; local: string; offsite: string }> {
  await scene.lab.ctl(host, 'put', 'key', 'value');
  const { id } = await save(scene, host);
  await scene.lab.json(host, 'snapshot', 'push', id);
  const manifestIn = (directory: string): string => join(directory, 'snapshots', id, 'manifest.json');
  return { id, local: manifestIn(join(host.directory, 'state')), offsite: manifestIn(store.path) };
}

test('unknown fields are ignored, and a signature covers them', async () => {
  const { id, local, offsite } = await saveAndPush();
  // The first check of the store would replace a copy with a wrong signature. The next is minutes away.
  await until(
    'a known copy',
    async () => (await scene.lab.ask(host, 'status', {})).recovery?.passed === true,
  );
  await scene.lab.ask(host, 'doctor', { all: false });
  const copyOf = async () =>
    (await scene.lab.ask(host, 'snapshot.list-offsite', {})).copies.find((copy) => copy.id === id);
  await change(local, (fields) => ({ ...fields, later: 1 }));
  expect(await scene.lab.cli(host, 'snapshot', 'verify', id)).toMatchObject({ exitCode: 0 });

  await change(offsite, (fields) => ({
    ...fields,
    later: 1,
    stored: { ...(fields['stored'] as Fields), later: 2 },
  }));
  expect((await copyOf())?.signatureProblem).toContain('wrong signature');
  await change(offsite, signed);
  await change(join(store.path, 'lifeboat.json'), (fields) => signed({ ...fields, later: 1 }));
  expect(await copyOf()).not.toHaveProperty('signatureProblem');
  await scene.lab.json(host, 'snapshot', 'delete', id, '--force', '--yes');
  expect(await scene.lab.json(host, 'snapshot', 'fetch', id)).toMatchObject({ manifest: { id } });
});

test('a snapshot and a copy of a newer version are refused by name, are not called damaged, and stay', async () => {
  const { id, local, offsite } = await saveAndPush();
  for (const path of [local, offsite]) await change(path, (fields) => ({ ...NEWER, id: fields['id'] }));

  for (const words of [['snapshot', 'list'], ['snapshot', 'list', '--offsite'], ['status'], ['doctor']]) {
    const { stdout } = await scene.lab.cli(host, '--config', host.configFile, ...words);
    expect(stdout.replaceAll(/\s+/g, ' ')).toContain(UPGRADE);
    expect(stdout).not.toMatch(/damaged/i);
  }
  expect(await scene.lab.json(host, 'snapshot', 'list')).toMatchObject({
    damaged: [],
    needUpgrade: [{ id }],
  });
  for (const words of [
    ['verify', id],
    ['fetch', id],
    ['delete', id, '--yes'],
  ]) {
    const { code, message } = await refused(scene, host, 'snapshot', ...words);
    expect({ words, code, message }).toEqual({
      words,
      code: 'FORMAT_TOO_NEW',
      message: expect.stringContaining(UPGRADE) as string,
    });
  }
  const chosen = await refused(scene, host, 'restore', 'plan', '--discard-current', '--snapshot', id);
  expect(chosen.code).toBe('FORMAT_TOO_NEW');
  await saveAndPush();
  expect((await plan(scene, host, '--discard-current')).measured.warnings.join()).toContain(UPGRADE);
  expect(await readdir(join(local, '..'))).toHaveLength(2);
  expect(await readdir(join(offsite, '..'))).toHaveLength(3);
});

test('the audit log verifies with an unknown field, and names the release of a newer line', async () => {
  const path = join(host.directory, 'state', 'audit.jsonl');
  await scene.lab.stopAgent(host, 'SIGTERM');
  const append = async (fields: Fields): Promise<string> => {
    const log = await readFile(path, 'utf8');
    const { sha256, seq, ...last } = JSON.parse(log.trimEnd().split('\n').at(-1) ?? '') as Fields;
    const body = { ...last, seq: Number(seq) + 1, previous: sha256, ...fields };
    await writeFile(path, `${log}${canonicalJson({ ...body, sha256: canonicalSha256(body) })}\n`);
    return (await scene.lab.cli(host, '--config', host.configFile, '-o', 'json', 'audit', 'verify')).stdout;
  };
  expect(await append({ later: 1 })).toContain('"ok":true');
  expect(await append(NEWER)).toContain(UPGRADE);
});
