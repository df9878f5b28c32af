import { copyFile, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { variant, withVariants } from '../support/all-cases.ts';
import { builtPackage, quickPackage } from './agent-on-host.ts';
import { problemsIn } from './doctor-problems.ts';
import { openHostLab, type HostLab } from './host-lab.ts';
import type { Host, Outcome } from './host.ts';
import { HAS_SNAPSHOT } from './set-up-cluster.ts';
import { expectGoesBack, onlyMemberOf } from './single-host.ts';
import { inBrackets, whyNoHosts } from './why-no-hosts.ts';

const reason = whyNoHosts();
let lab: HostLab;
let host: Host;

/** Each test has a new host with the package and no configuration. */
describe.skipIf(reason !== undefined)(`lifeboat init${inBrackets(reason)}`, () => {
  beforeAll(async () => {
    lab = await openHostLab(1);
    await copyFile(await quickPackage(), join(lab.packages, basename(builtPackage())));
    [host] = lab.hosts as [Host];
  });
  beforeEach(async () => {
    await host.install();
    await host.boot();
    const { stderr } = await host.try('dpkg', '-i', `/srv/packages/${basename(builtPackage())}`);
    const said = stderr.split('\n').filter((line) => line.startsWith('etcd-lifeboat: '));
    expect(said.at(-1)).toMatch(/ run: lifeboat init$/);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') process.stderr.write(`${await host.journal()}\n`);
    await host.powerCut();
  });
  afterAll(async () => {
    await lab[Symbol.asyncDispose]();
  });

  test("sets up the agent for Debian's etcd, and changes nothing when it runs again", async () => {
    await host.run('systemctl', 'enable', '--now', 'etcd');
    const shown = await init('--dry-run');
    expect(shown.stdout).toContain('new file /etc/etcd-lifeboat/config.yaml:');
    expect(await host.try('ls', '/etc/etcd-lifeboat/config.yaml')).toMatchObject({ exitCode: 2 });

    const first = await init('--yes');
    expect(first.stdout).toMatch(HAS_SNAPSHOT);
    expect(await host.run('ls', '/etc/etcd-lifeboat')).toMatch(/^config.yaml\nrecovery-\S+.yaml$/);
    expect(await host.unit('lifeboat', 'DropInPaths')).toBe('');
    await expectGreen();

    const before = await stateOfHost();
    const again = await init();
    expect(again.stdout).toContain('Nothing to change: the agent runs, and starts at boot.');
    expect(await stateOfHost()).toBe(before);
    await expectGoesBack(onlyMemberOf(host));
  });

  variant('lets the agent write to data in another directory', async () => {
    await host.shell(`
      install -d -o etcd -g etcd -m 700 /data/etcd
      echo ETCD_DATA_DIR=/data/etcd > /etc/default/etcd
      systemctl enable --now etcd`);
    await init('--yes');
    await expectGreen();
    await expectGoesBack({ ...onlyMemberOf(host), name: 'default', dataDir: '/data/etcd' });
  });

  test.each(withVariants<[string, string]>([['keeper', 'kv-store.service']], [['root', 'etcd.service']]))(
    'runs the agent as %s beside %s of the same user',
    async (user, unit) => {
      if (user !== 'root') await host.run('useradd', '--system', '--shell', '/usr/sbin/nologin', user);
      await host.write('/etc/etcd.env', 'ETCD_DATA_DIR=/data/etcd\nETCD_NAME=etcd1\n');
      await host.write(`/etc/systemd/system/${unit}`, unitText(user));
      await host.shell(`
      install -d -o ${user} -m 700 /data/etcd
      systemctl daemon-reload
      systemctl enable --now ${unit}`);
      await init('--yes');
      await expectGreen();
      await expectGoesBack({ ...onlyMemberOf(host), name: 'etcd1', dataDir: '/data/etcd' }, user);
    },
  );

  variant('gives a new host the settings and the known keys of a lost one', async () => {
    await host.run('systemctl', 'enable', '--now', 'etcd');
    await init('--yes', '--name', 'first');
    for (const options of [['--name=second'], ['--ca=a', '--cert=b', '--key=c']]) {
      const { stderr } = await host.lifeboat('init', '--yes', ...options);
      expect(stderr).toContain('USAGE: /etc/etcd-lifeboat/config.yaml');
    }
    const agents = '/var/lib/etcd-lifeboat/identity/agents.pem';
    const before = await host.run('cat', agents);
    await host.shell(`
      systemctl stop lifeboat
      rm -r /var/lib/etcd-lifeboat
      mv /etc/etcd-lifeboat/recovery-first.yaml /root/
      rm /etc/etcd-lifeboat/*
      cp /root/recovery-first.yaml /etc/etcd-lifeboat/config.yaml`);
    await init('--yes');
    const [, certificate = ''] = before.split(/^agent first .*\n/m);
    const known = await host.run('cat', agents);
    expect(known).toMatch(/^agent first wss:/);
    expect(known).toContain(certificate);
    expect(known.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
    await expectGreen();
  });

  test('keeps the credentials of the bucket secret, and recovers under a new name without them', async () => {
    const credentials = '/etc/etcd-lifeboat/s3-credentials';
    await host.run('systemctl', 'enable', '--now', 'etcd');
    await host.write('/root/s3', 'aws_access_key_id = id\naws_secret_access_key = very-secret\n');
    const bucket = ['--offsite=s3://backups', '--s3-endpoint=http://127.0.0.1:1', '--encrypt-to=none'];
    const options = ['--name=first', ...bucket, '--s3-credentials=/root/s3'];
    const outputs = [await init('--dry-run', '-o', 'json', ...options), await init('--yes', ...options)];
    expect(JSON.stringify(outputs)).not.toContain('very-secret');
    expect(await host.run('stat', '--format=%a %U:%G', credentials)).toBe('640 root:etcd');
    await host.shell(`
      systemctl stop lifeboat etcd
      mv /etc/etcd-lifeboat/recovery-first.yaml /root/kit.yaml
      rm -r /var/lib/etcd-lifeboat /var/lib/etcd/default /etc/etcd-lifeboat/*`);

    const { stdout } = await init('--yes', '--name=second', '--recover=/root/kit.yaml');
    expect(stdout).toContain(`${credentials} is missing`);
    expect(stdout).toContain('lifeboat snapshot fetch --at now');
    expect(stdout).toContain('The heartbeat is off');
    expect(await host.run('cat', '/var/lib/etcd-lifeboat/identity/agents.pem')).toMatch(/^agent first - 0$/m);
    expect((await host.lifeboat('doctor')).stdout).toContain(`${credentials} does not exist`);
    expect((await init('--yes', '--s3-credentials=/root/s3')).stdout).not.toContain('is missing');
  });

  test('continues after a failure, and names its reason', async () => {
    await host.run('systemctl', 'enable', '--now', 'etcd');
    await host.write('/var/cache/etcd-lifeboat', 'a file instead of a directory');
    const failed = await host.lifeboat('init', '--yes');
    expect(failed.exitCode).toBe(1);
    expect(failed.stderr).toContain('AGENT_NOT_STARTED');
    await host.run('rm', '/var/cache/etcd-lifeboat');
    const { stdout } = await init('--yes');
    expect(stdout).toMatch(HAS_SNAPSHOT);
    await expectGreen();
  });

  variant('makes keys of the operator readable for the agent', async () => {
    await host.shell(`
      systemctl enable --now etcd
      mkdir -m 700 /etc/etcd-lifeboat/pki
      cd /etc/etcd-lifeboat/pki
      openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=host1 -days 99 \
        -addext subjectAltName=DNS:host1 -keyout key.pem -out cert.pem
      chmod 600 *`);
    await init('--yes');
    const config = await readFile(host.path('/etc/etcd-lifeboat/config.yaml'), 'utf8');
    const tls = ['caFile: P/cert.pem', 'certFile: P/cert.pem', 'keyFile: P/key.pem'].map(
      (line) => `    ${line.replace('P', '/etc/etcd-lifeboat/pki')}\n`,
    );
    await host.write(
      '/etc/etcd-lifeboat/config.yaml',
      config.replace(/mesh:\n.*\n/, `mesh:\n  listen: 0.0.0.0:7400\n  tls:\n${tls.join('')}`),
      { mode: 0o600 },
    );
    const { stdout } = await init('--yes');
    expect(stdout).toContain('/etc/etcd-lifeboat/pki/key.pem: the user etcd may read it');
    expect(await host.run('stat', '--format=%a %U:%G', '/etc/etcd-lifeboat/pki/key.pem')).toBe(
      '640 root:etcd',
    );
    await expectGreen();
  });
});

/** `lifeboat init`, which must succeed. */
async function init(...options: string[]): Promise<Outcome> {
  const outcome = await host.lifeboat('init', ...options);
  expect(outcome).toMatchObject({ exitCode: 0 });
  return outcome;
}

/** No check of `doctor` fails or warns. */
async function expectGreen(): Promise<void> {
  const { stdout } = await host.lifeboat('doctor', '--all');
  expect(stdout).toMatch(/^\d+ ok, /m);
  expect(problemsIn(stdout)).toEqual([]);
}

/** Everything that another run could change: files with their times, and the process of the agent. */
async function stateOfHost(): Promise<string> {
  const files = await host.shell("find /etc -type f -printf '%p %C@ %m %u:%g\\n' | sort");
  const snapshots = await host.run('ls', '/var/lib/etcd-lifeboat/snapshots');
  return [files, snapshots, await host.unit('lifeboat', 'MainPID')].join('\n');
}

function unitText(user: string): string {
  return `[Service]
Type=notify
User=${user}
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/bin/etcd
[Install]
WantedBy=multi-user.target
`;
}
