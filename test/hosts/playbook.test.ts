import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { appendFile, copyFile, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { shellCommand } from '../../src/base/text/shell-word.ts';
import { buildRelease } from '../../tools/release/build-release.ts';
import { etcdDirectory } from '../kubernetes/kubernetes-lab.ts';
import { VERSION } from '../package/package-files.ts';
import { RUNS_ALL, variant } from '../support/all-cases.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { quickPackage } from './agent-on-host.ts';
import { expectGreen } from './containers/container-lab.ts';
import {
  contentsOf,
  etcdctl,
  onAll,
  openHostScene,
  setUpEtcd,
  statusOf,
  type HostScene,
} from './host-scene.ts';
import { PATIENT } from './host.ts';
import { Operator } from './set-up-cluster.ts';
import { BUCKET_HOST, openLabBucket } from './stories/lab-bucket.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const PLAYBOOK = join(import.meta.dirname, '../../packaging/ansible/lifeboat.yml');
const ANSIBLE = '/usr/bin/ansible-playbook';

const reason = whyNoHosts() ?? whyNoS3Server() ?? (existsSync(ANSIBLE) ? undefined : 'needs ansible-core');

describe.skipIf(reason !== undefined)(`the playbook${inBrackets(reason)}`, () => {
  test('sets up three hosts with a bucket, shows no secret, and in the matrix then changes nothing', async () => {
    const scene = await startCluster();
    const bucket = await openLabBucket(scene.lab, untilTestEnds);
    const { path } = untilTestEnds(await temporaryDirectory());
    await writeFile(join(path, 'ca'), bucket.ca);
    await writeFile(join(path, 'credentials'), bucket.credentials);
    await onAll(scene, (host) =>
      appendFile(host.path('/etc/hosts'), `${BUCKET_HOST.address} ${BUCKET_HOST.name}\n`),
    );
    const variables = {
      lifeboat_package: await quickPackage(),
      lifeboat_offsite: `--offsite ${bucket.location} --s3-endpoint https://${BUCKET_HOST.name} --encrypt-to ${await identityToRecipient(await generateX25519Identity())}`,
      lifeboat_s3_ca: join(path, 'ca'),
      lifeboat_s3_credentials: join(path, 'credentials'),
    };

    const output = await play(scene, variables);
    expect(output).toContain(' 0 fail');
    await expectGreen(scene.hosts[0]);
    await expect.poll(async () => (await bucket.objects()).join(), PATIENT).toContain('manifest.json');
    const shown = [output, ...(await onAll(scene, (host) => host.run('journalctl', '--all')))].join();
    expect(/\blb[\w-]{64}/.exec(shown)?.[0]).toBeUndefined();
    expect(shown.includes(/secret_access_key *= *(\S+)/.exec(bucket.credentials)?.[1] ?? '')).toBe(false);
    await scene.hosts[0].shell('test -f "$(sed -n "1s/.*schema=//p" /etc/etcd-lifeboat/config.yaml)"');

    // A second run takes as long as the first.
    if (!RUNS_ALL) return;
    const again = await play(scene, variables);
    expect(again.match(/^changed: \S+| changed=\d+/gm)).toEqual([' changed=0', ' changed=0', ' changed=0']);
  });

  variant('says why a host was refused, shows no token, and continues in the next run', async () => {
    const scene = await startCluster();
    const variables = { lifeboat_package: await quickPackage() };
    const failure = await play(scene, { ...variables, lifeboat_invite: '--from 192.0.2.1' }).catch(String);
    expect(failure).toMatch(/^Error: the playbook failed.*comes from/s);
    expect(failure).not.toMatch(/\blb[\w-]{64}/);

    await play(scene, variables);
    await expectGreen(scene.hosts[0]);
  });

  variant('upgrades 0.2.0 while a client writes, and a point from before it can be restored', async () => {
    const scene = await startCluster();
    const [first, ...others] = scene.hosts;
    await copyFile(await packageOf('9e1c9d9'), join(scene.lab.packages, 'old.deb'));
    await onAll(scene, (host) => host.run('dpkg', '--install', '/srv/packages/old.deb'));
    const { joins } = await first.json<{ joins: { command: string }[] }>('init', '--yes');
    for (const [at, host] of others.entries()) await host.shell(`${joins[at]?.command ?? 'false'} --yes`);
    await etcdctl(first, 'put', 'before', 'the upgrade');
    const [wanted, { revision = 0 }] = [await contentsOf(first), (await statusOf(first)).etcd];
    const etcdPids = await onAll(scene, (host) => host.unit('etcd', 'MainPID'));

    const ended = new AbortController();
    const write = async (): Promise<void> => {
      for (let count = 0; !ended.signal.aborted; count += 1)
        await etcdctl(first, 'put', `during/${count}`, 'yes');
    };
    const upgrading = play(scene, { lifeboat_package: await quickPackage() }).finally(() => {
      ended.abort();
    });
    await Promise.all([upgrading, write()]);
    for (const host of scene.hosts) expect((await statusOf(host)).release).toContain(VERSION);
    expect(await onAll(scene, (host) => host.unit('etcd', 'MainPID'))).toEqual(etcdPids);

    expect(
      await new Operator().type(first, `lifeboat restore run --revision ${revision} --discard-current`),
    ).toContain('and the log');
    for (const host of scene.hosts) expect(await contentsOf(host)).toEqual(wanted);
  });
});

function untilTestEnds<T extends AsyncDisposable>(resource: T): T {
  onTestFinished(() => resource[Symbol.asyncDispose]());
  return resource;
}

async function startCluster(): Promise<HostScene> {
  const scene = untilTestEnds(await openHostScene(await etcdDirectory('3.6')));
  await onAll(scene, async (host) => {
    await setUpEtcd(scene, host);
    await host.shell("sed -i '/HEARTBEAT\\|ELECTION/d' /etc/default/etcd; systemctl enable --now etcd");
  });
  await etcdctl(scene.hosts[0], 'put', 'first', 'key');
  return scene;
}

async function packageOf(commit: string): Promise<string> {
  const cwd = await buildRelease(commit);
  const directory = join(cwd, 'dist/package');
  if (!existsSync(join(directory, 'SHA256SUMS')))
    await execa('npm', ['run', 'package', '--', '--arch', process.arch], { cwd });
  return join(directory, (await readdir(directory)).find((name) => name.endsWith('.deb')) ?? '');
}

/** In place of ssh, a script runs Ansible's commands on the host. Returns the verbose output. */
async function play({ hosts }: HostScene, variables: object): Promise<string> {
  await using scratch = await temporaryDirectory();
  const lines = ['[etcd]'];
  for (const { name, commandPrefix } of hosts) {
    const ssh = join(scratch.path, name);
    await writeFile(ssh, `#!/bin/bash\nexec ${shellCommand(commandPrefix)} sh -c "\${@: -1}"\n`, {
      mode: 0o755,
    });
    lines.push(
      `${name} ansible_ssh_executable=${ssh} ansible_ssh_transfer_method=piped ansible_user=root ansible_python_interpreter=/usr/bin/python3`,
    );
  }
  await writeFile(join(scratch.path, 'inventory'), lines.join('\n'));
  const words = ['-vvv', '--inventory=inventory', `--extra-vars=${JSON.stringify(variables)}`, PLAYBOOK];
  const env = { HOME: scratch.path, LC_ALL: 'C.UTF-8', ANSIBLE_NOCOLOR: '1' };
  const { all, exitCode } = await execa(ANSIBLE, words, {
    cwd: scratch.path,
    env,
    stdin: 'ignore',
    all: true,
    reject: false,
  });
  if (exitCode !== 0) throw new Error(`the playbook failed:\n${all.slice(-4000)}`);
  return all;
}
