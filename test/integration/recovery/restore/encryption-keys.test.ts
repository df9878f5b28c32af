import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PeerMethods } from '../../../../src/agent/parts/peer-methods.ts';
import { parkedPathOf } from '../../../../src/host/supervisor/parked-manifest.ts';
import type { CallAgent } from '../../../../src/mesh/call-agent.ts';
import { encryptionMethods } from '../../../../src/recovery/restore/inspect/serve-encryption-keys.ts';
import { askForKeyWarnings } from '../../../../src/recovery/restore/planner/ask-for-keys.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import {
  configOf,
  ENCRYPTED,
  providerOf,
  type Provider,
} from '../../../support/kubernetes/encrypted-values.ts';
import { applyChanges, jsonObject } from '../../../support/kubernetes/recorded-objects.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { backupOf } from '../../backup/take/backup-of.ts';

const NEVER = new AbortController().signal;
const HOSTS = ['h1', 'h2'];

function apiServer(hostPath: string, ...flags: string[]): string {
  const container = {
    command: ['kube-apiserver', ...flags],
    volumeMounts: [{ name: 'enc', mountPath: '/in-pod' }],
  };
  return JSON.stringify({
    kind: 'Pod',
    spec: { containers: [container], volumes: [{ name: 'enc', hostPath: { path: hostPath } }] },
  });
}

test('a plan names the keys that the live objects need and an API server lacks, and where they are', async () => {
  await using member = await startEtcd();
  await using directory = await temporaryDirectory();
  const configOn = (host: string): string => join(directory.path, host, 'enc.yaml');
  const manifestOn = (host: string): string => join(directory.path, host, 'kube-apiserver.yaml');
  const configure = (host: string, ...providers: Provider[]): Promise<void> =>
    writeFile(configOn(host), JSON.stringify(configOf(['secrets', ...providers])));
  await using its = await backupOf(member, { settings: { include: [configOn('h1')] } });
  const agents = new Map<string, PeerMethods>();
  for (const host of HOSTS) {
    await mkdir(join(directory.path, host));
    await writeFile(
      manifestOn(host),
      apiServer(join(directory.path, host), '--encryption-provider-config=/in-pod/enc.yaml'),
    );
    await configure(host, providerOf('aesgcm'));
    const methods = new PeerMethods(host, { recordCall: () => Promise.resolve() });
    methods.serve(encryptionMethods({ catalog: its.catalog, controlPlane: [manifestOn(host)] }));
    agents.set(host, methods);
  }
  const call: CallAgent = (agent, ...request) =>
    agents.get(agent)?.call(agent, ...request) ?? Promise.reject(new Error('it is down'));
  const warningsFor = (id: string, hosts = HOSTS): Promise<string[]> =>
    askForKeyWarnings(
      call,
      { snapshot: { id }, holders: ['h0', 'h1'], hosts: hosts.map((agent) => ({ agent })) },
      NEVER,
    );
  const take = async (): Promise<string> =>
    (await its.backup.copy({ trigger: 'restore' }, NEVER)).manifest.id;
  const valueOf = (kind: keyof typeof ENCRYPTED): Buffer => Buffer.from(ENCRYPTED[kind].sample, 'base64');
  const plain = jsonObject('v1 Secret', { name: 'plain' });
  await applyChanges(its.etcd, [
    ['/registry/secrets/shop/rewritten', plain],
    ['/registry/secrets/shop/rewritten', valueOf('aescbc')],
    ['/registry/secrets/shop/rewritten', valueOf('aesgcm')],
    ['/registry/secrets/shop/deleted', valueOf('secretbox')],
    ['/registry/secrets/shop/deleted'],
    ['/other/secrets/shop/foreign', valueOf('secretbox')],
  ]);
  const id = await take();
  expect(await warningsFor(id)).toEqual([]);

  const needs = "The snapshot's Secrets need the key key1 (aesgcm), which";
  const effect = 'An API server without it cannot read them, and may not become ready.';
  await configure('h2', providerOf('aescbc'));
  await rename(manifestOn('h2'), parkedPathOf(manifestOn('h2')));
  expect(await warningsFor(id)).toEqual([
    `${needs} h2 lacks. ${effect} Before the restore, add it to ${configOn('h2')} there. h1 has it in ${configOn('h1')}.`,
  ]);

  await configure('h1', providerOf('aesgcm', { secret: btoa('x'.repeat(32)) }));
  await rm(configOn('h2'));
  const [lost] = await warningsFor(id);
  expect(lost).toContain(`${needs} h1 and h2 lack. On h1, a key of that name has another secret.`);
  expect(lost).toContain(
    `After \`lifeboat snapshot restore-files ${id} --to /root/snapshot-files\` on h1, it is in /root/snapshot-files${configOn('h1')}.`,
  );

  await configure('h1', providerOf('aesgcm'));
  await writeFile(configOn('h2'), `kind: EncryptionConfiguration\nresources: "${ENCRYPTED.aesgcm.secret}`);
  expect(await warningsFor(id, [...HOSTS, 'h3'])).toEqual([
    `The snapshot needs the key key1 (aesgcm). The keys of h2 are unknown: ${configOn('h2')} is not a valid EncryptionConfiguration.`,
    'The snapshot needs the key key1 (aesgcm). The keys of h3 are unknown: it is down.',
  ]);
  expect(await warningsFor('absent')).toEqual([
    expect.stringMatching(/^It is unknown whether the API servers/),
  ]);

  await writeFile(parkedPathOf(manifestOn('h2')), apiServer(directory.path));
  await applyChanges(its.etcd, [['/registry/secrets/shop/plain', plain]]);
  const mixed = await take();
  expect(await warningsFor(mixed)).toEqual([
    expect.stringMatching(
      /^The snapshot's Secrets are not all encrypted. They need the provider `identity`, which h1 lacks/,
    ),
    expect.stringMatching(/h2 lacks.* a file for `--encryption-provider-config`/),
  ]);
  expect(await its.catalog.encryptionNeedsOf(mixed, NEVER)).toContainEqual({
    path: 'secrets',
    key: 'identity',
    sample: '',
  });
});
