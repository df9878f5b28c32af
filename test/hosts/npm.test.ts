import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { copyFile, cp, mkdir, readdir, realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import { CHECKOUT, VERSION } from '../package/package-files.ts';
import { variant } from '../support/all-cases.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { problemsIn } from './doctor-problems.ts';
import { openHostLab, type HostLab } from './host-lab.ts';
import type { Host } from './host.ts';
import { HAS_SNAPSHOT } from './set-up-cluster.ts';
import { expectGoesBack, onlyMemberOf } from './single-host.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const FILE = `etcd-lifeboat-${VERSION}.tgz`;
const COPY = '/opt/etcd-lifeboat-npm';
/** The unit of the agent hides it. */
const NVM = '/root/.nvm/versions/node/current';

const reason = whyNoHosts();
let scratch: Awaited<ReturnType<typeof temporaryDirectory>>;
let lab: HostLab;
let host: Host;
let repository: string;

/** The hosts have no network. So this machine builds, and each test has a new host with etcd and without a package. */
describe.skipIf(reason !== undefined)(`an installation with npm${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    scratch = await temporaryDirectory();
    repository = join(scratch.path, 'repository');
    await commitWorkingTree();
    lab = await openHostLab(1);
    [host] = lab.hosts as [Host];
    await copyFile(process.execPath, join(lab.packages, 'node'));
    const { stdout: program } = await execa('sh', ['-c', 'command -v npm']);
    await cp(dirname(dirname(await realpath(program))), join(lab.packages, 'npm'), { recursive: true });
  });
  beforeEach(async () => {
    await host.install();
    await host.boot();
    await host.run('systemctl', 'enable', '--now', 'etcd');
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(`${await host.journal()}\n`);
    await host.powerCut();
  });
  afterAll(async () => {
    await lab[Symbol.asyncDispose]();
    await scratch[Symbol.asyncDispose]();
  });

  test('the file of `npm pack` in a fresh clone restores, upgrades and uninstalls, with a Node in /root', async () => {
    const clone = join(scratch.path, 'clone');
    await execa('git', ['clone', '--quiet', repository, clone]);
    const first = await pack(clone);
    await host.shell(`
      install -D /srv/packages/node ${NVM}/bin/node
      ln -s /srv/packages/npm/bin/npm-cli.js ${NVM}/bin/npm
      printf '#!/bin/sh\\nPATH=${NVM}/bin:$PATH exec ${NVM}/bin/lifeboat "$@"\\n' > /usr/local/bin/lifeboat
      chmod 755 /usr/local/bin/lifeboat`);
    await npmOnHost(`install -g /srv/packages/${FILE}`);

    const plan = await host.run('lifeboat', 'init', '--dry-run');
    expect(plan).toContain(`${COPY}/lib/etcd-lifeboat/node, from ${NVM}/bin/node`);
    expect(plan).toContain('new file /etc/systemd/system/lifeboat.service:');
    expect(plan).toContain('new file /etc/systemd/system/etcd.service.d/50-lifeboat-hold.conf:');
    expect(plan).toContain('new file /etc/polkit-1/rules.d/50-etcd-lifeboat.rules:');
    expect(existsSync(host.path(COPY))).toBe(false);
    await expectSetUp(first);
    await expectGoesBack(onlyMemberOf(host));

    // A commit without a changed file is another release.
    await commit(clone);
    const second = await pack(clone);
    await npmOnHost(`install -g /srv/packages/${FILE}`);
    expect(await releaseOfAgent()).toBe(first);
    expect(await host.run('lifeboat', 'init', '--yes')).toContain('The agent was restarted');
    expect(await releaseOfAgent()).toBe(second);

    await host.run('lifeboat', 'uninstall', '--yes');
    await npmOnHost('uninstall -g etcd-lifeboat');
    const left = await host.shell(`find /opt /etc/systemd /etc/polkit-1 ${NVM} -name '*lifeboat*'`);
    expect(left).toBe('');
    expect(await host.run('ls', '/var/lib/etcd-lifeboat/snapshots')).not.toBe('');
  });

  variant('the installation from a git URL restores, with the Node of the system', async () => {
    const prefix = join(scratch.path, 'prefix');
    await npm(
      ['install', '-g', '--install-links', '--prefix', prefix, `git+file://${repository}`],
      scratch.path,
    );
    expect(await readdir(join(prefix, 'lib/node_modules/etcd-lifeboat'))).not.toContain('node_modules');
    await cp(prefix, join(lab.packages, 'prefix'), { recursive: true, verbatimSymlinks: true });
    await host.shell('install /srv/packages/node /usr/bin/node; cp -a /srv/packages/prefix/. /usr/local/');

    // The unit of a package stays.
    const packaged = '/lib/systemd/system/lifeboat.service';
    await host.write(packaged, '[Service]\nExecStart=/usr/bin/lifeboat agent\n');
    const plan = await host.run('lifeboat', 'init', '--dry-run');
    expect(plan).toContain('lifeboat.service exists and stays');
    expect(plan).not.toContain(COPY);
    await host.run('rm', packaged);

    await expectSetUp(await releaseOf(repository));
    expect(await host.run('readlink', `/proc/${await host.unit('lifeboat', 'MainPID')}/exe`)).toBe(
      '/usr/bin/node',
    );
    await expectGoesBack(onlyMemberOf(host));
  });
});

