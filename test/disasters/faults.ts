import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { parse } from 'yaml';
import { etcdBinary } from '../support/etcd/etcd-binaries.ts';
import { freeze } from '../support/host/freeze-process.ts';
import { killProcessesNaming, type LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import type { Fault } from './scenario.ts';
import { respelledUrlOf, type Site } from './site.ts';

const FAULTS: Record<Fault, (site: Site, host: LabHost) => Promise<void>> = {
  kill,
  lag: kill,
  wipe,
  'wipe-and-start': wipeAndStart,
  return: (site, host) => site.letStart(host),
  freeze: async (site, host) => {
    site.conditionsOf(host).add('frozen');
    for (const pid of await site.etcdPids(host)) await freeze(pid);
  },
  'cut-off': async (site, host) => {
    const { clusterId, memberId } = await idsOf(site, host);
    site.conditionsOf(host).add('cut-off');
    site.network.cutOff(host, {
      clusterId: BigInt(clusterId).toString(16),
      memberId: BigInt(memberId).toString(16),
    });
  },
  'break-login': async (site, host) => {
    site.conditionsOf(host).add('no-login');
    await setLogin(site, host, false);
  },
  'stop-agent': async (site, host) => {
    site.conditionsOf(host).add('no-agent');
    await site.lab.stopAgent(host, 'SIGKILL');
  },
};

export async function inflict(site: Site, fault: Fault, hosts: readonly LabHost[]): Promise<void> {
  // Two empty members that run at the same time would found a cluster.
  if (fault === 'wipe-and-start') {
    await Promise.all(hosts.map((host) => wipe(site, host)));
    for (const host of hosts) await wipeAndStart(site, host);
  } else await Promise.all(hosts.map((host) => FAULTS[fault](site, host)));
}

/** Removes the causes that are outside of the product. Lost data stays lost. */
export async function repair(site: Site, host: LabHost): Promise<void> {
  const conditions = site.conditionsOf(host);
  if (conditions.delete('frozen')) for (const pid of await site.etcdPids(host)) process.kill(pid, 'SIGCONT');
  if (conditions.delete('cut-off')) site.network.reconnect(host);
  await site.letStart(host);
  if (conditions.has('no-agent')) await site.startAgent(host);
  await repairLogin(site, host);
}

export async function repairLogin(site: Site, host: LabHost): Promise<void> {
  if (site.conditionsOf(host).delete('no-login')) await setLogin(site, host, true);
}

/** Gives the agent and etcd the peer URL of the member list, and restarts both. etcd can listen only on an address. */
export async function adoptRespelledUrl(site: Site, host: LabHost): Promise<void> {
  const advertised = new RegExp(`(?<!--listen-peer-urls\\s+- )${host.peerUrl}\\b`, 'g');
  const change = (config: string): string => config.replaceAll(advertised, respelledUrlOf(host));
  await site.reconfigure(host, change);
  const conditions = site.conditionsOf(host).add('starting');
  conditions.delete('respelled');
  conditions.delete('frozen');
}

/** Returns the IDs of a member in decimal, also if it has no leader. */
export async function idsOf(
  { client }: Site,
  host: LabHost,
): Promise<{ clusterId: string; memberId: string }> {
  const { header, members = [] } = await client.ask<{ members: { ID: string; name: string }[] }>(
    'cluster/member/list',
  );
  return {
    clusterId: header?.cluster_id ?? '',
    memberId: members.find(({ name }) => name === host.name)?.ID ?? '',
  };
}

/** The agent starts again, so that it keeps no connection and no token. */
async function setLogin(site: Site, host: LabHost, isValid: boolean): Promise<void> {
  await site.lab.stopAgent(host, 'SIGKILL');
  await site.credentials.write(host.name, isValid);
  await site.startAgent(host);
}

async function kill(site: Site, host: LabHost): Promise<void> {
  await site.keepDown(host, 'present data');
  await killProcessesNaming(host.dataDir);
  if (site.conditionsOf(host).has('no-agent')) await site.network.close(host);
}

async function wipe(site: Site, host: LabHost): Promise<void> {
  await kill(site, host);
  site.conditionsOf(host).add('wiped');
  await rm(join(host.dataDir, 'member'), { recursive: true, force: true });
  await site.keepDown(host, 'present data');
}

/** Starts etcd outside of the agent, as a unit does after a reboot. It exits by itself if another member knows it. */
async function wipeAndStart(site: Site, host: LabHost): Promise<void> {
  await site.keepDown(host, 'any data');
  const { supervisor } = parse(await readFile(host.configFile, 'utf8')) as {
    supervisor: { command: string[] };
  };
  const etcd = execa(etcdBinary('etcd'), supervisor.command.slice(1), { reject: false, stdout: 'ignore' });
  let log = '';
  etcd.stderr.on('data', (bytes: Buffer) => {
    log += bytes.toString();
  });
  try {
    await until(`the empty etcd of ${host.name} has started or exited`, () =>
      Promise.resolve(etcd.exitCode !== null || /starting a new election|elected leader/.test(log)),
    );
  } finally {
    etcd.kill('SIGKILL');
    await etcd;
  }
  await site.keepDown(host, 'present data');
}
