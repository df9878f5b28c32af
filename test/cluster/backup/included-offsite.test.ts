import { mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { identityFiles } from '../../../src/host/identity/own-identity.ts';
import { recoveryText } from '../../../src/host/identity/recovery-file.ts';
import { makeRecipients } from '../../support/age-recipients.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { lifeboat } from '../../support/lifeboat-command.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, save } from '../restore-scene.ts';

const noServer = whyNoS3Server();
const FILES = { 'pki/ca.key': 'the secret of the CA', 'manifests/etcd.yaml': 'kind: Pod\n' };
const KUBEADM_KEY = '/registry/configmaps/kube-system/kubeadm-config';

function configMap(data: object): string {
  return JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: {}, data });
}

test.skipIf(noServer !== undefined)(
  `a host with only the kit gets the included files and the configuration of kubeadm${noServer === undefined ? '' : ` (${noServer})`}`,
  async () => {
    await using directory = await temporaryDirectory();
    const at = (name: string): string => join(directory.path, name);
    const node = (name: string): string => join(directory.path, 'etc/kubernetes', name);
    for (const [name, text] of Object.entries(FILES)) {
      await mkdir(dirname(node(name)), { recursive: true });
      await writeFile(node(name), text);
    }
    const { caFile, certs } = await makeCertificates(directory.path, ['s3']);
    await using server = await startS3Server(certs['s3']);
    const { recipients, identities } = await makeRecipients();
    await writeFile(at('backup.key'), identities.classic);
    const offsite = { s3: { ...server.settings, caFile }, encryptTo: [recipients.classic] };
    await using scene = await openHealthyScene({
      hosts: 1,
      configure: ({ mesh = {}, ...config }) => ({
        ...config,
        mesh: { listen: mesh['listen'] },
        snapshots: { offsite, include: [node('pki'), node('manifests')] },
      }),
    });
    const { lab } = scene;
    const host = lab.host(0);
    await createIdentity(identityOf(host));
    await lab.stopAgent(host, 'SIGTERM');
    await lab.startAgent(host);
    const [config = '', agents = '', ca] = await Promise.all(
      [host.configFile, identityFiles(identityOf(host).stateDir).caFile, caFile].map((file) =>
        readFile(file, 'utf8'),
      ),
    );
    await writeFile(at('kit.yaml'), recoveryText('h1', config, agents, { ca }));
    await lab.ctl(host, 'put', KUBEADM_KEY.replace('kubeadm', 'kubelet'), configMap({ kubelet: 'b: 2' }));
    await lab.ctl(host, 'put', KUBEADM_KEY, 'k8s:enc:aesgcm:v1:key1:');
    const encrypted = await save(scene, host);
    await lab.ctl(host, 'put', KUBEADM_KEY, configMap({ ClusterConfiguration: 'a: 1\n' }));
    await writeFile(node('pki/ca.key'), 'a former key');
    await save(scene, host);
    await lab.json(host, 'snapshot', 'push');
    // The data stays the same, so only the files tell the copies apart.
    await writeFile(node('pki/ca.key'), FILES['pki/ca.key']);
    const { id } = await save(scene, host);
    await lab.json(host, 'snapshot', 'push');
    await lab.stopAgent(host, 'SIGTERM');

    const local = (...words: string[]) => lifeboat(['--config', host.configFile, 'snapshot', ...words]);
    const listed = await local('files', encrypted.id, '-o', 'json');
    expect(JSON.parse(listed.stdout)).toMatchObject({
      files: [{ state: 'equal' }, { state: 'equal' }],
      kubeadmConfig: { state: 'encrypted' },
    });
    expect(listed.stdout).not.toMatch(/content|secret/);
    await rm(at('etc'), { recursive: true });
    await writeFile(host.configFile, config.replace(node('pki'), node('other')));
    expect(await local('restore-files', 'latest', '--dry-run')).toMatchObject({
      exitCode: 1,
      stdout: expect.stringContaining('ca.key: `snapshots.include` of this host does not name it') as string,
    });

    const keys = ['--identity-file', at('backup.key'), '--s3-credentials', server.settings.credentialsFile];
    expect((await lifeboat(['kit', 'check', at('kit.yaml'), ...keys])).stdout).toContain(
      'the copy includes: 2',
    );
    const restore = (...words: string[]) =>
      lifeboat(['snapshot', 'restore-files', ...words, '--kit', at('kit.yaml'), ...keys]);
    await expect(stat(at('etc'))).rejects.toMatchObject({ code: 'ENOENT' });
    const restored = await restore('latest');
    expect(restored).toMatchObject({ exitCode: 0, stderr: '' });
    expect(restored.stdout).toContain(`kubeadm init --config ${node('kubeadm-config.yaml')}`);
    const written = ['pki/ca.key', 'from-snapshot/manifests/etcd.yaml', 'kubeadm-config.yaml'];
    expect(await Promise.all(written.map((name) => readFile(node(name), 'utf8')))).toEqual([
      ...Object.values(FILES),
      'a: 1\n---\nb: 2\n',
    ]);
    expect((await stat(node('pki/ca.key'))).mode & 0o777).toBe(0o600);
    await expect(stat(node('manifests'))).rejects.toMatchObject({ code: 'ENOENT' });

    await writeFile(node('pki/ca.key'), 'a new CA');
    const again = await restore(id.slice(-6), '-o', 'json');
    expect(again.exitCode).toBe(1);
    expect(JSON.parse(again.stdout)).toMatchObject({
      files: ['different', 'equal', 'equal'].map((state) => ({ state })),
      next: [],
    });
    expect(await restore('latest', '--to', at('compare'))).toMatchObject({ exitCode: 0 });
    expect(await readFile(join(at('compare'), node('pki/ca.key')), 'utf8')).toBe(FILES['pki/ca.key']);
    expect(await readFile(node('pki/ca.key'), 'utf8')).toBe('a new CA');
  },
);
