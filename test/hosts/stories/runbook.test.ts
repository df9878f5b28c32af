import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { isBuilt, pinnedReleases, programsOf } from '../../../tools/programs/etcd-releases.ts';
import { systemEtcd } from '../../../tools/programs/provide-etcd.ts';
import { RUNS_ALL, variant, withVariants } from '../../support/all-cases.ts';
import { whyNoS3Server } from '../../support/stores/s3-server.ts';
import { etcdctl, onAll, statusOf } from '../host-scene.ts';
import { PATIENT, type Host } from '../host.ts';
import { DATA_DIR } from '../operator-files.ts';
import { inBrackets, whyNoHosts } from '../why-no-hosts.ts';
import { expectWhole, type Cluster } from './cluster.ts';
import { expectHeartbeatUntil } from './heartbeat.ts';
import { Site } from './site.ts';
import { Story } from './story.ts';
import { leadOutOfWrongSteps } from './wrong-steps.ts';

const reason = whyNoHosts() ?? whyNoS3Server();
const newerEtcd = reason === undefined ? await findNewerEtcd() : undefined;
const whyNoUpgrade = newerEtcd === undefined ? 'no newer etcd: npm run etcd:build' : undefined;
const LIMIT_MS = 10 * 60_000;

/** Each story ends with a whole cluster, on which the next one begins. After a failure, the next gets a new site. */
let site: Site;
let isOpen = false;

describe.skipIf(reason !== undefined)(
  `an operator types the runbook${inBrackets(reason)}`,
  { timeout: LIMIT_MS },
  () => {
    beforeEach(async () => {
      if (isOpen) return;
      site = new Site();
      isOpen = true;
      await site.open(process.env['LIFEBOAT_ETCD_BIN']);
      await expectWhole(site.production);
    }, LIMIT_MS);
    afterEach(async ({ task }) => {
      if (task.result?.state === 'fail') {
        process.stderr.write(await site.report());
        await closeSite();
      }
      site.transcript.length = 0;
    });
    afterAll(closeSite);

    test.for(
      withVariants<[string, string, number]>(
        [],
        [
          ['the log', '/app/', 0],
          ['a snapshot', '/shop/', 1],
        ],
      ),
    )('deleted keys come back from %s, and one that was created again stays', async ([, prefix, block]) => {
      const { production } = site;
      const [host1, host2] = production.hosts;
      for (const name of ['a', 'b', 'c']) await production.put(`${prefix}${name}`);
      await etcdctl(host1, 'del', '--prefix', prefix);
      await production.put(`${prefix}b`, 'created again');
      await production.put(`/after/deletion${prefix}`);
      const story = new Story(site, 'Restore deleted keys', {
        hosts: { any: [host2] },
        known: { PREFIX: prefix },
      });
      const output = await story.typeBlock(block);
      if (block === 0) await story.operator.type(host2, output.trim().split('\n').at(-1) ?? '');
      await expectWhole(production);
    });

    variant('a full database takes writes again', async () => {
      const { production } = site;
      const [host1] = production.hosts;
      await expect(fillDatabase(host1)).rejects.toThrow('database space exceeded');
      await etcdctl(host1, 'del', 'filler');
      const story = new Story(site, 'The database is full (NOSPACE)', { hosts: { any: [host1] } });
      const status = await story.type();
      for (const [, agent = '', command = ''] of status.matchAll(/^ *On (\S+): .*\n *→ (.*)$/gm)) {
        const host = production.hosts.find(({ name }) => agent.startsWith(name));
        if (host === undefined) throw new Error(`the status names the unknown host ${agent}`);
        await story.operator.type(host, command);
      }
      await production.put('/after/nospace');
      await expectWhole(production);
    });

    test('a cluster that lost quorum loses no key, also if all hosts lose power right after the restore', async () => {
      const { production } = site;
      const [survivor, ...lost] = await expectHeartbeatUntil(production.hosts[0], () =>
        loseTwoHosts('quorum'),
      );
      for (const host of lost) await host.wipe(DATA_DIR);
      await Promise.all(lost.map((host) => host.boot()));
      await expect
        .poll(async () => (await statusOf(survivor)).peers.map(({ state }) => state), PATIENT)
        .toEqual(['connected', 'connected']);
      await new Story(site, 'Quorum is lost', { hosts: { survivor: [survivor] } }).typeBlock(0);
      await onAll(production, (host) => host.powerCut());
      await onAll(production, (host) => host.boot());
      await expectWhole(production);
    });

    (whyNoUpgrade === undefined ? variant : test.skip)(
      `a cluster goes back to the former release of etcd${inBrackets(whyNoUpgrade)}`,
      async () => {
        const { production } = site;
        const { hosts } = production;
        await production.put('/before/upgrade');
        const former = await releaseOfNewSnapshot(hosts[0]);
        await new Story(site, 'Go back after a failed upgrade of etcd', {
          hosts: { any: [hosts[0]], each: hosts },
        }).type(
          () => upgradeEtcd(production),
          // Like a package, which also tries to start etcd.
          () =>
            onAll(production, (host) =>
              host.shell('mv /root/former-etcd /usr/bin/etcd; systemctl start --no-block etcd'),
            ),
        );
        await expectWhole(production);
        expect(await releaseOfNewSnapshot(hosts[0])).toBe(former);
      },
    );

    const losses = [
      ['their whole disks', (host: Host) => site.installHost(host), false],
      ['all but /etc', (host: Host) => site.installHostWithOldEtc(host), true],
    ] as const;

    test.for(RUNS_ALL ? losses : [])(
      'two hosts that lost %s need one command each, and the survivor two',
      async ([what, install, hasEtcdStarted]) => {
        const [survivor, ...lost] = await loseTwoHosts(what);
        await Promise.all(lost.map(install));
        const story = new Story(site, 'Disks are lost', {
          hosts: { survivor: [survivor], new: lost },
          hasEtcdStarted,
        });
        await story.type();
        await expectWhole(site.production);
        expect(story.typedOn(survivor)).toBeLessThanOrEqual(2);
        expect(lost.map((host) => story.typedOn(host))).toEqual([1, 1]);
      },
    );

    variant('after each wrong first step with lost disks, the printed hints lead out', async () => {
      await leadOutOfWrongSteps(site, await loseTwoHosts('the way'));
      await expectWhole(site.production);
    });

    variant('a host with a new name replaces a dead one after three commands', async () => {
      const { production } = site;
      const [survivor, second, dead] = production.hosts;
      await dead.powerCut();
      await production.put('/while/one/is/dead');
      const successor = site.spareHost();
      production.hosts = [survivor, second, successor];
      await site.installHost(successor);
      const story = new Story(site, 'Replace a host', {
        hosts: { survivor: [survivor], new: [successor] },
        known: { NAME: dead.name },
      });
      await story.type();
      await expectWhole(production);
      expect(story.typedOn(...production.hosts)).toBeLessThanOrEqual(3);
      // The dead host must not block the next restore.
      await survivor.json('restore', 'plan', '--discard-current');
    });

    variant('staging gets the keys of production, and changes nothing in its bucket', async () => {
      const { production, bucket } = site;
      await storeCopy('/for/staging');
      const staging = await site.newCluster(production.keys);
      const objects = await bucket.objects();
      await (await storyWithKit('A copy for staging', staging)).type();
      await staging.put('/only/in/staging');
      await staging.hosts[0].json('snapshot', 'save');
      expect((await staging.hosts[0].lifeboat('snapshot', 'push')).stderr).toContain('REMOTE_READ_ONLY');
      await expectWhole(staging);
      expect(objects).not.toEqual([]);
      expect(await bucket.objects()).toEqual(objects);
      await expectWhole(production);
      await onAll(staging, (host) => host.powerCut());
    });

    variant('hosts with new names and only the kit replace all hosts after six commands', async () => {
      await storeCopy('/last/copy');
      await site.production.put('/only/in/the/log');
      await expect
        .poll(async () => (await statusOf(site.production.hosts[0])).atRisk?.what, PATIENT)
        .toBe('nothing');
      await onAll(site.production, (host) => host.powerCut());
      site.production = await site.newCluster(site.production.keys);
      const story = await storyWithKit('All hosts are gone', site.production);
      await story.type();
      await expectWhole(site.production);
      expect(story.typedOn(...site.production.hosts)).toBeLessThanOrEqual(6);
      await storeCopy('/of/the/new/hosts');
    });
  },
);

