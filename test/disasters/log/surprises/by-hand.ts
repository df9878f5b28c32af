import { readFile, writeFile } from 'node:fs/promises';
import { parse, stringify } from 'yaml';
import { killProcessesNaming } from '../../../support/lab-cluster.ts';
import { until } from '../../../support/until.ts';
import type { Site } from '../../site.ts';
import { withEtcd } from '../log-site.ts';
import type { Release } from '../releases.ts';
import type { Story } from './story.ts';

// What an operator does to the hosts without lifeboat.

export async function stopHosts(site: Site): Promise<void> {
  const { lab } = site;
  await Promise.all(lab.hosts.map((host) => lab.stopAgent(host, 'SIGKILL')));
  await Promise.all(lab.hosts.map((host) => killProcessesNaming(host.dataDir)));
  site.client.gateway.forgetTokens();
}

export async function startHosts(site: Site): Promise<void> {
  await Promise.all(site.lab.hosts.map((host) => site.startAgent(host)));
  await site.settle();
  await site.untilLinked();
}

/** The hosts must be stopped. */
export async function install(story: Story, release: Release): Promise<void> {
  story.parts.run.note(`etcd 3.${release.minor} replaces 3.${story.release.minor}`);
  for (const { configFile } of story.site.lab.hosts) {
    const config = parse(await readFile(configFile, 'utf8')) as Parameters<typeof withEtcd>[0];
    await writeFile(configFile, stringify(withEtcd(config, release.etcd)));
  }
  story.release = release;
  if (release.minor > story.newestRelease.minor) story.newestRelease = release;
}

/** Lets the only member write its database and exit, as before a change of its release. */
export async function stopGently({ site, host }: Story): Promise<void> {
  await site.lab.stopAgent(host, 'SIGKILL');
  for (const pid of await site.etcdPids(host)) process.kill(pid, 'SIGTERM');
  await until('the end of etcd', async () => (await site.etcdPids(host)).length === 0);
  site.client.gateway.forgetTokens();
}