/** Makes a repository of the files in the checkout, so that the test also sees changes without a commit. */
async function commitWorkingTree(): Promise<void> {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { stdout } = await execa('git', args, { cwd: CHECKOUT });
  for (const path of stdout.split('\0')) {
    if (path === '' || !existsSync(join(CHECKOUT, path))) continue;
    await mkdir(dirname(join(repository, path)), { recursive: true });
    await copyFile(join(CHECKOUT, path), join(repository, path));
  }
  await execa('git', ['init', '--quiet'], { cwd: repository });
  await execa('git', ['add', '--all'], { cwd: repository });
  await commit(repository);
}

async function commit(cwd: string): Promise<void> {
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgSign=false'];
  await execa('git', [...author, 'commit', '--quiet', '--allow-empty', '--message=Test'], { cwd });
}

async function releaseOf(cwd: string): Promise<string> {
  return `${VERSION}+${(await execa('git', ['rev-parse', 'HEAD'], { cwd })).stdout.slice(0, 7)}`;
}

/** Runs npm on this machine. `npm ci` of the checkout has filled the cache. */
async function npm(args: readonly string[], cwd: string): Promise<void> {
  await execa('npm', [...args, '--prefer-offline'], { cwd });
}

/** Offers the package to the host, and returns the release that it must contain. */
async function pack(clone: string): Promise<string> {
  await npm(['pack'], clone);
  await copyFile(join(clone, FILE), join(lab.packages, FILE));
  return await releaseOf(clone);
}

async function npmOnHost(command: string): Promise<void> {
  await host.shell(`PATH=${NVM}/bin:$PATH npm ${command} --offline`);
}

async function releaseOfAgent(): Promise<string | undefined> {
  return (await host.json<ClusterStatus>('status', '--all')).hosts[0]?.release;
}

/** Runs `lifeboat init`. The agent then has this release, `doctor` finds no problem, and another run changes nothing. */
async function expectSetUp(release: string): Promise<void> {
  expect(await host.run('lifeboat', '--version')).toBe(release);
  expect(await host.run('lifeboat', 'init', '--yes')).toMatch(HAS_SNAPSHOT);
  const report = await host.run('lifeboat', 'doctor');
  expect(report).toContain(`release ${release}, checked by its agent, user etcd`);
  expect(problemsIn(report)).toEqual([]);
  expect(await host.run('lifeboat', 'init')).toContain('Nothing to change');
}
