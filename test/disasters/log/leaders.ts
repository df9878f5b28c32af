import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LabHost } from '../../support/lab-cluster.ts';
import { until } from '../../support/until.ts';
import { idsOf, inflict } from '../faults.ts';
import { base64 } from '../gateway.ts';
import type { Site } from '../site.ts';

export async function leaderOf(site: Site): Promise<LabHost> {
  let leader: LabHost | undefined;
  await until('a leader', async () => {
    for (const host of site.connected())
      if (/^etcd_server_is_leader 1$/m.test(await site.client.gateway.metrics(host.clientUrl))) leader = host;
    return leader !== undefined;
  });
  return leader ?? site.lab.host(0);
}

export function othersOf({ lab }: Site, host: LabHost): LabHost[] {
  return lab.hosts.filter((other) => other !== host);
}

export async function bringBack(site: Site, hosts: readonly LabHost[]): Promise<void> {
  for (const host of hosts) await site.letStart(host);
  await site.settle();
}

/** Lets the leader hand over to another member. */
export async function moveLeader(site: Site, to: LabHost): Promise<void> {
  const { memberId } = await idsOf(site, to);
  await until(`${to.name} leads`, async () => {
    const leader = await leaderOf(site);
    if (leader !== to)
      await site.client.gateway.call(leader.clientUrl, 'maintenance/transfer-leadership', {
        targetID: memberId,
      });
    return leader === to;
  });
}

/**
 * Kills both followers, and sends a put that only the log of the leader gets. Returns the leader, which still runs.
 * No client may write meanwhile: the put must be the next entry.
 */
export async function writeWithoutFollowers(site: Site, key: string): Promise<LabHost> {
  for (let attempt = 0; attempt < 5; attempt += 1) {
    const leader = await leaderOf(site);
    const followers = othersOf(site, leader);
    await site.client.gateway.call(leader.clientUrl, 'kv/range', { key: base64('/') });
    const pids = await Promise.all(followers.map((host) => site.etcdPids(host)));
    for (const host of followers) await site.keepDown(host, 'present data');
    for (const pid of pids.flat()) process.kill(pid, 'SIGKILL');
    // The request ends after seconds, in which the agent looks at the log. The leader can step down before it.
    await site.client.gateway.call(leader.clientUrl, 'kv/put', { key: base64(key) }).catch(() => undefined);
    await inflict(site, 'kill', followers);
    if (await isInLog(leader, key)) return leader;
    await bringBack(site, followers);
  }
  throw new Error('no leader took a write without its followers');
}

async function isInLog({ dataDir }: LabHost, text: string): Promise<boolean> {
  const directory = join(dataDir, 'member', 'wal');
  const last =
    (await readdir(directory))
      .filter((name) => name.endsWith('.wal'))
      .sort()
      .at(-1) ?? '';
  return (await readFile(join(directory, last))).includes(text);
}
