import { copyFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { expect } from 'vitest';
import { stringify } from 'yaml';
import { programsIn } from '../../../src/host/discovery/programs/programs-in.ts';
import { until } from '../../support/until.ts';
import type { HostLab } from '../host-lab.ts';
import { statusOf } from '../host-scene.ts';
import { PATIENT, type Host } from '../host.ts';
import type { Operator } from '../set-up-cluster.ts';
import { BUCKET_HOST, openLabBucket } from '../stories/lab-bucket.ts';
import { KIT_PATHS } from '../stories/site.ts';
import { Story } from '../stories/story.ts';
import { advisedCommand, IMAGE, setUpHost } from './container-lab.ts';

/** `undefined` if Compose is not on PATH. */
export const [COMPOSE] = await programsIn(process.env['PATH'] ?? '', ['docker-compose']);

/** A lab with one host of Docker. */
export interface ComposeScene {
  readonly lab: HostLab;
  readonly host: Host;
  readonly operator: Operator;
}

const COMMAND = 'etcd --data-dir /etcd --listen-client-urls http://0.0.0.0:2379';

function serviceOf(volume: string): object {
  const command = `${COMMAND} --advertise-client-urls http://etcd:2379`;
  return { image: IMAGE, command, volumes: [`${volume}:/etcd`], ports: ['2379:2379'] };
}

/** Gives the host a new disk with Compose. */
async function renew({ lab, host }: ComposeScene): Promise<void> {
  await host.powerCut();
  await setUpHost(lab, host, 'docker');
  await copyFile(COMPOSE ?? '', join(lab.packages, 'docker-compose'));
  await host.shell(`
    install -D /srv/packages/docker-compose /usr/local/lib/docker/cli-plugins/docker-compose
    echo '${BUCKET_HOST.address} ${BUCKET_HOST.name}' >>/etc/hosts`);
}

async function putKey(host: Host): Promise<void> {
  await until('etcd', async () => (await host.run('etcdctl', 'put', 'key', 'kept')) === 'OK');
}

/** Returns the keys after the restore. */
export async function deleteVolumeInHome(scene: ComposeScene): Promise<string> {
  const { host, operator } = scene;
  await renew(scene);
  await host.write(
    '/home/ann/app/compose.yaml',
    stringify({ services: { etcd: serviceOf('./volumes/etcd') } }),
  );
  await host.write(
    '/etc/systemd/system/app.service',
    '[Service]\nWorkingDirectory=/home/ann/app\nExecStart=/usr/bin/docker compose up\nExecStop=/usr/bin/docker compose down\n',
  );
  await host.run('systemctl', 'start', 'app');
  await putKey(host);
  expect(await operator.type(host, 'lifeboat init')).toMatch(/refused: .*app.service .*compose down/);
  expect(await host.lifeboat('restore', 'plan', '--discard-current')).toMatchObject({ exitCode: 3 });

  await host.shell('systemctl stop app; cd /home/ann/app; rm -r volumes; docker compose up --detach');
  await expect.poll(async () => (await statusOf(host)).etcd.problem, PATIENT).toMatch(/lost its data/);
  await operator.type(host, await advisedCommand(host, 'restore run'));
  return await host.run('etcdctl', 'get', '', '--prefix');
}

/** Returns what `init` says about one of three members in one project, with and without `--backups-only`. */
export async function setUpThreeOnOneHost(scene: ComposeScene): Promise<string[]> {
  const { host, operator } = scene;
  await renew(scene);
  const names = ['a', 'b', 'c'];
  const cluster = names.map((name) => `${name}=http://${name}:2380`).join(',');
  const services = names.map((name): [string, object] => {
    const urls = `--advertise-client-urls http://${name}:2379 --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://${name}:2380`;
    const command = `${COMMAND} --name ${name} ${urls} --initial-cluster ${cluster}`;
    return [name, { ...serviceOf(`./${name}`), command, ports: name === 'a' ? ['2379:2379'] : [] }];
  });
  await host.write('/root/app/compose.yaml', stringify({ services: Object.fromEntries(services) }));
  await host.shell('cd /root/app; docker compose up --detach');
  await putKey(host);
  const refused = await operator.try(host, 'lifeboat init --container app-a-1');
  const done = await operator.type(host, 'lifeboat init --container app-a-1 --backups-only');
  await operator.type(host, 'lifeboat doctor');
  return [refused.stdout, done];
}

/** Types "All hosts are gone" of docs/containers.md. Returns the keys on the new host. */
export async function loseAllHosts(scene: ComposeScene): Promise<string> {
  const { lab, host, operator } = scene;
  const resources: AsyncDisposable[] = [];
  try {
    const bucket = await openLabBucket(lab, (resource) => {
      resources.unshift(resource);
      return resource;
    });
    const key = await generateX25519Identity();
    // Commands are typed in this directory.
    const project = { services: { etcd: serviceOf('data') }, volumes: { data: {} } };
    await writeFile(join(lab.packages, 'compose.yaml'), stringify(project));
    await writeFile(join(lab.packages, 'ca.pem'), bucket.ca);
    await renew(scene);
    await host.write(KIT_PATHS.CREDENTIALS, bucket.credentials, { mode: 0o600 });
    await operator.type(host, 'docker compose up --detach');
    await putKey(host);
    const store = `--offsite ${bucket.location} --s3-endpoint https://${BUCKET_HOST.name} --s3-ca ca.pem`;
    const secrets = `--encrypt-to ${await identityToRecipient(key)} --s3-credentials ${KIT_PATHS.CREDENTIALS}`;
    await operator.type(host, `lifeboat init ${store} ${secrets}`);
    await operator.type(host, 'lifeboat snapshot push');
    const recoveryFile = await host.shell('cat /etc/etcd-lifeboat/recovery-*.yaml');

    await renew(scene);
    const kit = { RECOVERY_FILE: recoveryFile, CREDENTIALS: bucket.credentials, KEY: key };
    for (const part of ['RECOVERY_FILE', 'CREDENTIALS', 'KEY'] as const)
      await host.write(KIT_PATHS[part], `${kit[part]}\n`, { mode: 0o600 });
    const hosts = { each: [host], first: [host], others: [] };
    await new Story(operator, 'All hosts are gone', {
      page: 'containers.md',
      hosts,
      hasEtcdStarted: true,
    }).type();
    return await host.run('etcdctl', 'get', '', '--prefix');
  } finally {
    for (const resource of resources) await resource[Symbol.asyncDispose]();
  }
}