async function closeSite(): Promise<void> {
  if (isOpen) await site[Symbol.asyncDispose]();
  isOpen = false;
}

/** Cuts the power of all hosts but the first, after a write that no snapshot has. Returns all hosts. */
async function loseTwoHosts(what: string): Promise<Cluster['hosts']> {
  const { hosts } = site.production;
  const [survivor, ...lost] = hosts;
  await site.production.put(`/before/losing/${what}`);
  await Promise.all(lost.map((host) => host.powerCut()));
  await expect.poll(async () => (await statusOf(survivor)).etcd.hasQuorum, PATIENT).not.toBe(true);
  return hosts;
}

/** Overwrites one key until etcd refuses. */
async function fillDatabase(host: Host): Promise<void> {
  for (let count = 0; count < 200; count += 1) await etcdctl(host, 'put', 'filler', 'x'.repeat(120_000));
}

/** Does now what the schedule does. The last host signs the copy: it joined after the kit was stored. */
async function storeCopy(key: string): Promise<void> {
  const [, , last] = site.production.hosts;
  await site.production.put(key);
  await last.json('snapshot', 'save');
  await last.json('snapshot', 'push');
}

async function storyWithKit(heading: string, { hosts: [first, ...others] }: Cluster): Promise<Story> {
  await site.handOver(first, 'RECOVERY_FILE', 'KEY');
  return new Story(site, heading, { hosts: { first: [first], others } });
}

/** The next minor release after that of the hosts. */
async function findNewerEtcd(): Promise<ReturnType<typeof pinnedReleases>[number] | undefined> {
  const [major, minor] = (await systemEtcd()).version.split('.');
  return pinnedReleases().find(
    (release) => release.minor === `${major ?? ''}.${Number(minor) + 1}` && isBuilt(release),
  );
}

/** Upgrades one member after the other. The new release then writes a key, which a snapshot gets. */
async function upgradeEtcd({ hosts }: Cluster): Promise<void> {
  if (newerEtcd === undefined) throw new Error(whyNoUpgrade);
  for (const host of hosts) {
    await host.run('mv', '/usr/bin/etcd', '/root/former-etcd');
    await copyFile(join(programsOf(newerEtcd), 'etcd'), host.path('/usr/bin/etcd'));
    await host.run('systemctl', 'restart', 'etcd');
  }
  await etcdctl(hosts[0], 'put', '/lost/with/the/upgrade', 'yes');
  await expect.poll(() => releaseOfNewSnapshot(hosts[0]), PATIENT).toBe(`${newerEtcd.minor}.0`);
}

/** The release that the members have agreed on. From then on, no older etcd starts on their data. */
async function releaseOfNewSnapshot(host: Host): Promise<string | undefined> {
  return (await host.json<{ manifest: SnapshotManifest }>('snapshot', 'save')).manifest.clusterVersion;
}
